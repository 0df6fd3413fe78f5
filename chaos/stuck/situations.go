package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/protocol/adminapi"
)

// situations are played once for each of their protocols. Unless they name a client, all consumers
// of a library share one client id and host, which is the hardest case for matching fetches.
var situations = []struct {
	name, cause string
	protocols   []string
	play        func(*stage)
}{
	{"transaction-left-open", adminapi.CauseOpenTransaction, []string{eager, modern}, func(s *stage) {
		s.healthy(consumer{readCommitted: true})
		s.openTransaction()
	}},
	{"transaction-before-start", adminapi.CauseOpenTransaction, []string{cooperative}, func(s *stage) {
		s.openTransaction()
		s.start(consumer{readCommitted: true})
	}},
	{"offsets-in-transaction", adminapi.CauseOpenTransaction, []string{eager}, offsetsInTransaction},
	{"expired-while-stopped", adminapi.CauseRetention, []string{eager}, func(s *stage) {
		s.healthy(consumer{}).stop()
		s.produce(s.client, s.spread(50, 10)...)
		s.chronik("topic alter $ --config retention.ms=1000")
		s.await("retention", func() bool {
			starts, _ := s.admin.ListStartOffsets(s.ctx, s.name)
			return starts[s.name][0].Offset > 4
		})
	}},
	{"reset-after-deletion", adminapi.CauseRetention, []string{cooperative, modern}, func(s *stage) {
		s.healthy(consumer{}).stop()
		s.produce(s.client, s.spread(50, 10)...)
		deleted, err := s.admin.DeleteRecords(s.ctx, s.offsets(40))
		s.check(errors.Join(err, deleted.Error()))
		s.start(consumer{})
		s.awaitCommits(53)
	}},
	{"topic-not-readable", adminapi.CauseMissingACL, []string{eager}, denied("operator read topic:$", "ANONYMOUS write topic:$")},
	{"topic-not-visible", adminapi.CauseMissingACL, []string{cooperative, modern}, denied("operator read topic:$")},
	{"group-not-readable", adminapi.CauseMissingACL, []string{modern}, denied("operator read group:$")},
	{"denied-while-running", adminapi.CauseMissingACL, []string{eager}, func(s *stage) {
		s.chronik("acl add ANONYMOUS all topic:$")
		s.chronik("acl add operator read topic:$")
		s.healthy(consumer{})
		s.steadyTraffic(1)
		s.chronik("acl add ANONYMOUS read topic:$ --deny")
	}},
	{"fetch-quota", adminapi.CauseQuota, []string{eager, modern}, func(s *stage) {
		s.healthy(consumer{client: s.name})
		set, err := s.admin.AlterClientQuotas(s.ctx, []kadm.AlterClientQuotaEntry{{
			Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: &s.name}}, Ops: []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: 1024}},
		}})
		if s.check(err); err == nil {
			s.check(set[0].Err)
		}
		s.traffic(func() []*kgo.Record { return s.spread(10, 1000) })
	}},
	{"polls-too-slow", adminapi.CauseRebalanceStorm, []string{eager, modern}, pollsTooSlow},
	{"consumer-per-poll", adminapi.CauseRebalanceStorm, []string{eager}, func(s *stage) {
		s.healthy(consumer{sync: true, batch: 4, work: 500 * time.Millisecond})
		s.steadyTraffic(5)
		s.start(consumer{sync: true, batch: 1, renew: true})
	}},
	{"all-stopped", adminapi.CauseNoOwner, []string{cooperative}, func(s *stage) {
		s.healthy(consumer{}).stop()
		s.steadyTraffic(1)
	}},
	{"all-killed", adminapi.CauseNoOwner, []string{modern}, func(s *stage) {
		s.healthy(consumer{}).kill()
		s.steadyTraffic(1)
	}},
	{"static-member-gone", adminapi.CauseNoOwner, []string{eager, modern}, func(s *stage) {
		s.setSession(10 * time.Minute)
		s.healthy(consumer{instance: "a", session: 10 * time.Minute, poll: 10 * time.Minute}).stop()
		s.steadyTraffic(1)
	}},
	{"partition-unnoticed", adminapi.CauseNoOwner, []string{eager}, partitionUnnoticed},
	{"rebalance-held-up", adminapi.CauseNoOwner, []string{eager, modern}, func(s *stage) {
		s.setSession(10 * time.Minute) // franz-go sends no heartbeats while it cannot revoke, and would expire
		s.healthy(consumer{sync: true})
		s.produce(s.client, s.record(0, "", block))
		s.steadyTraffic(1)
		pause(s.ctx, 10*time.Second)
		s.start(consumer{sync: true})
	}},
	{"one-busy-key", adminapi.CauseHotKey, []string{cooperative, modern}, oneBusyKey},
	{"record-crashes", adminapi.CausePoisonRecord, []string{eager, modern}, poisoned(crash, "")},
	{"record-crashes-static", adminapi.CausePoisonRecord, []string{cooperative}, poisoned(crash, "a")},
	{"record-fails", adminapi.CausePoisonRecord, []string{cooperative, modern}, poisoned(fail, "")},
}

