package engine

import (
	"context"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"time"

	"chronik/actors/runtime"
	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/batch"
	"chronik/protocol/text"
)

const (
	// quietTimeout bounds the search for a moment at which a producer is not committing.
	quietTimeout = 5 * time.Second
	// unlistedTimeout bounds the wait for an open transaction that no coordinator lists.
	unlistedTimeout = 10 * time.Second
)

// offsetMap holds an offset for each partition.
type offsetMap map[cli.PartitionKey]int64

// cut is the end of a backup. It decides which records and transactions the backup includes.
//
// End offsets are not read atomically, so a transaction can have its marker below the end in one
// partition and above it in another. Each transactional producer therefore has a limit of its own
// that falls between two of its transactions.
type cut struct {
	ends      offsetMap // of the partitions; no producer's limit is higher
	producers map[int64]producerLimit
	unlisted  offsetMap // limit of all other producers: read before the last listing
}

// producerLimit includes the transactions whose markers have at most an epoch and lie below ends.
type producerLimit struct {
	epoch int16
	ends  offsetMap // nil: the ends of the cut
}

// includes reports whether the transaction of a commit marker below the cut's end is in the backup.
func (c *cut) includes(p cli.PartitionKey, marker batch.Batch) bool {
	limit, ok := c.producers[marker.ProducerID()]
	if !ok {
		return marker.BaseOffset() < c.unlisted[p]
	}
	return marker.ProducerEpoch() <= limit.epoch && (limit.ends == nil || marker.BaseOffset() < limit.ends[p])
}

// txnStatus is a coordinator's view of a transactional ID.
type txnStatus struct {
	producer int64
	epoch    int16
	state    string
	startMs  int64
	// committing means that the commit is decided and that a partition of the backup lacks its marker.
	committing bool
}

// sameStep reports whether two views show the same transaction in the same state.
func (s txnStatus) sameStep(o txnStatus) bool {
	s.committing = o.committing
	return s == o
}

// unmarkedTxn is a transaction without a marker in a partition.
type unmarkedTxn struct {
	cli.PartitionKey
	producer, first int64
}

// cutSource reads the state of a cluster. Each result is at least as new as the call.
type cutSource interface {
	// listTxns returns the transactional IDs that the user may describe, by producer ID.
	listTxns(ctx context.Context) (map[int64]string, error)
	// describeTxns omits IDs that do not exist.
	describeTxns(ctx context.Context, ids []string) (map[string]txnStatus, error)
	// checkCoordinators waits until listTxns can reach every coordinator.
	checkCoordinators(ctx context.Context) error
	openTxns(ctx context.Context) ([]unmarkedTxn, error)
	endOffsets(ctx context.Context) (offsetMap, error)
}

// cutter finds the cut of a backup.
type cutter struct {
	source cutSource
	out    io.Writer
	known  map[int64]string // transactional IDs of all listings, by producer ID

	quiet, unlisted, markers time.Duration // limits of the three waits
	poll                     time.Duration
}

func newCutter(source cutSource, out io.Writer) *cutter {
	return &cutter{
		source: source, out: out, known: make(map[int64]string),
		quiet: quietTimeout, unlisted: unlistedTimeout, markers: retryTimeout, poll: cli.RetryPause,
	}
}

func (c *cutter) list(ctx context.Context) error {
	ids, err := c.source.listTxns(ctx)
	maps.Copy(c.known, ids)
	return err
}

func (c *cutter) describeAll(ctx context.Context) (map[string]txnStatus, error) {
	if err := c.list(ctx); err != nil {
		return nil, err
	}
	return c.source.describeTxns(ctx, slices.Compact(slices.Sorted(maps.Values(c.known))))
}

// awaitCommits returns once the commits that were decided before the call have their markers.
func (c *cutter) awaitCommits(ctx context.Context) error {
	began := time.Now()
	pending, err := c.describeAll(ctx)
	if err != nil {
		return err
	}
	maps.DeleteFunc(pending, func(_ string, s txnStatus) bool { return !s.committing })
	for len(pending) > 0 {
		if err := c.pause(ctx, began, pending); err != nil {
			return err
		}
		now, err := c.source.describeTxns(ctx, slices.Sorted(maps.Keys(pending)))
		if err != nil {
			return err
		}
		maps.DeleteFunc(pending, func(id string, s txnStatus) bool { return now[id] != s })
	}
	return nil
}

