package experiment

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/chaos/history"
	"chronik/chaos/workload"
)

const (
	// replicaPause is the time between two reads of replicas while faults are in force.
	replicaPause = 500 * time.Millisecond
	// replicaLimit bounds one such read.
	replicaLimit = 10 * time.Second
	// findingsPerCheck bounds the violations that are kept of one replica or backup.
	findingsPerCheck = 5
	// findingsMax bounds the violations that are kept of all of them.
	findingsMax = 200
)

// findings collects the violations that other goroutines find during a run.
type findings struct {
	mu   sync.Mutex
	all  []history.Violation
	logf func(string, ...any)
}

// add keeps and logs the violations of one source that are not known yet.
func (f *findings) add(source string, violations []history.Violation) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, v := range violations[:min(len(violations), findingsPerCheck)] {
		v.Detail = source + ": " + v.Detail
		if len(f.all) < findingsMax && !slices.Contains(f.all, v) {
			f.all = append(f.all, v)
			f.logf("violation: %v", v)
		}
	}
}

func (f *findings) take() []history.Violation {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.all)
}

// watchReplicas checks one replica after the other until the writers stop. A later snapshot, trim or
// overwrite would hide many a wrong state from the final check.
func (k *keyed) watchReplicas() {
	cl, err := k.target.Client()
	if err != nil {
		return
	}
	defer cl.Close()
	for n := 0; k.stop.Err() == nil; n++ {
		ctx, cancel := context.WithTimeout(k.stop, replicaLimit)
		if replicas, err := workload.Replicas(ctx, cl, k.topics[n%len(k.topics)].Topic); err == nil {
			k.checkReplica(ctx, cl, &replicas[n/len(k.topics)%len(replicas)], 0) //nolint:errcheck // its node may be down
		}
		cancel()
		sleep(k.stop, replicaPause)
	}
}

// checkReplicas checks every replica once it has all committed records. The writers must have stopped.
func (k *keyed) checkReplicas(ctx context.Context, limit time.Duration) error {
	cl, err := k.target.Client()
	if err != nil {
		return err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for _, t := range k.topics {
		end := k.h.End(t.Partition)
		if err := eachReplica(ctx, cl, t.Topic, func(r *workload.Replica) error { return k.checkReplica(ctx, cl, r, end) }); err != nil {
			return err
		}
	}
	return nil
}

// eachReplica calls do for every replica of a topic. After an error it starts over, until ctx is done.
func eachReplica(ctx context.Context, cl *kgo.Client, topic string, do func(*workload.Replica) error) error {
	return await(ctx, func() error {
		replicas, err := workload.Replicas(ctx, cl, topic)
		for i := 0; err == nil && i < len(replicas); i++ {
			err = do(&replicas[i])
		}
		if err != nil {
			sleep(ctx, replicaPause)
		}
		return err
	})
}

// checkReplica compares a replica with the history. It fails if the replica cannot be read up to end.
func (k *keyed) checkReplica(ctx context.Context, cl *kgo.Client, r *workload.Replica, end int64) error {
	violations, err := confirmed(func() ([]history.Violation, error) {
		log, err := r.Read(ctx, cl)
		if err != nil {
			return nil, err
		}
		if log.End < end {
			return nil, fmt.Errorf("%v is stable up to offset %d, but records are committed up to %d", r, log.End, end)
		}
		return k.h.CheckReplica(r.Partition, history.Replica{Start: log.Start, End: log.End, Records: keyedRecords(log.Records)}), nil
	})
	k.found.add(fmt.Sprintf("node %d", r.Broker), violations)
	return err
}

// confirmed runs a check, and keeps a resurrected record only if a second run finds it too. Compaction
// may remove a value and its tombstone between two fetches, but then the value is gone in the next read.
func confirmed(check func() ([]history.Violation, error)) ([]history.Violation, error) {
	resurrected := func(v history.Violation) bool { return v.Kind == history.Resurrected }
	first, err := check()
	if err != nil || !slices.ContainsFunc(first, resurrected) {
		return first, err
	}
	second, err := check()
	return slices.DeleteFunc(first, func(v history.Violation) bool {
		return resurrected(v) && !slices.ContainsFunc(second, func(o history.Violation) bool {
			return o.Kind == v.Kind && o.Partition == v.Partition && o.Offset == v.Offset
		})
	}), err
}

// keyedRecords converts fetched records. One whose header and value disagree gets no ID, which the
// history reports as unknown.
func keyedRecords(records []*kgo.Record) []history.Record {
	out := make([]history.Record, len(records))
	for i, rec := range records {
		out[i] = history.Record{Offset: rec.Offset, Key: string(rec.Key), Tombstone: rec.Value == nil, Timestamp: rec.Timestamp.UnixMilli()}
		if len(rec.Headers) != 1 {
			continue
		}
		text := string(rec.Headers[0].Value)
		if id, err := history.ParseValue(text); err == nil && (rec.Value == nil || strings.HasPrefix(string(rec.Value), text+" ")) {
			out[i].ID = id
		}
	}
	return out
}

// verifyReplicas checks every replica of the keyed topics, if the scenario has any.
func (r *runner) verifyReplicas(ctx context.Context) {
	if r.keyed == nil || r.stuck() {
		return
	}
	limit := time.Duration(r.s.Limits.Recover)
	if err := r.keyed.checkReplicas(ctx, limit); err != nil && ctx.Err() == nil {
		r.violate(history.Stuck, "not every replica was readable within %v: %v", limit, err)
	}
}
