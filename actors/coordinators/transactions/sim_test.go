package transactions

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/coordinators/host"
	"chronik/actors/coordinators/statelog"
	"chronik/actors/runtime"
	"chronik/actors/runtime/simtest"
	"chronik/cluster/txnfsm"
	"chronik/protocol/batch"
)

const simTopicPartitions = 4

type simTopics struct{}

func (simTopics) Topic(name string) ([16]byte, int32, bool) {
	return [16]byte{1}, simTopicPartitions, name == "t"
}

// simReplica is one replica of the partition, with what the log still has to tell it.
type simReplica struct {
	id      int
	ref     *runtime.Ref
	out     []any
	popping int
	pending int
	cut     bool // it hears nothing
}

// outcome is how a transaction ends, as its markers say.
type outcome struct {
	producer txnfsm.Producer
	commit   bool
}

// world is a replicated log that refuses, is late and changes its leader, partitions that
// write markers now and then, and producers of both generations.
type world struct {
	t        *testing.T
	seed     uint64
	sim      *runtime.Sim
	rng      *rand.Rand
	replicas []*simReplica
	entries  []*statelog.Applied
	end      int64
	epoch    int32
	leader   int
	numbers  uint64
	ids      int64
	healed   bool
	open     int
	ended    map[string]map[uint64]outcome // by id and ordinal
	told     map[string]map[txnfsm.Producer]bool
	counts   map[string]int
}

func (w *world) failf(format string, args ...any) {
	w.t.Fatalf("seed %d: %s", w.seed, fmt.Sprintf(format, args...))
}

func (w *world) delay(most time.Duration) time.Duration {
	return time.Duration(w.rng.Int64N(int64(most)))
}

func (w *world) chance(percent int) bool { return !w.healed && w.rng.IntN(100) < percent }

func (w *world) send(r *simReplica, msg any) {
	r.out = append(r.out, msg)
	if !r.cut {
		w.pop(r)
	}
}

func (w *world) pop(r *simReplica) {
	r.popping++
	w.sim.After(w.delay(5*time.Millisecond), "log", func() {
		r.popping--
		next := r.out[0]
		r.out = r.out[1:]
		r.ref.Send(next)
	})
}

func (w *world) reconnect(r *simReplica) {
	if r.cut {
		r.cut = false
		for range len(r.out) - r.popping {
			w.pop(r)
		}
	}
}

func (w *world) replica(ref *runtime.Ref) *simReplica {
	for _, r := range w.replicas {
		if r.ref == ref {
			return r
		}
	}
	w.failf("unknown replica")
	return nil
}

func (w *world) lead(r *simReplica) {
	w.numbers++
	w.send(r, &statelog.BecomeLeader{Epoch: w.epoch, Start: w.end, Leadership: w.numbers})
}

// Attach implements statelog.Port.
func (w *world) Attach(to *runtime.Ref, _ int32) {
	w.sim.Go("log", func() {
		r := w.replica(to)
		w.send(r, &statelog.Restart{})
		for _, a := range w.entries {
			w.send(r, a)
		}
		if w.leader == r.id {
			if r.pending > 0 { // what the instance before has appended must be behind the start
				w.epoch++
			}
			w.lead(r)
		}
	})
}

// Append implements statelog.Port. Where the outcome cannot be told the leadership ends.
func (w *world) Append(to *runtime.Ref, a statelog.Append) {
	r := w.replica(to)
	r.pending++
	b, err := batch.Validate(a.Batch, batch.Limits{})
	require.NoError(w.t, err)
	w.sim.After(w.delay(20*time.Millisecond), "log", func() {
		r.pending--
		switch {
		case a.Epoch != w.epoch || w.leader != r.id:
		case w.chance(6):
			w.counts["refused"]++
			w.send(r, &statelog.Appended{Token: a.Token, Code: 15})
		case w.chance(5):
			if w.counts["unknown"]++; w.rng.IntN(2) == 0 {
				w.apply(b)
			}
			w.elect()
		case w.rng.IntN(2) == 0: // the outcome overtakes the records
			w.send(r, &statelog.Appended{Token: a.Token, NextOffset: w.end + int64(b.NumRecords())})
			w.apply(b)
		default:
			w.apply(b)
			w.send(r, &statelog.Appended{Token: a.Token, NextOffset: w.end})
		}
	})
}

func (w *world) apply(b batch.Batch) {
	a := &statelog.Applied{BaseOffset: w.end, Batch: b}
	w.end += int64(b.NumRecords())
	w.entries = append(w.entries, a)
	for _, r := range w.replicas {
		w.send(r, a)
	}
}

