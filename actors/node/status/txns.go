package status

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"chronik/actors/coordinators/transactions"
	"chronik/actors/health/doctor"
	"chronik/cluster/topicconfig"
	"chronik/cluster/txnfsm"
	"chronik/protocol/adminapi"
)

// hangingInterval is the time between searches for hanging transactions.
const hangingInterval = 10 * time.Second

// txnWatch tracks the transactions that this node coordinates.
type txnWatch struct {
	ended map[txnfsm.End]prometheus.Counter

	mu        sync.Mutex              // guards standings
	standings map[int32]txnfsm.Status // by partition of __transaction_state, if any are open
}

// measureTxns registers the metrics of the transactions that this node coordinates.
func (x *Monitor) measureTxns() {
	ended := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "chronik_txn_ended_total",
		Help: "Transactions completed by this node's coordinators, by outcome: commit, abort, fence or timeout.",
	}, []string{"how"})
	x.Metrics.MustRegister(ended, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "chronik_txn_open", Help: "Open transactions that this node coordinates, sampled within the last 10 seconds.",
	}, func() float64 { return float64(x.txnLoad().Open) }), prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "chronik_txn_oldest_seconds", Help: "Age of the oldest open transaction that this node coordinates; 0 if there is none.",
	}, func() float64 { return x.txnLoad().OldestSeconds }))
	x.txns.ended = map[txnfsm.End]prometheus.Counter{
		txnfsm.EndCommit: ended.WithLabelValues("commit"), txnfsm.EndAbort: ended.WithLabelValues("abort"),
		txnfsm.EndFence: ended.WithLabelValues("fence"), txnfsm.EndTimeout: ended.WithLabelValues("timeout"),
	}
}

// TxnEnded counts a transaction.
func (x *Monitor) TxnEnded(how txnfsm.End) { x.txns.ended[how].Inc() }

// SetTxnStanding records a partition's open transactions. It is called on a coordinator's turn.
func (x *Monitor) SetTxnStanding(partition int32, s txnfsm.Status) {
	w := &x.txns
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.standings == nil {
		w.standings = make(map[int32]txnfsm.Status)
	}
	if s.Open == 0 {
		delete(w.standings, partition)
		return
	}
	w.standings[partition] = s
}

// standing sums the reports of the local coordinators.
func (w *txnWatch) standing() (sum txnfsm.Status) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range slices.Sorted(maps.Keys(w.standings)) {
		s := w.standings[p]
		sum.Open += s.Open
		sum.Stuck = append(sum.Stuck, s.Stuck...)
		if sum.SinceMs == 0 || s.SinceMs < sum.SinceMs {
			sum.SinceMs = s.SinceMs
		}
	}
	return sum
}

// txnLoad summarizes the open transactions that this node coordinates.
func (x *Monitor) txnLoad() adminapi.TxnLoad {
	s := x.txns.standing()
	l := adminapi.TxnLoad{Open: s.Open}
	if s.Open > 0 {
		l.OldestSeconds = max(x.Clock.Latest().Sub(time.UnixMilli(s.SinceMs)).Seconds(), 0)
	}
	return l
}

// txnFacts returns the transactions that do not complete: those blocked by a partition, and those
// in partitions led here that no coordinator can still know.
func (x *Monitor) txnFacts(now time.Time) (out []doctor.Transaction) {
	for _, s := range x.txns.standing().Stuck {
		t := doctor.Transaction{ID: s.ID, Commit: s.Commit, Since: time.UnixMilli(s.SinceMs)}
		for _, tp := range s.Partitions {
			if n := len(t.Partitions); n == 0 || t.Partitions[n-1].Topic != tp.Topic {
				t.Partitions = append(t.Partitions, adminapi.TopicPartitions{Topic: tp.Topic})
			}
			last := &t.Partitions[len(t.Partitions)-1]
			last.Partitions = append(last.Partitions, tp.Partition)
		}
		out = append(out, t)
	}
	if now.Sub(x.searched) >= hangingInterval {
		x.searched, x.hung = now, x.hanging()
	}
	return append(out, x.hung...)
}

// hanging returns the oldest transaction of each partition led here, if it has been open for
// longer than any coordinator allows.
func (x *Monitor) hanging() (out []doctor.Transaction) {
	image, longest := x.Image.Load(), transactions.ConfigOf(topicconfig.Dynamic{}).MaxTimeout // some may have begun before it was lowered
	for _, node := range image.Brokers() {
		longest = max(longest, transactions.ConfigOf(image.BrokerSettings(node.ID)).MaxTimeout)
	}
	before := x.Clock.Latest().Add(-longest)
	for t := range image.Topics() {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			h := x.Table.Get(p.ID)
			if h == nil || h.Log() == nil || !h.Role.Load().Local {
				continue
			}
			if v := h.Log().View(); v.LastStable() >= v.HighWatermark() {
				continue
			}
			on, ok := x.Shards.Hosted(h.Shard)
			if !ok {
				continue
			}
			if open, ok := on.Data.OldestTxn(p.ID); ok && time.UnixMilli(open.TxnStartMs).Before(before) {
				out = append(out, doctor.Transaction{
					Producer: open.ID, Offset: open.TxnFirstOffset, Since: time.UnixMilli(open.TxnStartMs),
					Partitions: []adminapi.TopicPartitions{{Topic: t.Name, Partitions: []int32{p.Index}}},
				})
			}
		}
	}
	slices.SortFunc(out, func(a, b doctor.Transaction) int { return cmp.Compare(a.Since.UnixNano(), b.Since.UnixNano()) })
	return out[:min(len(out), maxAffected)]
}
