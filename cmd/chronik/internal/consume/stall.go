package consume

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/cmd/chronik/internal/cli"
)

const (
	// stallTime is how long a bounded read waits for records before it checks the partitions.
	stallTime = 3 * time.Second
	// stallsMax is the number of consecutive failed checks that ends the command. It leaves time
	// for a leader election.
	stallsMax = 4
)

// next polls for records. A bounded read fails if the cluster stays unreachable, because the client
// alone would retry silently and indefinitely. next returns no records if the end was reached
// without any.
func (r *reader) next(ctx context.Context, c *kgo.Client, most int) (kgo.Fetches, error) {
	if !r.flags.bounded() {
		return c.PollRecords(ctx, most), nil
	}
	for failures := 0; ; {
		wait, cancel := context.WithTimeout(ctx, stallTime)
		fetches := c.PollRecords(wait, most)
		cancel()
		if stalled := ctx.Err() == nil && errors.Is(fetches.Err0(), context.DeadlineExceeded); !stalled {
			return fetches, nil
		}
		c.AllowRebalance()
		switch err := r.skipDeleted(ctx, kadm.NewClient(c)); {
		case err == nil && r.atEnd():
			return nil, nil
		case err == nil:
			failures = 0
		case ctx.Err() != nil:
			return nil, ctx.Err()
		default:
			if failures++; failures == stallsMax {
				return nil, fmt.Errorf("reading stalled before the requested end: %w", err)
			}
		}
	}
}

// skipDeleted advances unfinished partitions to their current log start offsets, past records that
// were deleted before they were read.
func (r *reader) skipDeleted(ctx context.Context, a *kadm.Client) error {
	ctx, cancel := context.WithTimeout(ctx, stallTime)
	defer cancel()
	r.mu.Lock()
	topics := r.topics
	r.mu.Unlock()
	lows, err := a.ListStartOffsets(ctx, topics...)
	r.mu.Lock()
	defer r.mu.Unlock()
	for p, end := range r.span.Ends {
		at, own := r.positions[p]
		if at >= end || !own && len(r.positions) > 0 {
			continue
		}
		low, lowErr := cli.Listed(lows, p.Topic, p.Partition)
		switch {
		case lowErr != nil && err != nil:
			return r.flags.Unreachable(r.flags.Brokers(), err)
		case lowErr != nil:
			return fmt.Errorf("%v: %w", p, lowErr)
		case own:
			r.positions[p] = max(at, low)
		}
	}
	return nil
}
