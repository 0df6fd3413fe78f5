package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// tally counts what happened during the churn.
type tally struct{ changes, kills, diagnoses, failures, causes atomic.Int64 }

// churn runs a healthy group for each library and protocol, with default timeouts and automatic
// commits. Halfway, the nodes restart one after the other.
func (w *world) churn(ctx context.Context) error {
	var wg sync.WaitGroup
	var t tally
	names, protocols := strings.Split(*libraries, ","), []string{eager, cooperative, modern}
	errs := make([]error, len(names)*len(protocols))
	for i := range errs {
		library, protocol := names[i/len(protocols)], protocols[i%len(protocols)]
		wg.Go(func() {
			errs[i] = w.run(ctx, library, "churn-"+protocol, protocol, func(s *stage) { s.churn(rand.New(rand.NewPCG(*seed, uint64(i))), &t) })
		})
	}
	var err error
	pause(ctx, *churnFor/2)
	for _, i := range w.cluster.Members() {
		if err == nil && pause(ctx, 20*time.Second) {
			err = errors.Join(w.cluster.Stop(ctx, i), w.cluster.Start(ctx, i))
		}
	}
	wg.Wait()
	log.Printf("churn: %d groups for %v, %d changes of which %d were kills; %d of %d diagnoses had a cause, and %d requests failed",
		len(errs), *churnFor, t.changes.Load(), t.kills.Load(), t.causes.Load(), t.diagnoses.Load(), t.failures.Load())
	if t.causes.Load() > 0 || t.failures.Load() > t.diagnoses.Load()/10 {
		err = errors.Join(err, errors.New("healthy groups got a cause, or too few diagnoses"))
	}
	return errors.Join(append(errs, err)...)
}

// churn changes the group's members every 5 to 45 s. The first member is static.
func (s *stage) churn(random *rand.Rand, t *tally) {
	config := func(i int) consumer {
		if i == 0 {
			return consumer{readCommitted: true, instance: "a"}
		}
		return consumer{readCommitted: true}
	}
	members := []*member{s.healthy(config(0)), s.start(config(1))}
	restart := func(i int) {
		members[i].stop()
		members[i] = s.start(config(i))
		t.changes.Add(1)
	}
	s.shortTransactions()
	s.background.Go(func() { s.watch(t) })
	for end := time.Now().Add(*churnFor); time.Now().Before(end); pause(s.ctx, min(time.Duration(5+random.IntN(41))*time.Second, time.Until(end))) {
		switch i, action := random.IntN(len(members)), random.IntN(8); {
		case s.ctx.Err() != nil:
			return
		case action == 0:
			members[i].kill()
			t.kills.Add(1)
			restart(i)
		case action == 1:
			for i := range members {
				restart(i)
				pause(s.ctx, 5*time.Second)
			}
		case action == 2:
			restart(i)
		case len(members) == 2 || len(members) < partitions && action%2 == 0:
			members = append(members, s.start(config(len(members))))
			t.changes.Add(1)
		default:
			members[max(i, 1)].stop()
			members = slices.Delete(members, max(i, 1), max(i, 1)+1)
			t.changes.Add(1)
		}
	}
	// The group was healthy only if it reads everything.
	ends, err := s.admin.ListEndOffsets(s.ctx, s.name)
	s.check(errors.Join(err, ends.Error()))
	s.awaitCommits(ends[s.name][partitions-1].Offset)
}

// shortTransactions writes in transactions of up to 8 s, aborts every fifth, and favors one key.
func (s *stage) shortTransactions() {
	cl := s.transactional()
	s.background.Go(func() {
		for pause(s.ctx, time.Second) {
			records := s.spread(1, 10)
			for range 20 {
				records = append(records, s.record(0, "popular", "x"))
			}
			s.check(cl.BeginTransaction())
			s.produce(cl, records...)
			pause(s.ctx, rand.N(8*time.Second))
			s.check(cl.EndTransaction(s.ctx, kgo.TransactionEndTry(rand.N(5) > 0)))
		}
	})
}

// watch requests a diagnosis every two seconds.
func (s *stage) watch(t *tally) {
	for reported := false; pause(s.ctx, 2*time.Second); {
		d, err := s.why()
		if err != nil {
			if s.ctx.Err() == nil {
				t.failures.Add(1)
				fmt.Fprintln(s.log, "why:", err)
			}
			continue
		}
		if t.diagnoses.Add(1); len(d.Causes) > 0 {
			if t.causes.Add(1); !reported {
				log.Printf("WRONG %s is healthy, but got %+v\n%s", s.name, d.Causes, s.report())
			}
		}
		reported = len(d.Causes) > 0
	}
}
