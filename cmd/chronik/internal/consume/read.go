package consume

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/position"
)

const (
	// pollRecordsMax bounds the records that are printed between two flushes.
	pollRecordsMax = 10_000
	// leaveTimeout bounds committing and leaving a group at the end.
	leaveTimeout = 5 * time.Second
	// leaveWait is how long leaving a group may take before the client is assumed to be blocked in
	// a rebalance.
	leaveWait = time.Second
)

// reader prints records until it reaches the requested end or is cancelled.
type reader struct {
	flags  *consumeFlags
	choice topicChoice
	start  position.Point
	sink   *sink
	left   int64 // records still to print; 0 at the start means no limit

	mu        sync.Mutex
	topics    []string // that exist and are being read
	late      []string // the topics that were created after the start
	missing   int      // number of named topics that do not exist yet
	span      *position.Span
	positions map[cli.PartitionKey]int64 // next offset of each partition that is read
	committed map[cli.PartitionKey]int64 // the group's, of all partitions, as last seen
}

// readPartitions reads without a group.
func (r *reader) readPartitions(ctx context.Context) error {
	r.positions = maps.Clone(r.span.Starts)
	if r.atEnd() {
		return nil
	}
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	opts := append(r.flags.options(),
		kgo.ConsumePartitions(r.offsets(r.topics)),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()))
	c, err := r.flags.Connect(ctx, opts...)
	if err != nil {
		return err
	}
	defer c.Close()
	go r.watchTopics(ctx, c, end)
	return causeOf(ctx, r.poll(ctx, c))
}

// causeOf replaces a cancellation error with the cause of ctx's cancellation.
func causeOf(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); cause != nil && errors.Is(err, context.Canceled) {
		return cause
	}
	return err
}

// readGroup reads as a member of a group and commits what it printed. A failed commit is always an
// error.
func (r *reader) readGroup(ctx context.Context, a *kadm.Client) error {
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	r.positions = make(map[cli.PartitionKey]int64)
	clientCtx, stopClient := context.WithCancel(context.WithoutCancel(ctx))
	defer stopClient()
	opts := append(r.flags.options(), kgo.WithContext(clientCtx),
		kgo.ConsumeTopics(r.topics...), kgo.ConsumerGroup(r.flags.group), kgo.ConsumeResetOffset(r.start.ResetOffset()),
		kgo.AdjustFetchOffsetsFn(r.fromBeginning),
		// These are the defaults of other clients, so that they can share a group.
		kgo.Balancers(kgo.RangeBalancer(), kgo.CooperativeStickyBalancer()),
		kgo.AutoCommitMarks(), kgo.BlockRebalanceOnPoll(),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, assigned map[string][]int32) {
			if err := r.assigned(ctx, a, assigned); err != nil {
				end(err)
			} else if r.atEnd() {
				end(errAtEnd)
			} else if r.idle() {
				fmt.Fprintln(os.Stderr, "chronik: other members of the group read all partitions; waiting for them")
				go r.watchCommits(ctx, a, end)
			}
		}),
		kgo.OnPartitionsRevoked(func(ctx context.Context, c *kgo.Client, revoked map[string][]int32) {
			// After a failure, the final commit reports it or the next owner repeats the records.
			c.CommitMarkedOffsets(ctx) //nolint:errcheck // see above
			r.revoked(revoked)
		}),
		kgo.OnPartitionsLost(func(_ context.Context, _ *kgo.Client, lost map[string][]int32) { r.revoked(lost) }),
	)
	c, err := r.flags.Connect(ctx, opts...)
	if err != nil {
		return r.flags.quiet(err)
	}
	defer c.CloseAllowingRebalance()
	go r.watchTopics(ctx, c, end)
	err = causeOf(ctx, r.poll(ctx, c))
	if errors.Is(err, errAtEnd) {
		err = nil
	}
	err = errors.Join(r.flags.quiet(err), r.leave(ctx, c, stopClient))
	stopClient() // Otherwise closing the client would wait for a pending rebalance.
	return err
}

// errAtEnd ends a group member whose partitions are read to the end.
var errAtEnd = errors.New("at the end")

// leave commits what was printed and leaves the group, even after an interrupt. It may call
// stopClient.
func (r *reader) leave(ctx context.Context, c *kgo.Client, stopClient func()) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaveTimeout)
	defer cancel()
	c.AllowRebalance()
	if err := c.CommitMarkedOffsets(ctx); err != nil {
		return fmt.Errorf("committing the offsets of group %q: %w", r.flags.group, cli.RequestError(err, cli.OnGroup(cli.ToRead, r.flags.group), cli.OnTopic(cli.ToRead)))
	}
	soon, stop := context.WithTimeout(ctx, leaveWait)
	defer stop()
	err := c.LeaveGroupContext(soon)
	if soon.Err() != nil {
		stopClient()
		id, _ := c.GroupMetadata()
		err = r.leaveForming(ctx, id)
	}
	if err != nil {
		return fmt.Errorf("leaving group %q: %w", r.flags.group, cli.RequestError(err, cli.OnGroup(cli.ToRead, r.flags.group)))
	}
	return nil
}

// leaveForming leaves a group whose rebalance is waiting for another member. It uses a new client:
// the original one would wait until that member times out, and would rejoin when it learns that it
// was removed.
func (r *reader) leaveForming(ctx context.Context, id string) error {
	if id == "" {
		return nil
	}
	c, err := r.flags.Connect(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	req := kmsg.NewPtrLeaveGroupRequest()
	req.Group, req.MemberID = r.flags.group, id
	member := kmsg.NewLeaveGroupRequestMember()
	member.MemberID = id
	req.Members = append(req.Members, member)
	resp, err := req.RequestWith(ctx, c)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); !errors.Is(err, kerr.UnknownMemberID) { // An unknown member has already left.
		return err
	}
	return nil
}