// Confirm implements statelog.Port.
func (w *world) Confirm(to *runtime.Ref, _, epoch int32, token uint64) {
	r := w.replica(to)
	w.sim.After(w.delay(10*time.Millisecond), "log", func() {
		out := &statelog.Confirmed{Token: token, NextOffset: w.end}
		if epoch != w.epoch || w.leader != r.id {
			out.Code = kerr.NotCoordinator.Code
		}
		w.send(r, out)
	})
}

// elect moves the leadership; the old leader may hear of it much later.
func (w *world) elect() {
	old, epoch := w.replicas[w.leader], w.epoch
	w.epoch++
	w.leader = w.rng.IntN(len(w.replicas))
	next := w.replicas[w.leader]
	w.reconnect(next)
	w.lead(next)
	w.counts["elected"]++
	if old != next {
		old.cut = true
		w.sim.After(w.delay(400*time.Millisecond), "log", func() {
			w.send(old, &statelog.Resign{Epoch: epoch})
			w.reconnect(old)
		})
	}
}

// mark writes markers, some late, some twice, some never. No transaction may end in two ways.
func (w *world) mark(m txnfsm.Markers, marked func([]txnfsm.TopicPartition)) {
	ends := w.ended[m.ID]
	if ends == nil {
		ends = map[uint64]outcome{}
		w.ended[m.ID] = ends
	}
	now := outcome{producer: m.Producer, commit: m.Commit}
	if before, ok := ends[m.Ordinal]; ok && before != now {
		w.failf("%s: transaction %d ends as %+v and as %+v", m.ID, m.Ordinal, before, now)
	}
	ends[m.Ordinal] = now
	for _, tp := range m.Partitions {
		for range 1 + w.rng.IntN(2) {
			if w.chance(20) {
				w.counts["marker lost"]++
				continue
			}
			w.sim.After(w.delay(150*time.Millisecond), "marker", func() { marked([]txnfsm.TopicPartition{tp}) })
		}
	}
}

// producer is a client that goes from one transaction to the next.
type producer struct {
	w       *world
	id      string
	new     bool // its epochs rise with each transaction
	present txnfsm.Producer
	added   bool
}

func (p *producer) ask(req kmsg.Request, then func(kmsg.Response)) {
	w := p.w
	to := w.leader
	if w.chance(20) {
		to = w.rng.IntN(len(w.replicas))
	}
	w.open++
	answered := false
	w.replicas[to].ref.Send(requests.NewRequest(req, host.Client{}, func(resp kmsg.Response) {
		if answered {
			w.failf("%T is answered twice", req)
		}
		answered = true
		w.open--
		w.sim.Go(p.id, func() { then(resp) })
	}))
}

func (p *producer) later() { p.w.sim.After(p.w.delay(60*time.Millisecond), p.id, p.step) }

func (p *producer) step() {
	w := p.w
	switch {
	case p.present.ID < 0:
		if w.healed {
			return
		}
		req := kmsg.NewPtrInitProducerIDRequest()
		req.Version, req.TransactionalID, req.TransactionTimeoutMillis = 5, &p.id, int32(200+w.rng.IntN(2000))
		req.ProducerID, req.ProducerEpoch = -1, -1
		p.ask(req, func(resp kmsg.Response) {
			if r := resp.(*kmsg.InitProducerIDResponse); r.ErrorCode == 0 {
				p.present, p.added = txnfsm.Producer{ID: r.ProducerID, Epoch: r.ProducerEpoch}, false
			}
			p.later()
		})
	case !p.added:
		if w.healed {
			return
		}
		p.add()
	default:
		p.end()
	}
}

func (p *producer) add() {
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	partitions := []int32{int32(p.w.rng.IntN(simTopicPartitions))}
	if p.new {
		txn := kmsg.NewAddPartitionsToTxnRequestTransaction()
		txn.TransactionalID, txn.ProducerID, txn.ProducerEpoch = p.id, p.present.ID, p.present.Epoch
		txn.Topics = []kmsg.AddPartitionsToTxnRequestTransactionTopic{{Topic: "t", Partitions: partitions}}
		req.Version, req.Transactions = 5, append(req.Transactions, txn)
	} else {
		req.Version, req.TransactionalID, req.ProducerID, req.ProducerEpoch = 3, p.id, p.present.ID, p.present.Epoch
		req.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "t", Partitions: partitions}}
	}
	p.ask(req, func(resp kmsg.Response) {
		r := resp.(*kmsg.AddPartitionsToTxnResponse)
		code := r.ErrorCode
		for _, t := range r.Topics {
			code = t.Partitions[0].ErrorCode
		}
		for _, t := range r.Transactions {
			code = t.Topics[0].Partitions[0].ErrorCode
		}
		p.added = code == 0
		p.fencedBy(code)
		p.later()
	})
}

func (p *producer) fencedBy(code int16) {
	if code == 90 || code == 47 || code == 49 || code == 48 {
		p.w.counts["fenced"]++
		p.present = txnfsm.Producer{ID: -1, Epoch: -1}
	}
}

