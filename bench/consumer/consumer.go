// Package consumer is a minimal Kafka consumer for load tests. To use little CPU, it hands batches
// to the caller undecoded. It sends the next fetch before the caller processes the previous one.
package consumer

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"chronik/protocol/batch"
)

// Config configures [Run].
type Config struct {
	Topic    string
	ClientID string
	// Offsets maps the partitions to read to their start offsets. Run updates it to where it
	// stopped.
	Offsets map[int32]int64
	// MaxBytes and MaxWait are what a fetch request asks for at most.
	MaxBytes int32
	MaxWait  time.Duration
	// Leaders returns the address of each partition's leader, empty if it has none.
	Leaders func(context.Context) ([]string, error)
	// Dial connects to a broker. If nil, plain TCP is used.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Fetched receives each response. It is called from one goroutine per broker. An error stops
	// Run.
	Fetched func(Answer) error
}

// Answer is a fetch response with at least one batch.
type Answer struct {
	Sent, Arrived time.Time
	// Batches are those of a partition in order, valid until Fetched returns.
	Batches []Batch
}

// Batch is a batch of a partition. Records below From were not asked for.
type Batch struct {
	Partition int32
	From      int64
	batch.Batch
}

// Backoff between leader lookups.
const (
	pauseMin = 20 * time.Millisecond
	pauseMax = 500 * time.Millisecond
)

// errMoved closes all connections so that the leaders are looked up again.
var errMoved = errors.New("leaders have moved")

// Run consumes until an error occurs, or until ctx is done, when it returns nil.
func Run(ctx context.Context, cfg Config) error {
	if cfg.Dial == nil {
		cfg.Dial = dialTCP
	}
	for pause := pauseMin; ; pause = min(2*pause, pauseMax) {
		began := time.Now()
		err := cfg.read(ctx)
		if ctx.Err() != nil {
			return nil //nolint:nilerr // it was told to end
		}
		if !errors.Is(err, errMoved) {
			return err
		}
		if time.Since(began) > 2*pauseMax {
			pause = pauseMin
		}
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
}

// read fetches from the current leaders until one of them loses leadership.
func (cfg *Config) read(ctx context.Context) error {
	addrs, err := cfg.Leaders(ctx)
	if err != nil {
		return fmt.Errorf("%w: %w", errMoved, err)
	}
	led := make(map[string][]int32)
	for _, p := range slices.Sorted(maps.Keys(cfg.Offsets)) {
		if int(p) >= len(addrs) || addrs[p] == "" {
			return fmt.Errorf("%w: partition %d has none", errMoved, p)
		}
		led[addrs[p]] = append(led[addrs[p]], p)
	}
	var conns []*conn
	for addr, partitions := range led {
		c := &conn{cfg: cfg, addr: addr}
		for _, p := range partitions {
			c.parts = append(c.parts, position{partition: p, offset: cfg.Offsets[p], changed: true})
		}
		conns = append(conns, c)
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var wg sync.WaitGroup
	for _, c := range conns {
		wg.Go(func() { stop(c.run(ctx)) }) // the first to end ends the others
	}
	wg.Wait()
	for _, c := range conns {
		for _, p := range c.parts {
			cfg.Offsets[p.partition] = p.offset
		}
	}
	return context.Cause(ctx)
}