// assigned sets the positions of new partitions.
func (r *reader) assigned(ctx context.Context, a *kadm.Client, partitions map[string][]int32) error {
	if !r.flags.bounded() {
		return nil
	}
	if err := r.readCommits(ctx, a); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for p := range each(partitions) {
		r.positions[p] = r.committed[p]
	}
	return nil
}

// readCommits fetches the group's committed offsets, including those of other members' partitions.
func (r *reader) readCommits(ctx context.Context, a *kadm.Client) error {
	r.mu.Lock()
	topics, committed, lows := r.topics, maps.Clone(r.span.Starts), maps.Clone(r.span.Lows)
	r.mu.Unlock()
	commits, err := cli.RetryDial(ctx, func() (kadm.OffsetResponses, error) { return a.FetchOffsetsForTopics(ctx, r.flags.group, topics...) })
	if err != nil {
		return fmt.Errorf("reading the offsets of group %q: %w", r.flags.group, cli.RequestError(err, cli.OnGroup(cli.ToRead, r.flags.group), cli.OnTopic(cli.ToRead, topics...)))
	}
	for p := range committed {
		// Ignore an offset below the log start, or the member would wait indefinitely for deleted
		// records.
		if c, ok := commits.Lookup(p.Topic, p.Partition); ok && c.Err == nil && c.At >= lows[p] {
			committed[p] = c.At
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.committed = committed
	return nil
}

// watchInterval is the polling interval for the commits of other members.
const watchInterval = time.Second

// watchCommits stops a member without partitions once the others have committed the end offsets. It
// returns when the member is assigned partitions.
func (r *reader) watchCommits(ctx context.Context, a *kadm.Client, end context.CancelCauseFunc) {
	tick := time.NewTicker(watchInterval)
	defer tick.Stop()
	for r.idle() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		if err := r.readCommits(ctx, a); err != nil {
			end(err)
		} else if r.idle() && r.atEnd() {
			end(errAtEnd)
		}
	}
}

// idle reports whether this member of a bounded read has no partitions.
func (r *reader) idle() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.flags.bounded() && len(r.positions) == 0
}

// each iterates over partitions that are grouped by topic.
func each(partitions map[string][]int32) iter.Seq[cli.PartitionKey] {
	return func(yield func(cli.PartitionKey) bool) {
		for topic, all := range partitions {
			for _, p := range all {
				if !yield(cli.PartitionKey{Topic: topic, Partition: p}) {
					return
				}
			}
		}
	}
}

func (r *reader) revoked(partitions map[string][]int32) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for p := range each(partitions) {
		delete(r.positions, p)
	}
}

// atEnd reports whether this member's partitions have reached the requested end. For a member
// without partitions, it checks the group's committed offsets.
func (r *reader) atEnd() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	at := r.positions
	if len(at) == 0 {
		at = r.committed
	}
	// Without positions or commits, nothing has been read yet.
	return r.flags.bounded() && r.missing == 0 && len(at) > 0 && r.span.Done(at)
}

// poll prints records until the requested end, an error or cancellation.
func (r *reader) poll(ctx context.Context, c *kgo.Client) error {
	// Catch SIGPIPE, so that a closed pipe is an error and the consumer can still leave its group.
	broken := make(chan os.Signal, 1)
	signal.Notify(broken, syscall.SIGPIPE)
	defer signal.Stop(broken)
	for {
		most := int64(pollRecordsMax)
		if r.left > 0 {
			most = min(most, r.left)
		}
		fetches, err := r.next(ctx, c, int(most))
		if err != nil {
			return err
		}
		if err := r.print(c, fetches); err != nil {
			return err
		}
		if r.atEnd() || r.left == 0 && r.flags.maxMessages > 0 {
			return nil
		}
		for _, e := range fetches.Errors() {
			if errors.Is(e.Err, context.Canceled) {
				return e.Err
			}
			return fmt.Errorf("%s-%d: %w", e.Topic, e.Partition, cli.RequestError(e.Err, cli.OnGroup(cli.ToRead, r.flags.group), cli.OnTopic(cli.ToRead, e.Topic)))
		}
		c.AllowRebalance()
	}
}

// print prints fetched records and marks them for commit once they are flushed.
func (r *reader) print(c *kgo.Client, fetches kgo.Fetches) error {
	var printed []*kgo.Record
	for it := fetches.RecordIter(); !it.Done(); {
		rec := it.Next()
		if r.flags.bounded() && rec.Offset >= r.endOf(rec) {
			r.advance(rec)
			continue
		}
		if !rec.Attrs.IsControl() {
			if err := r.sink.print(rec); err != nil {
				return err
			}
			r.left--
		}
		r.advance(rec)
		printed = append(printed, rec)
	}
	if err := r.sink.flush(); err != nil {
		return err
	}
	if r.flags.group != "" {
		c.MarkCommitRecords(printed...)
	}
	return nil
}

func (r *reader) advance(rec *kgo.Record) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.flags.bounded() {
		r.positions[cli.PartitionKey{Topic: rec.Topic, Partition: rec.Partition}] = rec.Offset + 1
	}
}

// endOf returns the requested end offset of a record's partition.
func (r *reader) endOf(rec *kgo.Record) int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.span.Ends[cli.PartitionKey{Topic: rec.Topic, Partition: rec.Partition}]
}

// isBrokenPipe reports whether the reader of the output has closed it.
func isBrokenPipe(err error) bool { return errors.Is(err, syscall.EPIPE) }
