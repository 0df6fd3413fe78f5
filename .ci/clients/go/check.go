package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	partitions = 3
	perStep    = 200
	stepLimit  = time.Minute
)

// record is what is produced and what must come back.
type record struct {
	partition  int32
	key, value string
}

// client is one library, seen by the checklist. Calls come from one goroutine.
type client interface {
	Name() string
	Version() string
	Addr() []string
	Codecs() []string
	Idempotent() bool
	Create(ctx context.Context, topic string, partitions int) error
	Delete(ctx context.Context, topic string) error
	Topics(ctx context.Context) ([]string, error)
	Produce(ctx context.Context, topic, codec string, idempotent bool, recs []record) error
	// Read returns the records from the start offsets (by partition), count of
	// them and whatever else comes within a short while after.
	Read(ctx context.Context, topic string, starts []int64, count int) ([]record, error)
	OffsetAt(ctx context.Context, topic string, partition int32, at time.Time) (int64, error)
	Join(ctx context.Context, topic, group string) (member, error)
}

// member is one group member. Each is used by one goroutine.
type member interface {
	// Poll waits up to d for records; those it returns may be committed.
	Poll(ctx context.Context, d time.Duration) ([]record, error)
	Assignment() []int32
	Commit(ctx context.Context) error
	Close() error
}

func produced(tag string, n int) []record {
	recs := make([]record, n)
	for i := range recs {
		recs[i] = record{
			partition: int32(i % partitions),
			key:       "k-" + strconv.Itoa(i),
			value:     fmt.Sprintf("%s-%06d-%s", tag, i, strings.Repeat("x", 64)),
		}
	}
	return recs
}

// compare holds got against want: content and order within each partition.
func compare(step string, want, got []record) error {
	for p := range int32(partitions) {
		w, g := only(want, p), only(got, p)
		if len(w) != len(g) {
			return fmt.Errorf("%s: partition %d has %d records, %d were produced", step, p, len(g), len(w))
		}
		for i := range w {
			if w[i] != g[i] {
				return fmt.Errorf("%s: partition %d, record %d is %q, %q was produced", step, p, i, g[i].value, w[i].value)
			}
		}
	}
	return nil
}

func only(recs []record, p int32) []record {
	var out []record
	for _, r := range recs {
		if r.partition == p {
			out = append(out, r)
		}
	}
	return out
}

// check runs the checklist and prints the result line.
func check(ctx context.Context, c client) error {
	began := time.Now()
	if err := checklist(ctx, c); err != nil {
		return fmt.Errorf("client %s %s: FAILED %w", c.Name(), c.Version(), err)
	}
	fmt.Printf("client %s %s: ok (%.1fs)\n", c.Name(), c.Version(), time.Since(began).Seconds())
	return nil
}

func checklist(ctx context.Context, c client) error {
	tag := fmt.Sprintf("%s-%d-%d", c.Name(), os.Getpid(), time.Now().Unix())
	topic, group := "ci-"+tag, "ci-group-"+tag
	if err := step("create", func() error { return c.Create(ctx, topic, partitions) }); err != nil {
		return err
	}
	want, err := produceAll(ctx, c, topic)
	if err != nil {
		return err
	}
	if err := step("stored as sent", func() error { return stored(ctx, c.Addr(), topic, len(want)) }); err != nil {
		return err
	}
	if err := step("consume from the start", func() error {
		got, err := c.Read(ctx, topic, make([]int64, partitions), len(want))
		return errors.Join(err, compare("consume", want, got))
	}); err != nil {
		return err
	}
	if err := step("group of two members", func() error {
		want, err = twoMembers(ctx, c, topic, group, want)
		return err
	}); err != nil {
		return err
	}
	// Timestamps are whole milliseconds: the cut must lie after those before it.
	time.Sleep(10 * time.Millisecond)
	cut := time.Now()
	more := produced("more", 30)
	if err := step("resume from the commit", func() error {
		if err := c.Produce(ctx, topic, "none", false, more); err != nil {
			return err
		}
		return resume(ctx, c, topic, group, more)
	}); err != nil {
		return err
	}
	if err := step("seek by timestamp", func() error { return seek(ctx, c, topic, cut, want, more) }); err != nil {
		return err
	}
	if s, ok := c.(*franz); ok && os.Getenv("FAULT") != "" {
		if err := step("kill -9 of brokers", func() error { return s.survive(ctx, topic+"-survive") }); err != nil {
			return err
		}
	}
	return step("delete", func() error { return remove(ctx, c, topic) })
}

func step(name string, call func() error) error {
	began := time.Now()
	if err := call(); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	fmt.Printf("  %s: %.2fs\n", name, time.Since(began).Seconds())
	return nil
}

// produceAll produces with every codec, plain and idempotent.
func produceAll(ctx context.Context, c client, topic string) ([]record, error) {
	var want []record
	for _, codec := range c.Codecs() {
		for _, idempotent := range []bool{false, true} {
			if idempotent && !c.Idempotent() {
				continue
			}
			name := codec
			if idempotent {
				name += "-idempotent"
			}
			recs := produced(name, perStep)
			if err := step("produce "+name, func() error { return c.Produce(ctx, topic, codec, idempotent, recs) }); err != nil {
				return nil, err
			}
			want = append(want, recs...)
		}
	}
	return want, nil
}

