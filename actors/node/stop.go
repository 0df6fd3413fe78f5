package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"chronik/cluster/gossip"
	"chronik/cluster/replica"
)

// Step is one of a stop.
type Step struct {
	Name string
	Do   func(context.Context) error
}

// Steps are those of a stop that are the owner's.
type Steps struct {
	// Clients come when others lead: they end with the last request being taken.
	Clients []Step
	// Requests come when coordinators have answered all who wait.
	Requests []Step
	// Leave comes when the node has no votes to give up any more.
	Leave []Step
	// Last come when all is on the disk.
	Last []Step
}

// Stop stops the node in order: leaders and their clients go to other nodes, no new requests,
// coordinators, answers to the requests under way, votes, commit queues, a last checkpoint. Together
// the steps are bounded by ctx and by the time for a shutdown, but for a moment that each has in any
// case; the errors are returned after all of them.
func (n *Node) Stop(ctx context.Context, own Steps) error {
	ctx, cancel := n.Work.Within(ctx, n.settings.Lifecycle.ShutdownTimeout)
	defer cancel()
	n.Cease()
	n.Peers.SetHealth(gossip.HealthStopping)
	var coordinators []Step
	for _, set := range n.Coordinators.Host {
		coordinators = append(coordinators, Step{set.Kind.Class, set.Stop})
	}
	var errs []error
	for _, s := range slices.Concat(
		[]Step{{"leaders", n.Lifecycle.TransferLeaders}}, own.Clients,
		coordinators, own.Requests,
		[]Step{{"votes", n.Lifecycle.ReleaseVotes}}, own.Leave,
		[]Step{{"actors", n.System.Shutdown}, {"checkpoint", n.lastCheckpoint}}, own.Last,
	) {
		at := n.Work.Now()
		ctx, cancel := n.atLeast(ctx, stepLeast)
		err := s.Do(ctx)
		cancel()
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", s.Name, err))
		}
		n.Logger.Debug().Str("step", s.Name).Dur("took", n.Since(at)).Err(err).Msg("shutdown step finished")
	}
	return errors.Join(errs...)
}

// stepLeast is what each step of a stop has in any case: if the ones before it took all the
// time, those that only take a moment are still done.
const stepLeast = 100 * time.Millisecond

// atLeast returns a context that ends with ctx, but not before the duration has passed.
func (n *Node) atLeast(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	if left, ok := n.Work.Left(ctx); ctx.Err() == nil && (!ok || left >= d) {
		return ctx, func() {}
	}
	return n.Work.Within(context.Background(), d)
}

// lastCheckpoint makes the next start fast: it has little to replay. When the disk
// has no time for it, that start takes some seconds longer and nothing else.
func (n *Node) lastCheckpoint(ctx context.Context) error {
	if n.Failed() {
		return errors.New("skipped after a storage failure")
	}
	n.Lifecycle.SavePositions()
	ctx, cancel := n.Work.Within(ctx, n.settings.Lifecycle.ShutdownTimeout/2)
	defer cancel()
	for _, id := range n.Shards.IDs() {
		s, ok := n.Shards.Get(id)
		if !ok {
			continue
		}
		_, err := s.Checkpoint(ctx)
		switch {
		case err == nil:
		case replica.IsDiskFull(err):
			n.Logger.Info().Err(err).Msg("final checkpoint skipped: disk full; the next start replays the log")
		case ctx.Err() != nil && errors.Is(err, ctx.Err()):
			n.Logger.Info().Msg("final checkpoint skipped: shutdown timeout; the next start replays the log")
			return nil
		default:
			n.Fatal(err)
			return err
		}
	}
	return nil
}
