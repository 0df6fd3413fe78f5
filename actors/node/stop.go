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

// Step is one step of a shutdown.
type Step struct {
	Name string
	Do   func(context.Context) error
}

// Steps are the owner's shutdown steps.
type Steps struct {
	// Clients run after leadership was transferred. No request is accepted after them.
	Clients []Step
	// Requests run after the coordinators have answered all pending requests.
	Requests []Step
	// Leave runs after the node has released its votes.
	Leave []Step
	// Last runs after all data is on disk.
	Last []Step
}

// Stop shuts the node down gracefully. In order, it transfers leadership, redirects clients, stops
// accepting requests, stops the coordinators, answers requests in flight, releases its votes, stops
// the commit queues and writes a final checkpoint. ctx and the shutdown timeout bound the whole
// sequence, but each step gets at least stepLeast. All steps run; their errors are joined.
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

// stepLeast is the minimum time for each step, so that quick steps still complete after a slow one
// has used up the timeout.
const stepLeast = 100 * time.Millisecond

// atLeast returns a context that lasts as long as ctx, but at least d.
func (n *Node) atLeast(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	if left, ok := n.Work.Left(ctx); ctx.Err() == nil && (!ok || left >= d) {
		return ctx, func() {}
	}
	return n.Work.Within(context.Background(), d)
}

// lastCheckpoint shortens the log replay of the next start. If it times out, that start only takes
// a few seconds longer.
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
