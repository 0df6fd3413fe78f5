package status

import (
	"iter"
	"maps"
	"sync"
	"time"

	"chronik/actors/shards/partition"
	"chronik/cluster/metafsm"
	"chronik/protocol/adminapi"
)

// rateWindow is the minimum interval over which record rates are measured.
const rateWindow = 5 * time.Second

// traffic sums the counters of the local partitions by topic. Its rates cover the last completed
// window, however often or rarely they are requested.
type traffic struct {
	mu          sync.Mutex
	topics      map[metafsm.TopicID]*topicTraffic
	windowStart time.Time
	round       uint64 // number of calls of collect
}

type topicTraffic struct {
	adminapi.TopicLoad
	in, out int64  // record counts at the start of the window
	round   uint64 // last round in which the topic existed
}

// tick completes the current window if it is due. The periodic health check calls it.
func (tr *traffic) tick(topics iter.Seq[*metafsm.Topic], table *partition.Table, now time.Time) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	if tr.windowStart.IsZero() {
		tr.windowStart = now
	}
	span := now.Sub(tr.windowStart)
	if span < rateWindow {
		return
	}
	tr.collect(topics, table)
	for _, s := range tr.topics {
		s.InRate, s.OutRate = float64(s.RecordsIn-s.in)/span.Seconds(), float64(s.RecordsOut-s.out)/span.Seconds()
		s.in, s.out = s.RecordsIn, s.RecordsOut
	}
	tr.windowStart = now
}

// read returns the current totals and the last rates of the topics.
func (tr *traffic) read(topics iter.Seq[*metafsm.Topic], table *partition.Table) map[metafsm.TopicID]adminapi.TopicLoad {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.collect(topics, table)
	out := make(map[metafsm.TopicID]adminapi.TopicLoad, len(tr.topics))
	for id, s := range tr.topics {
		out[id] = s.TopicLoad
	}
	return out
}

// collect moves the partitions' counters to their topics and forgets deleted topics.
func (tr *traffic) collect(topics iter.Seq[*metafsm.Topic], table *partition.Table) {
	if tr.topics == nil {
		tr.topics = make(map[metafsm.TopicID]*topicTraffic)
	}
	tr.round++
	for t := range topics {
		s := tr.topics[t.ID]
		if s == nil {
			s = &topicTraffic{TopicLoad: adminapi.TopicLoad{Topic: t.Name}}
			tr.topics[t.ID] = s
		}
		s.round = tr.round
		for i := range t.Partitions {
			if h := table.Get(t.Partitions[i].ID); h != nil {
				s.RecordsIn += h.Traffic.RecordsIn.Swap(0)
				s.BytesIn += h.Traffic.BytesIn.Swap(0)
				s.RecordsOut += h.Traffic.RecordsOut.Swap(0)
				s.BytesOut += h.Traffic.BytesOut.Swap(0)
			}
		}
	}
	maps.DeleteFunc(tr.topics, func(_ metafsm.TopicID, s *topicTraffic) bool { return s.round != tr.round })
}
