package shardfsm

import (
	"encoding/binary"
	"maps"
	"runtime"
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"

	"chronik/cluster/entry"
	"chronik/protocol/batch"
)

// hotEntry is an entry with one append for each of n partitions, by an
// idempotent producer, and a function that turns it into the next one in place.
func hotEntry(d *driver, n int, pid int64) (cmd []byte, advance func()) {
	items := make([]any, n)
	for i := range items {
		items[i] = entry.Append{Partition: uint64(i + 1), Batch: idem(pid, 0, 0, 1)}
	}
	cmd = d.build(d.next, items...)
	e, err := entry.Parse(cmd)
	require.NoError(d.t, err)
	var batches []batch.Batch
	for it := e.Items(); it.Next(); {
		batches = append(batches, it.Append().Batch)
	}
	const seqAt, seqInHeader = 53, 16
	return cmd, func() {
		for _, b := range batches {
			binary.BigEndian.PutUint32(b[seqAt:], uint32(b.BaseSequence()+1))
		}
		seq := binary.LittleEndian.Uint64(cmd[seqInHeader:])
		binary.LittleEndian.PutUint64(cmd[seqInHeader:], seq+1)
	}
}

func manyPartitions(t require.TestingT, n int) *driver {
	d := newDriver(t)
	d.fence(1, 0)
	items := make([]any, n)
	for i := range items {
		items[i] = entry.Open{Partition: uint64(i + 1)}
	}
	d.apply(items...)
	return d
}

// Applying appends allocates nothing in steady state: not for plain, not for
// idempotent producers, not for the result.
func TestApplyOfAppendsDoesNotAllocate(t *testing.T) {
	d := manyPartitions(t, 50)
	for name, pid := range map[string]int64{"plain": -1, "idempotent": 77} {
		cmd, advance := hotEntry(d, 50, pid)
		run := func() {
			d.index++
			d.m.Apply(d.index, cmd, &d.out)
			advance()
		}
		run()
		require.Zero(t, testing.AllocsPerRun(200, run), name)
		require.Equal(t, Applied, d.out.Outcome)
		require.Equal(t, CodeOK, d.out.Items[49].Code)
		d.next.Seq += 202
		d.m.TakeDirty(nil)
	}
}

// A partition without producers costs at most 250 bytes, its place in the
// machine's index included; a producer that has written once costs 48 and its place in the table.
func TestMemoryOfIdlePartitions(t *testing.T) {
	require.LessOrEqual(t, unsafe.Sizeof(partition{}), uintptr(80))
	require.LessOrEqual(t, unsafe.Sizeof(producer{}), uintptr(48))
	require.LessOrEqual(t, unsafe.Sizeof(producerMore{}), uintptr(112))

	const n = 10_000
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	m := New(1)
	for id := uint64(1); id <= n; id++ {
		m.insert(&partition{id: id, epochs: []EpochStart{{1, 0}}})
	}
	runtime.GC()
	runtime.ReadMemStats(&after)
	require.LessOrEqual(t, (after.HeapAlloc-before.HeapAlloc)/n, uint64(250))
	runtime.KeepAlive(m)
}

// The record of an idle partition is a few bytes.
func TestSizeOfIdleRecords(t *testing.T) {
	d := manyPartitions(t, 10_000)
	d.append(9_999, plain(1))
	record, _ := d.m.EncodePartition(nil, 9_999)
	require.LessOrEqual(t, len(record), 16)
}

func BenchmarkHotApply(b *testing.B) {
	for name, pid := range map[string]int64{"plain": -1, "idempotent": 77} {
		b.Run(name, func(b *testing.B) {
			d := manyPartitions(b, 100)
			cmd, advance := hotEntry(d, 100, pid)
			b.ReportAllocs()
			for b.Loop() {
				d.index++
				d.m.Apply(d.index, cmd, &d.out)
				advance()
			}
			if d.out.Outcome != Applied || d.out.Items[99].Code != CodeOK {
				b.Fatal(d.out.Outcome, d.out.Items[99].Code)
			}
		})
	}
}

// 10,000 partitions, each with an epoch and two producers.
func BenchmarkEncodeAndRestore(b *testing.B) {
	d := manyPartitions(b, 10_000)
	for pid := range int64(2) {
		cmd, _ := hotEntry(d, 10_000, pid)
		require.Equal(b, Applied, d.feed(cmd).Outcome)
		d.next.Seq++
	}
	b.Run("encode", func(b *testing.B) {
		var buf []byte
		b.ReportAllocs()
		for b.Loop() {
			buf = d.m.EncodeShard(buf[:0])
			for _, id := range d.m.IDs() {
				buf, _ = d.m.EncodePartition(buf, id)
			}
		}
		b.SetBytes(int64(len(buf)))
	})
	all := map[uint64][]byte{0: d.m.EncodeShard(nil)}
	for _, id := range d.m.IDs() {
		all[id], _ = d.m.EncodePartition(nil, id)
	}
	b.Run("restore", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			if err := New(1).Restore(all[0], maps.All(all)); err != nil {
				b.Fatal(err)
			}
		}
	})
}

// A million producers that live for a moment, as those of functions and scripts do, cost less
// than 90 MB until they are forgotten.
func TestMemoryOfShortLivedProducers(t *testing.T) {
	const n = 100_000
	heap := func() uint64 {
		var s runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&s)
		return s.HeapAlloc
	}
	d := led(t, 1)
	before := heap()
	for pid := range int64(n) {
		d.append(1, idem(pid, 0, 0, 1))
	}
	each := (heap() - before) / n
	t.Logf("%d bytes for each producer", each)
	require.LessOrEqual(t, each, uint64(90))
	runtime.KeepAlive(d)
}
