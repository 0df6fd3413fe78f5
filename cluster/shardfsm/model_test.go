package shardfsm

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"chronik/cluster/entry"
	"chronik/protocol/batch"
)

// model runs a machine against the reference, entry by entry. A twin gets the
// same entries but is restored from its own encoding now and then: it must
// never differ (R11: apply + encode + restore == apply).
type model struct {
	*driver
	ref  *reference
	twin *Machine
	rt   *rapid.T
	logs map[uint64][]batch.Batch // of open and importing partitions
}

var modelPartitions = rapid.SampledFrom([]uint64{1, 2, 3})

// TestModelAgainstReference draws histories of everything a leader proposes,
// with lost entries and changes of leader, and compares each answer and the
// whole state with an implementation that only keeps logs and reads them.
func TestModelAgainstReference(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		d := newDriver(rt)
		x := &model{driver: d, ref: newReference(), twin: New(1), rt: rt, logs: map[uint64][]batch.Batch{}}
		x.feed(x.build(entry.Header{Term: 1}, entry.Fence{}), true)
		x.next = entry.Header{Term: 1, Seq: 1}
		x.do(entry.Open{Partition: 1}, entry.Open{Partition: 2, StartOffset: 50, EpochBase: 3})
		rt.Repeat(map[string]func(*rapid.T){
			"append":  func(rt *rapid.T) { x.rt = rt; x.do(x.several(x.drawAppend)...) },
			"retry":   func(rt *rapid.T) { x.rt = rt; x.retry() },
			"marker":  func(rt *rapid.T) { x.rt = rt; x.do(x.several(x.drawMarker)...) },
			"control": func(rt *rapid.T) { x.rt = rt; x.do(x.several(x.drawControl)...) },
			"move":    func(rt *rapid.T) { x.rt = rt; x.move() },
			"lose":    func(rt *rapid.T) { x.rt = rt; x.lose() },
			"fence":   func(rt *rapid.T) { x.rt = rt; x.newRun() },
			"level": func(rt *rapid.T) {
				if x.rt = rt; rapid.IntRange(0, 3).Draw(rt, "raise") == 0 {
					x.do(entry.SetLevel{Level: MaxLevel})
				}
			},
			"time":    func(rt *rapid.T) { x.now += rapid.Int64Range(-5, 20).Draw(rt, "ms") },
			"restore": func(rt *rapid.T) { x.twin = restored(rt, x.twin) },
			"":        func(rt *rapid.T) { x.rt = rt; x.compare() },
		})
	})
}

// feed applies an entry to both machines.
func (x *model) feed(cmd []byte, applies bool) {
	want := Refused
	if applies {
		want = Applied
	}
	require.Equal(x.rt, want, x.driver.feed(cmd).Outcome, "%v", x.out.Err)
	var out Result
	x.twin.Apply(x.index, cmd, &out)
	require.Equal(x.rt, x.out.Outcome, out.Outcome)
	require.Equal(x.rt, len(x.out.Items), len(out.Items))
	for i := range out.Items {
		require.Equal(x.rt, x.out.Items[i], out.Items[i])
	}
	if applies {
		x.ref.pos = x.m.Position()
		x.ref.ms = max(x.ref.ms, x.now)
	}
}

// do proposes one entry and compares each item's answer.
func (x *model) do(items ...any) {
	x.feed(x.propose(items...), true)
	for i, item := range items {
		x.expect(item, &x.out.Items[i])
	}
}

func (x *model) expect(item any, got *ItemResult) {
	code, base := CodeOK, int64(-1)
	switch item := item.(type) {
	case entry.Append:
		code, base = x.ref.append(item.Partition, item)
	case entry.Marker:
		code, base = x.ref.marker(item)
	case entry.Open:
		code = x.ref.open(item)
	case entry.Close:
		code = x.ref.close(item)
	case entry.Seal:
		code = x.ref.seal(item, true)
	case entry.Unseal:
		code = x.ref.seal(entry.Seal(item), false)
	case entry.Prepare:
		code = x.ref.prepare(item)
	case entry.Import:
		code, base = x.ref.imports(item)
	case entry.AdvanceLogStart:
		code = x.ref.advance(item)
	case entry.ForgetAborted:
		code, base = x.ref.forget(item)
	case entry.ExpireProducers:
		code = x.ref.expire(item)
	case entry.SetLevel:
		x.ref.level = item.Level
	}
	require.Equal(x.rt, code, got.Code, "%+v", item)
	require.Equal(x.rt, base, got.BaseOffset, "%+v", item)
	x.note(got)
	if p := x.ref.parts[got.Partition]; p != nil {
		require.Equal(x.rt, p.next(), got.NextOffset, "%+v", item)
		require.Equal(x.rt, p.logStart, got.LogStart, "%+v", item)
		require.Equal(x.rt, p.lastStable(), got.LastStable, "%+v", item)
		if _, imported := item.(entry.Import); !imported {
			require.Equal(x.rt, p.epochBase+int32(x.ref.pos.Term), got.LeaderEpoch, "%+v", item)
		}
	}
}