func (s *stage) openTransaction() {
	cl := s.transactional()
	s.check(cl.BeginTransaction())
	s.produce(cl, s.record(1, "", "uncommitted"))
	s.steadyTraffic(1)
}

func offsetsInTransaction(s *stage) {
	s.healthy(consumer{}).stop()
	cl := s.transactional()
	id, epoch, err := cl.ProducerID(s.ctx)
	s.check(err)
	add := &kmsg.AddOffsetsToTxnRequest{TransactionalID: s.name, ProducerID: id, ProducerEpoch: epoch, Group: s.name}
	_, err = add.RequestWith(s.ctx, cl)
	s.check(err)
	topic, err := s.admin.ListTopics(s.ctx, s.name)
	s.check(err)
	commit := &kmsg.TxnOffsetCommitRequest{TransactionalID: s.name, ProducerID: id, ProducerEpoch: epoch, Group: s.name, Generation: -1}
	commit.Topics = []kmsg.TxnOffsetCommitRequestTopic{{
		Topic: s.name, TopicID: topic[s.name].ID, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 4, LeaderEpoch: -1}},
	}}
	if resp, err := commit.RequestWith(s.ctx, cl); err != nil {
		s.check(err)
	} else {
		s.check(kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
	}
	s.steadyTraffic(1)
	s.start(consumer{readCommitted: true, client: s.name})
}

// denied adds ACLs, after which only what they allow is allowed on their resource.
func denied(acls ...string) func(*stage) {
	return func(s *stage) {
		s.produce(s.client, s.spread(3, 10)...)
		for _, acl := range acls {
			s.chronik("acl add " + acl)
		}
		s.start(consumer{client: s.name})
	}
}

// pollsTooSlow has two members that need longer for a poll than the group waits. They start in turn,
// because franz-go notices that only in a rebalance. The offset between them keeps one from finishing
// just in time for the other's rebalance.
func pollsTooSlow(s *stage) {
	s.healthy(consumer{}).stop()
	s.produce(s.client, s.spread(100, 10)...)
	slow := consumer{sync: true, batch: 20, work: 1500 * time.Millisecond, session: 10 * time.Second, poll: 10 * time.Second}
	s.start(slow)
	s.await("an owner", func() bool {
		d, err := s.why()
		return err == nil && len(d.Partitions) > 0 && d.Partitions[0].Owner != ""
	})
	pause(s.ctx, 8*time.Second)
	s.start(slow)
}

// partitionUnnoticed adds a partition, which clients notice after five minutes by default. A leader
// change makes them notice it earlier, and then it adds another.
func partitionUnnoticed(s *stage) {
	s.healthy(consumer{})
	pause(s.ctx, 15*time.Second) // clients refresh their metadata a few times after the start
	cl := s.transactional()
	s.addPartition(cl, partitions)
	s.background.Go(func() {
		for last := int32(partitions); pause(s.ctx, 3*time.Second); {
			offsets, _ := s.admin.FetchOffsets(s.ctx, s.name)
			if o, _ := offsets.Lookup(s.name, last); o.At > 0 {
				last++
				s.addPartition(cl, last)
			}
		}
	})
}

// addPartition adds a partition with one record.
func (s *stage) addPartition(cl *kgo.Client, partition int32) {
	added, err := s.admin.CreatePartitions(s.ctx, 1, s.name)
	s.check(errors.Join(err, added.Error()))
	s.await("the new partition", func() bool {
		s.check(cl.BeginTransaction())
		cl.ForceMetadataRefresh()
		err := cl.ProduceSync(s.ctx, s.record(partition, "", "unread")).FirstErr()
		s.check(cl.EndTransaction(s.ctx, err == nil))
		return err == nil
	})
}