// pause waits briefly for the markers of committed transactions, or fails if they are overdue.
func (c *cutter) pause(ctx context.Context, began time.Time, pending map[string]txnStatus) error {
	if time.Since(began) > c.markers {
		return fmt.Errorf("the transaction of %q is committed, but its markers were not written within %v; "+
			"'chronik txn describe' names the partitions that lack them", slices.Sorted(maps.Keys(pending))[0], c.markers)
	}
	return runtime.Sleep(ctx, c.poll)
}

// awaitUnlisted waits for open transactions that no coordinator lists, because their commit may be
// decided. It returns their producers.
func (c *cutter) awaitUnlisted(ctx context.Context) (producers []int64, err error) {
	open, err := c.source.openTxns(ctx)
	if err != nil {
		return nil, err
	}
	for _, t := range open {
		producers = append(producers, t.producer)
	}
	for began := time.Now(); len(open) > 0; {
		last := time.Since(began) > c.unlisted
		if last {
			if err := c.source.checkCoordinators(ctx); err != nil {
				return nil, err
			}
		}
		if err := c.list(ctx); err != nil {
			return nil, err
		}
		open = slices.DeleteFunc(open, func(t unmarkedTxn) bool { return c.known[t.producer] != "" })
		if len(open) == 0 || last {
			break
		}
		if err := runtime.Sleep(ctx, c.poll); err != nil {
			return nil, err
		}
		now, err := c.source.openTxns(ctx)
		if err != nil {
			return nil, err
		}
		open = slices.DeleteFunc(open, func(t unmarkedTxn) bool { return !slices.Contains(now, t) })
	}
	slices.Sort(producers)
	return slices.Compact(producers), nil
}

// find returns a cut that includes every transaction committed before the call.
func (c *cutter) find(ctx context.Context) (*cut, error) {
	open, err := c.awaitUnlisted(ctx)
	if err != nil {
		return nil, err
	}
	found := &cut{producers: make(map[int64]producerLimit)}
	if found.unlisted, err = c.source.endOffsets(ctx); err != nil {
		return nil, err
	}
	pending, err := c.describeAll(ctx)
	if err != nil {
		return nil, err
	}
	for producer := range c.known { // A producer ID that was replaced has completed its transactions.
		found.producers[producer] = producerLimit{epoch: math.MaxInt16}
	}
	for _, producer := range open {
		if c.known[producer] == "" {
			fmt.Fprintf(c.out, "warning: no coordinator lists the transactions of producer %d, so one that it was committing may be incomplete "+
				"in this backup; grant Describe on its transactional ID, or end a hanging transaction with 'chronik txn abort'\n", producer)
		}
	}
	if err := c.limit(ctx, found, pending); err != nil {
		return nil, err
	}
	found.ends, err = c.source.endOffsets(ctx)
	return found, err
}

// limit gives each producer a limit between two of its transactions. It reads the end offsets
// between two views of the coordinator until one of these holds:
//
//   - The epoch rose, as it does with every transaction under KIP-890. Then all markers of the
//     earlier epoch are written, and the epoch is the limit.
//   - Nothing changed and no commit was in progress. Then the end offsets are the limit.
func (c *cutter) limit(ctx context.Context, found *cut, pending map[string]txnStatus) error {
	for began := time.Now(); len(pending) > 0; {
		ends, err := c.source.endOffsets(ctx)
		if err != nil {
			return err
		}
		ids := slices.Sorted(maps.Keys(pending))
		now, err := c.source.describeTxns(ctx, ids)
		if err != nil {
			return err
		}
		stalled := true
		for _, id := range ids {
			before := pending[id]
			after, exists := now[id]
			delete(pending, id)
			switch {
			case !exists || after.producer != before.producer || after.epoch != before.epoch:
				found.producers[before.producer] = producerLimit{epoch: before.epoch}
			case after.sameStep(before) && !before.committing:
				found.producers[before.producer] = producerLimit{epoch: before.epoch, ends: ends}
			case !after.sameStep(before) && time.Since(began) > c.quiet:
				found.producers[before.producer] = producerLimit{epoch: math.MaxInt16}
				text.Fprintf(c.out, "warning: transactional ID %q committed without a pause for %v, so its last transactions may be incomplete in this backup; "+
					"run the backup closer to the cluster, or use a client with KIP-890\n", id, c.quiet)
			default:
				pending[id], stalled = after, stalled && after == before
			}
		}
		if stalled && len(pending) > 0 {
			if err := c.pause(ctx, began, pending); err != nil {
				return err
			}
		}
	}
	return nil
}