// note keeps what a log would hold.
func (x *model) note(got *ItemResult) {
	switch {
	case got.Changed && (got.Kind == entry.KindClose || got.Kind == entry.KindPrepare):
		delete(x.logs, got.Partition)
	case got.Batch != nil:
		b := batch.Batch(slices.Clone(got.Batch))
		b.SetBaseOffset(got.BaseOffset)
		b.SetLeaderEpoch(got.LeaderEpoch)
		x.logs[got.Partition] = append(x.logs[got.Partition], b)
	}
}

// move takes some steps of a move from one partition of the shard to another: the
// machine cannot tell it from one between shards.
func (x *model) move() {
	from, to := modelPartitions.Draw(x.rt, "from"), modelPartitions.Draw(x.rt, "to")
	source := x.ref.parts[from]
	if source == nil || source.importing || from == to {
		return
	}
	base := int32(20)
	if rapid.Bool().Draw(x.rt, "low base") {
		base = rapid.Int32Range(0, 8).Draw(x.rt, "base")
	}
	if p := x.ref.parts[to]; p != nil && !p.importing && rapid.Bool().Draw(x.rt, "make room") {
		x.do(entry.Close{Partition: to, EpochBase: p.epochBase})
	}
	start := source.logStart
	for _, b := range x.logs[from] { // where the batch of the log start begins
		if b.BaseOffset() <= start && b.NextOffset() > start {
			start = b.BaseOffset()
		}
	}
	x.do(entry.Prepare{Partition: to, StartOffset: start, EpochBase: base})
	x.do(entry.Seal{Partition: from, EpochBase: source.epochBase, For: to})
	state, sealed := x.m.EncodeMoved(nil, from, to)
	require.Equal(x.rt, source.sealed && source.sealedFor == to, sealed)
	if sealed {
		x.ref.states[string(state)] = source.clone()
	}
	for _, b := range x.logs[from] {
		if b.NextOffset() > start && rapid.IntRange(0, 19).Draw(x.rt, "lost") > 0 {
			x.do(entry.Import{Partition: to, Batch: b})
		}
	}
	if sealed {
		x.do(entry.Open{Partition: to, StartOffset: source.logStart, EpochBase: base, State: state})
	}
	if rapid.Bool().Draw(x.rt, "over") {
		x.do(entry.Unseal{Partition: from, EpochBase: source.epochBase, For: to})
	}
}

// compare checks the whole state.
func (x *model) compare() {
	require.Equal(x.rt, len(x.ref.parts), x.m.Len())
	for _, id := range x.m.IDs() {
		p, v := x.ref.parts[id], x.view(id)
		require.Equal(x.rt, p.next(), v.NextOffset())
		require.Equal(x.rt, p.sealed, v.Sealed())
		require.Equal(x.rt, p.epochs(), v.Epochs(), "epochs of %d", id)
		rows := slices.DeleteFunc(p.aborted(), func(row AbortedTxn) bool { return row.LastOffset < p.rowsFrom })
		require.True(x.rt, slices.Equal(rows, v.Aborted()), "want %v, got %v", rows, v.Aborted())
		require.Equal(x.rt, max(p.rowsFrom, p.logStart), max(v.Forgotten(), v.LogStart()))
		var pids []int64
		for info := range v.Producers() {
			pids = append(pids, info.ID)
			require.Equal(x.rt, p.openTxn(info.ID), info.TxnFirstOffset)
		}
		require.Equal(x.rt, p.pids(), pids)
	}
	sameState(x.rt, x.m, x.twin)
	sealed := 0
	for _, p := range x.ref.parts {
		if p.sealed {
			sealed++
		}
	}
	require.Len(x.rt, x.m.AppendSealed(nil), sealed)
}

func (x *model) several(draw func() any) []any {
	items := make([]any, rapid.IntRange(1, 3).Draw(x.rt, "items"))
	for i := range items {
		items[i] = draw()
	}
	return items
}

// drawAppend draws a batch that is mostly, not always, the producer's next.
func (x *model) drawAppend() any {
	s := spec{pid: rapid.Int64Range(-1, 3).Draw(x.rt, "pid"), n: rapid.IntRange(1, 3).Draw(x.rt, "records")}
	id := modelPartitions.Draw(x.rt, "partition")
	if s.pid < 0 {
		return entry.Append{Partition: id, Batch: s.build()}
	}
	s.txn = rapid.IntRange(0, 3).Draw(x.rt, "txn") > 0
	known, ok := ProducerInfo{}, false
	if v, open := x.m.Partition(id); open {
		known, ok = v.Producer(s.pid)
	}
	s.epoch, s.seq = known.Epoch, batch.AddSequence(max(known.LastSequence, -1), 1)
	if !ok || known.LastSequence < 0 {
		s.seq = 0
	}
	switch rapid.IntRange(0, 9).Draw(x.rt, "way") {
	case 0:
		s.epoch, s.seq = s.epoch+1, 0
	case 1:
		s.epoch = max(s.epoch-1, 0)
	case 2:
		s.seq = rapid.SampledFrom([]int32{0, 1, 5, 1<<31 - 2, 1<<31 - 1}).Draw(x.rt, "seq")
	}
	a := entry.Append{Partition: id, Batch: s.build()}
	if rapid.Bool().Draw(x.rt, "verified") {
		a.Flags, a.Guard = entry.FlagGuard, uint64(known.LastMarkerEnd)+rapid.Uint64Range(0, 1).Draw(x.rt, "guard")
	}
	return a
}

