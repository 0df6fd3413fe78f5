package partlog

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"chronik/protocol/batch"
	"chronik/wal/vfs"
)

// Goal: a view names the aborted transactions of its own records, whatever comes later, and
// a log that is opened or settled has those that its state names.
func TestViewsNameTheirAbortedTransactions(t *testing.T) {
	t.Parallel()
	s := mustOpen(t, testOptions(vfs.NewMem(1)))
	l := mustCreate(t, s, 1, 0)
	var rows []batch.AbortedTxn
	views := []*View{l.View()}
	for producer := range int64(6) {
		base := 2 * producer
		require.NoError(t, l.AppendStable(numbered(t, 1, base), base, 0, base))
		rows = append(rows, batch.AbortedTxn{ProducerID: producer, FirstOffset: base, LastOffset: base + 1, LastStable: base + 2})
		marker := batch.AppendMarker(nil, batch.Marker{ProducerID: producer})
		require.NoError(t, l.AppendAbort(marker, base+1, 0, base+2, rows[producer]))
		views = append(views, l.View())
	}
	for n, v := range views {
		require.Equal(t, rows[:n], append([]batch.AbortedTxn{}, v.AbortedIn(nil, 0, 100)...))
	}
	require.Equal(t, rows[1:3], views[6].AbortedIn(nil, 3, 5))
	l.AdvanceStart(4)
	require.Equal(t, rows[2:], l.View().AbortedIn(nil, 0, 100))
	require.Equal(t, rows, views[6].AbortedIn(nil, 0, 100))

	state := Durable{ID: 1, LogStart: 5, End: 12, StableEnd: 12, Epochs: []EpochStart{{}}, Aborted: rows}
	require.NoError(t, l.Settle(state))
	require.Equal(t, rows[2:], l.View().AbortedIn(nil, 0, 100))
	l.AdvanceStart(12)
	require.Empty(t, l.View().AbortedIn(nil, 0, 100))

	opened := mustOpen(t, testOptions(vfs.NewMem(2)), state)
	require.Equal(t, rows[2:], opened.Log(1).View().AbortedIn(nil, 0, 100))
}

// checkCommitted demands that a reader of committed records, whatever it reads at once, is told
// of a transaction if and only if it gets aborted records of it.
func (r *cleanRig) checkCommitted(maxBytes int) (abortedBatches int) {
	r.t.Helper()
	v := r.s.Log(1).View()
	var read Read
	defer read.Release()
	for next := v.LogStart(); next < v.LastStable(); next = read.Next {
		rows, err := v.ReadCommitted(&read, nil, next, maxBytes, true)
		require.NoError(r.t, err)
		if read.Next <= next {
			break // a batch reaches over the last stable offset
		}
		used := make(map[batch.AbortedTxn]bool)
		for raw := bytes.Join(read.Bufs, nil); len(raw) > 0; {
			b := batch.Batch(raw[:batch.Batch(raw).Size()])
			if raw = raw[len(b):]; b.IsControl() {
				continue
			}
			i := slices.IndexFunc(rows, func(row batch.AbortedTxn) bool {
				return b.IsTransactional() && row.ProducerID == b.ProducerID() && row.FirstOffset <= b.BaseOffset() && b.BaseOffset() < row.LastOffset
			})
			if r.aborted[b.BaseOffset()] != (i >= 0) {
				r.t.Fatalf("the batch at %d is aborted: %t, readers are told %+v", b.BaseOffset(), r.aborted[b.BaseOffset()], rows)
			}
			if i >= 0 {
				used[rows[i]] = true
				abortedBatches++
			}
		}
		if len(used) != len(rows) {
			r.t.Fatalf("readers from %d are told %+v, and get records of %v", next, rows, used)
		}
	}
	return abortedBatches
}

// forgetAll has the log forget all aborted transactions, as if a leader had compacted them away.
func (r *cleanRig) forgetAll() { r.s.Log(1).ForgetAborted(r.all.end) }

// Goal: a replica that still has records of transactions that were forgotten shows none of them as
// committed, however far it has compacted, also after a restart. Method: the log is never told of
// a row, only that all so far are forgotten.
func TestForgottenTransactionsStayAborted(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		r := newCleanRig(rt, vfs.NewMem(1))
		require.NoError(rt, r.begin())
		producer := rapid.Int64Range(5, 7)
		write := func(rt *rapid.T) {
			key := fmt.Sprint("k", rapid.IntRange(0, 9).Draw(rt, "key"))
			r.append(batch.None, producer.Draw(rt, "producer"), true, keyValue{key, make([]byte, 200)}, keyValue{"all", []byte{1}})
		}
		end := func(rt *rapid.T) { r.end(producer.Draw(rt, "producer"), rapid.Bool().Draw(rt, "commit")) }
		rt.Repeat(map[string]func(*rapid.T){
			"write": write,
			"end":   end,
			"whole": func(rt *rapid.T) { write(rt); write(rt); end(rt); end(rt) },
			"flush": func(rt *rapid.T) { require.NoError(rt, r.flush()) },
			"clean": func(rt *rapid.T) {
				_, err := r.clean(Cleaning{MaxKeys: rapid.SampledFrom([]int{0, 3}).Draw(rt, "keys")})
				require.NoError(rt, err)
			},
			"restart": func(rt *rapid.T) {
				r.s.Close()
				r.mem.Crash()
				require.NoError(rt, r.begin())
			},
			"": func(rt *rapid.T) {
				r.forgetAll()
				r.checkCommitted(rapid.SampledFrom([]int{1, 700, 1 << 20}).Draw(rt, "bytes"))
			},
		})
		r.s.Close()
	})
}

// Goal: what compaction has removed can be forgotten, and stays aborted when a replica that has
// not compacted it mends this one.
func TestMendingBringsForgottenTransactionsBackAsAborted(t *testing.T) {
	t.Parallel()
	r := newCleanRig(t, vfs.NewMem(1))
	require.NoError(t, r.begin())
	defer r.s.Close()
	l := r.s.Log(1)
	r.append(batch.None, 5, true, keyValue{"a", []byte("aborted")})
	r.end(5, false)
	row := batch.AbortedTxn{ProducerID: 5, LastOffset: 1, LastStable: 2}
	r.fillKeys(30, 2)
	state := r.all.durable(1)
	state.Aborted = []batch.AbortedTxn{row}
	require.NoError(t, l.Settle(state))
	require.NoError(t, r.flush())
	n, _ := l.View().Forgettable()
	require.Zero(t, n)
	_, err := r.clean(Cleaning{})
	require.NoError(t, err)
	n, below := l.View().Forgettable()
	require.Equal(t, 1, n)
	l.ForgetAborted(below)
	require.Empty(t, l.View().AbortedIn(nil, 0, r.all.end))
	require.Zero(t, r.checkCommitted(700))

	_, err = l.Rebuild(t.Context(), []Range{{0, 1}}, func(_ context.Context, from, to int64) (Chunk, error) {
		var raw []byte
		for _, b := range r.all.batches {
			if base := batch.Batch(b).BaseOffset(); base >= from && base < to {
				raw = append(raw, b...)
			}
		}
		return Chunk{Batches: raw, Next: to}, nil
	}, nil)
	require.NoError(t, err)
	require.Equal(t, 1, r.checkCommitted(700))
}