func (p *producer) end() {
	w, before := p.w, p.present
	req := kmsg.NewPtrEndTxnRequest()
	req.Version, req.TransactionalID, req.ProducerID, req.ProducerEpoch = 3, p.id, p.present.ID, p.present.Epoch
	if req.Commit = w.rng.IntN(3) > 0; p.new {
		req.Version = 5
	}
	p.ask(req, func(resp kmsg.Response) {
		r := resp.(*kmsg.EndTxnResponse)
		if p.fencedBy(r.ErrorCode); r.ErrorCode == 0 {
			w.counts[fmt.Sprintf("ended %v", req.Commit)]++
			p.added = false
			if p.new {
				if w.told[p.id] == nil {
					w.told[p.id] = map[txnfsm.Producer]bool{}
				}
				w.told[p.id][txnfsm.Producer{ID: before.ID, Epoch: before.Epoch + 1}] = req.Commit
				p.present = txnfsm.Producer{ID: r.ProducerID, Epoch: r.ProducerEpoch}
			}
		}
		p.later()
	})
}

func runSim(t *testing.T, seed uint64) *world {
	faults := runtime.SwarmFaults(seed)
	faults.KillPattern = "transactions/*"
	faults.Kill /= 40
	faults.DelayMax = min(faults.DelayMax, 50*time.Millisecond)
	sim := runtime.NewSim(seed, runtime.SimOptions{
		Policy: runtime.Policy(seed % 2), Faults: faults, Supervision: runtime.Supervision{BackoffMin: time.Millisecond},
	})
	w := &world{
		t: t, seed: seed, sim: sim, rng: sim.Rand(), counts: map[string]int{},
		ended: map[string]map[uint64]outcome{}, told: map[string]map[txnfsm.Producer]bool{},
	}
	for id := range 3 {
		r := &simReplica{id: id}
		w.replicas = append(w.replicas, r)
		props, err := Props(Options{
			Host: host.Options{Partitions: 1, Log: w}, Topics: simTopics{}, Mark: w.mark,
			ProducerID: func() (int64, bool) {
				w.ids++
				return w.ids, !w.chance(20)
			},
		})
		require.NoError(t, err)
		r.ref, err = sim.NewSystem(fmt.Sprintf("node%d", id)).Spawn(props)
		require.NoError(t, err)
	}
	for i := range 4 {
		p := &producer{w: w, id: fmt.Sprintf("p%d", i/2), new: i/2 == 0, present: txnfsm.Producer{ID: -1, Epoch: -1}}
		p.later()
	}
	for range 6 {
		sim.After(w.delay(8*time.Second), "election", func() {
			if !w.healed {
				w.elect()
			}
		})
	}
	sim.RunFor(8*time.Second, 200_000)
	sim.Quiesce()
	w.healed = true
	for range 60 {
		if w.atRest() {
			break
		}
		sim.RunFor(time.Second, 50_000)
	}
	if !w.atRest() {
		w.failf("not at rest: %d requests without an answer, %v", w.open, w.states())
	}
	w.check()
	return w
}

// state replays the log without the code under test.
func (w *world) state() *txnfsm.State {
	s := txnfsm.NewState()
	for _, a := range w.entries {
		offset := a.BaseOffset
		for r, err := range batch.Records(a.Batch) {
			require.NoError(w.t, err)
			require.NoError(w.t, s.Replay(offset, r.Key, r.Value))
			offset++
		}
	}
	return s
}

func (w *world) states() (all []string) {
	s := w.state()
	for _, id := range s.IDs() {
		all = append(all, id+" "+s.Transaction(id).State.String())
	}
	return all
}

// atRest tells if every request is answered and every transaction has ended.
func (w *world) atRest() bool {
	if w.open > 0 {
		return false
	}
	s := w.state()
	for _, id := range s.IDs() {
		if len(s.Transaction(id).Partitions) > 0 {
			return false
		}
	}
	return true
}

// check demands that a producer who was told an outcome got it.
func (w *world) check() {
	for id, told := range w.told {
		for _, end := range w.ended[id] {
			if commit, ok := told[end.producer]; ok && commit != end.commit {
				w.failf("%s: %+v was told commit=%v", id, end, commit)
			}
		}
	}
}

// Two producers share each id and fence each other, while the log refuses, answers late or
// never, and its leader changes. Every transaction ends, in one way, which is what its
// producer was told; every request is answered once.
func TestSimulation(t *testing.T) {
	simtest.Seeds(t, 150, 50, func(seed uint64) simtest.Run {
		w := runSim(t, seed)
		return simtest.Run{Sim: w.sim, Counts: w.counts}
	}, "refused", "unknown", "elected", "marker lost", "fenced", "ended true", "ended false", "killed")
}