// retry sends a batch again that the reference has in its log.
func (x *model) retry() {
	id := modelPartitions.Draw(x.rt, "partition")
	p := x.ref.parts[id]
	if p == nil || len(p.log) == 0 {
		return
	}
	b := p.log[rapid.IntRange(max(0, len(p.log)-8), len(p.log)-1).Draw(x.rt, "batch")]
	if b.marker || b.pid < 0 {
		return
	}
	again := spec{pid: b.pid, epoch: b.pepoch, seq: b.seq, n: int(b.end - b.base), txn: b.txn}.build()
	x.do(entry.Append{Partition: id, Batch: again})
}

func (x *model) drawMarker() any {
	mk := entry.Marker{
		Partition: modelPartitions.Draw(x.rt, "partition"), ProducerID: rapid.Int64Range(0, 3).Draw(x.rt, "pid"),
		CoordinatorEpoch: rapid.Int32Range(0, 2).Draw(x.rt, "coordinator"), Commit: rapid.Bool().Draw(x.rt, "commit"),
	}
	if v, open := x.m.Partition(mk.Partition); open {
		known, _ := v.Producer(mk.ProducerID)
		mk.ProducerEpoch = known.Epoch + rapid.Int16Range(-1, 1).Draw(x.rt, "bump")
		mk.ProducerEpoch = max(mk.ProducerEpoch, 0)
		mk.Ordinal = known.LastOrdinal + rapid.Uint64Range(0, 2).Draw(x.rt, "ordinal")
	}
	return mk
}

func (x *model) drawControl() any {
	id := modelPartitions.Draw(x.rt, "partition")
	base := rapid.Int32Range(0, 12).Draw(x.rt, "base")
	if p := x.ref.parts[id]; p != nil && rapid.Bool().Draw(x.rt, "current base") {
		base = p.epochBase
	}
	switch rapid.IntRange(0, 11).Draw(x.rt, "kind") {
	case 10, 11:
		f := entry.ForgetAborted{Partition: id}
		if p := x.ref.parts[id]; p != nil {
			f.Below = max(p.next()-rapid.Int64Range(-1, 8).Draw(x.rt, "left"), 0)
		}
		return f
	case 0:
		return entry.Close{Partition: id, EpochBase: base}
	case 1:
		return entry.Seal{Partition: id, EpochBase: base}
	case 2, 3:
		return entry.Unseal{Partition: id, EpochBase: base}
	case 4, 5:
		return entry.ExpireProducers{Partition: id, BeforeMs: max(x.m.TimeMs()-rapid.Int64Range(-5, 30).Draw(x.rt, "age"), 0)}
	case 6, 7:
		a := entry.AdvanceLogStart{Partition: id}
		if p := x.ref.parts[id]; p != nil {
			a.Offset = max(p.next()-rapid.Int64Range(-1, 8).Draw(x.rt, "left"), 0)
		}
		return a
	default:
		return entry.Open{Partition: id, StartOffset: rapid.Int64Range(0, 100).Draw(x.rt, "start"), EpochBase: base}
	}
}

// lose drops a proposal: what follows in the run is refused until a fence.
func (x *model) lose() {
	x.propose(x.drawAppend())
	for range rapid.IntRange(1, 3).Draw(x.rt, "behind") {
		x.feed(x.propose(x.drawAppend(), x.drawControl()), false)
	}
	x.newRun()
}

func (x *model) newRun() {
	pos := x.m.Position()
	if rapid.Bool().Draw(x.rt, "new term") {
		pos = Position{Term: pos.Term + rapid.Uint64Range(1, 3).Draw(x.rt, "terms")}
	} else {
		pos.Run += rapid.Uint32Range(1, 2).Draw(x.rt, "runs")
	}
	x.feed(x.build(entry.Header{Term: pos.Term, Run: pos.Run}, entry.Fence{}), true)
	x.next = entry.Header{Term: pos.Term, Run: pos.Run, Seq: 1}
}

// R5: two machines with the same entries agree at every step, and from the
// first entry on that differs their digests do.
func TestR5DigestTellsReplicasApart(t *testing.T) {
	feed := func(last batch.Batch) *Machine {
		d := led(t, 1)
		d.append(1, idem(7, 0, 0, 1))
		d.append(1, last)
		d.append(1, idem(7, 0, 1, 1))
		return d.m
	}
	same := spec{pid: -1, ts: 1}.build()
	require.Equal(t, feed(same).Digest(), feed(same).Digest())
	require.NotEqual(t, feed(same).Digest(), feed(spec{pid: -1, ts: 2}.build()).Digest(), "records differ, offsets do not")

	a, b := feed(same), feed(same)
	b.parts[1].next++
	require.NotEqual(t, a.StateDigest(), b.StateDigest())
}