// room is what the two members of the group test have seen so far.
type room struct {
	mu    sync.Mutex
	owned [2][]int32
	seen  [2][]record
	err   error
}

// attend joins the group and polls until stop is closed; then it commits.
func (r *room) attend(ctx context.Context, c client, topic, group string, i int, stop <-chan struct{}) {
	err := func() error {
		m, err := c.Join(ctx, topic, group)
		if err != nil {
			return err
		}
		for {
			select {
			case <-stop:
				return errors.Join(m.Commit(ctx), m.Close())
			default:
			}
			recs, err := m.Poll(ctx, 200*time.Millisecond)
			if err != nil {
				return errors.Join(err, m.Close())
			}
			r.mu.Lock()
			r.seen[i] = append(r.seen[i], recs...)
			r.owned[i] = m.Assignment()
			r.mu.Unlock()
		}
	}()
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		r.err = errors.Join(r.err, fmt.Errorf("member %d: %w", i, err))
	}
}

// until polls the condition under the lock.
func (r *room) until(ctx context.Context, what string, cond func() bool) error {
	ctx, cancel := context.WithTimeout(ctx, stepLimit)
	defer cancel()
	for {
		r.mu.Lock()
		ok, err := cond(), r.err
		state := fmt.Sprintf("owned %v, %d and %d records seen", r.owned, len(r.seen[0]), len(r.seen[1]))
		r.mu.Unlock()
		switch {
		case err != nil:
			return err
		case ok:
			return nil
		case ctx.Err() != nil:
			return fmt.Errorf("timed out until %s: %s", what, state)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// twoMembers lets the second member join when the first owns everything, then
// produces more, which both must read. It returns all that was produced.
func twoMembers(ctx context.Context, c client, topic, group string, want []record) ([]record, error) {
	var r room
	var wg sync.WaitGroup
	stop := make(chan struct{})
	wg.Go(func() { r.attend(ctx, c, topic, group, 0, stop) })
	err := r.until(ctx, "the first member owns every partition", func() bool { return len(r.owned[0]) == partitions })
	if err != nil {
		return nil, err
	}
	wg.Go(func() { r.attend(ctx, c, topic, group, 1, stop) })
	if err := r.until(ctx, "both members own a share", func() bool {
		all := slices.Concat(r.owned[0], r.owned[1])
		slices.Sort(all)
		return len(r.owned[0]) > 0 && len(r.owned[1]) > 0 && slices.Equal(all, []int32{0, 1, 2})
	}); err != nil {
		return nil, err
	}
	shared := produced("shared", 60)
	want = append(slices.Clone(want), shared...)
	if err := c.Produce(ctx, topic, "none", false, shared); err != nil {
		return nil, err
	}
	if err := r.until(ctx, "all records are seen by the two", func() bool {
		return len(set(r.seen[0], r.seen[1])) >= len(want) && overlaps(r.seen[0], shared) && overlaps(r.seen[1], shared)
	}); err != nil {
		return nil, err
	}
	close(stop)
	wg.Wait()
	if r.err != nil {
		return nil, r.err
	}
	got := set(r.seen[0], r.seen[1])
	for _, w := range want {
		delete(got, w)
	}
	if len(got) > 0 {
		return nil, fmt.Errorf("the members saw %d records that were never produced", len(got))
	}
	return want, nil
}

func set(lists ...[]record) map[record]bool {
	m := make(map[record]bool)
	for _, l := range lists {
		for _, r := range l {
			m[r] = true
		}
	}
	return m
}

func overlaps(a, b []record) bool {
	m := set(b)
	return slices.ContainsFunc(a, func(r record) bool { return m[r] })
}

// resume joins again: exactly what came after the commit must arrive.
func resume(ctx context.Context, c client, topic, group string, more []record) error {
	m, err := c.Join(ctx, topic, group)
	if err != nil {
		return err
	}
	var got []record
	end := time.Now().Add(stepLimit)
	for len(got) < len(more) {
		recs, err := m.Poll(ctx, 200*time.Millisecond)
		if err != nil {
			return err
		}
		got = append(got, recs...)
		if time.Now().After(end) {
			return fmt.Errorf("%d of %d records arrived after the commit", len(got), len(more))
		}
	}
	late, err := m.Poll(ctx, 300*time.Millisecond)
	if err != nil {
		return err
	}
	return errors.Join(compare("after the commit", more, append(got, late...)), m.Commit(ctx), m.Close())
}

func seek(ctx context.Context, c client, topic string, cut time.Time, want, more []record) error {
	starts := make([]int64, partitions)
	for p := range int32(partitions) {
		off, err := c.OffsetAt(ctx, topic, p, cut)
		if err != nil {
			return err
		}
		if n := int64(len(only(want, p))); off != n {
			return fmt.Errorf("partition %d returned offset %d, expected %d", p, off, n)
		}
		starts[p] = off
	}
	got, err := c.Read(ctx, topic, starts, len(more))
	return errors.Join(err, compare("from the time on", more, got))
}

func remove(ctx context.Context, c client, topic string) error {
	if err := c.Delete(ctx, topic); err != nil {
		return err
	}
	for end := time.Now().Add(stepLimit); ; time.Sleep(50 * time.Millisecond) {
		topics, err := c.Topics(ctx)
		if err != nil || !slices.Contains(topics, topic) {
			return err
		}
		if time.Now().After(end) {
			return errors.New("the topic is still listed")
		}
	}
}