// oneBusyKey gives each partition its own consumer, and one of them twice what it can process.
func oneBusyKey(s *stage) {
	c := consumer{sync: true, batch: 20, work: 100 * time.Millisecond}
	for range partitions - 1 {
		s.start(c)
	}
	s.healthy(c)
	s.traffic(func() []*kgo.Record {
		records := s.spread(1, 10)
		for range 50 {
			records = append(records, s.record(2, "customer-7", "order"))
		}
		return records
	})
}

func poisoned(value, instance string) func(*stage) {
	return func(s *stage) {
		s.setSession(10 * time.Second)
		s.produce(s.client, s.spread(3, 1)...)
		s.supervise(consumer{sync: true, batch: 10, session: 10 * time.Second, instance: instance})
		s.awaitCommits(3)
		s.produce(s.client, s.record(3, "", value))
		s.steadyTraffic(1)
	}
}

// verdict returns the cause that comes first in the earliest diagnosis with any cause, and in the
// first one 15 s later. A request that fails is repeated.
func (s *stage) verdict() (first, later string, after time.Duration) {
	began := time.Now()
	leading := func(patient bool) string {
		for end := time.Now().Add(stepLimit * 2 / 3); time.Now().Before(end) && pause(s.ctx, 3*time.Second); {
			d, err := s.why()
			fmt.Fprintf(s.log, "%s why: %+v %v\n", time.Now().Format(time.TimeOnly), d, err)
			switch {
			case err != nil:
			case len(d.Causes) == 0 && !patient:
				return "none"
			case len(d.Causes) == 0:
			case !strings.Contains(fmt.Sprint(d.Causes[0]), s.name):
				return d.Causes[0].Kind + " of another group"
			default:
				return d.Causes[0].Kind
			}
		}
		return "none"
	}
	first, after = leading(true), time.Since(began).Round(time.Second)
	pause(s.ctx, 12*time.Second)
	return first, leading(false), after
}

// stageAll plays the situations concurrently, and counts those whose verdicts are both right.
func (w *world) stageAll(ctx context.Context) (err error) {
	selected, err := regexp.Compile(*only)
	if err != nil {
		return err
	}
	var wg sync.WaitGroup
	names := strings.Split(*libraries, ",")
	staged, right := make([]int, len(names)), make([]atomic.Int32, len(names))
	for i, library := range names {
		wg.Go(func() { staged[i] = w.stageWith(ctx, library, selected, &right[i]) })
	}
	wg.Wait()
	for i, library := range names {
		log.Printf("%s: the right cause came first in %d of %d situations", library, right[i].Load(), staged[i])
		if 20*int(right[i].Load()) < 19*staged[i] {
			err = errors.Join(err, fmt.Errorf("%s is below 19 of 20", library))
		}
	}
	return err
}

// stageWith plays the selected situations with one library, and returns their number.
func (w *world) stageWith(ctx context.Context, library string, selected *regexp.Regexp, right *atomic.Int32) (staged int) {
	var wg sync.WaitGroup
	defer wg.Wait()
	slots := make(chan struct{}, max(*parallel, 1))
	for _, c := range situations {
		for _, protocol := range c.protocols {
			if !selected.MatchString(c.name + "-" + protocol) {
				continue
			}
			staged++
			slots <- struct{}{}
			wg.Go(func() {
				defer func() { <-slots }()
				if err := w.run(ctx, library, c.name+"-"+protocol, protocol, func(s *stage) {
					if c.play(s); s.judge(c.cause) {
						right.Add(1)
					}
				}); err != nil {
					log.Printf("WRONG could not stage %v", err)
				}
			})
			pause(ctx, 2*time.Second) // spreads the starts of the processes
		}
	}
	return staged
}

func (s *stage) judge(cause string) bool {
	first, later, after := s.verdict()
	if first != cause || later != cause {
		log.Printf("WRONG %s: want %s, got %s after %v and then %s\n%s", s.name, cause, first, after, later, s.report())
		return false
	}
	if log.Printf("right %s: %s after %v", s.name, cause, after); *verbose {
		log.Print(s.report())
	}
	return true
}
