package statelog

import (
	"context"
	"errors"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/actors/runtime"
	"chronik/actors/shards/commit"
	"chronik/actors/shards/partition"
	"chronik/cluster/shardfsm"
	"chronik/protocol/batch"
	"chronik/wal/partlog"
	"chronik/wal/vfs"
)

// listener is a coordinator that notes what it is told.
type listener struct{ got []any }

// Receive implements runtime.Actor.
func (l *listener) Receive(_ *runtime.Context, msg any) { l.got = append(l.got, msg) }

func newBench(t *testing.T) (sim *runtime.Sim, log, to *runtime.Ref, got *listener) {
	t.Helper()
	sim = runtime.NewSim(1, runtime.SimOptions{Policy: runtime.FIFO})
	got = &listener{}
	var err error
	log, err = sim.System().Spawn(runtime.Props{Name: "grouplog", New: Producer(Options{Go: func(job func()) { job() }})})
	require.NoError(t, err)
	to, err = sim.System().Spawn(runtime.Props{Name: "coordinator/0", New: func() runtime.Actor { return got }})
	require.NoError(t, err)
	sim.Run(100)
	return sim, log, to, got
}

// Who asks for a partition that is not here, or asks when the actor is gone,
// is told so.
func TestEverythingAskedIsAnswered(t *testing.T) {
	sim, log, to, got := newBench(t)
	port := NewPort(log)
	port.Attach(to, 0)
	port.Append(to, Append{Partition: 0, Epoch: 1, Token: 7, Batch: nil})
	port.Confirm(to, 0, 1, 8)
	require.True(t, sim.RunUntil(1000, func() bool { return len(got.got) == 2 }))
	require.Equal(t, &Appended{Token: 7, Code: kerr.NotCoordinator.Code}, got.got[0])
	require.Equal(t, &Confirmed{Token: 8, Code: kerr.NotCoordinator.Code}, got.got[1])
	log.Stop()
	sim.Run(1000)
	port.Append(to, Append{Partition: 0, Epoch: 1, Token: 9})
	port.Confirm(to, 0, 1, 10)
	require.True(t, sim.RunUntil(1000, func() bool { return len(got.got) == 4 }))
	require.Equal(t, &Appended{Token: 9, Code: kerr.CoordinatorNotAvailable.Code}, got.got[2])
	require.Equal(t, &Confirmed{Token: 10, Code: kerr.CoordinatorNotAvailable.Code}, got.got[3])
}

// Goal (R17): a partition that is sealed for its move to another shard is not confirmed:
// the coordinator there may have newer offsets. But this is not the answer of a node that has
// no groups, for then nobody would list them. Method: it is sealed, and then not any more.
func TestSealedPartitionIsNotConfirmed(t *testing.T) {
	store, err := partlog.Open(partlog.Options{FS: vfs.NewMem(1), Dir: "/logs"}, nil)
	require.NoError(t, err)
	defer store.Close()
	part, err := store.Create(1, 7)
	require.NoError(t, err)
	f := &feed{leading: 3, handle: &partition.Handle{ID: 1, FindLog: store.Log}}
	part.SetSealed(true)
	_, code := f.confirmed(3, nil)
	require.Equal(t, kerr.CoordinatorNotAvailable.Code, code)
	part.SetSealed(false)
	next, code := f.confirmed(3, nil)
	require.Zero(t, code)
	require.EqualValues(t, 7, next)
	_, code = f.confirmed(2, nil)
	require.Equal(t, kerr.NotCoordinator.Code, code)
}

// Goal: a shard without a majority, which nobody confirms for as long as that lasts, keeps
// the groups of no other one waiting. Method: two shards, of which one never answers.
func TestShardsAreConfirmedApart(t *testing.T) {
	var jobs []func()
	asked := make(map[uint64]int)
	opts := Options{
		Go:        func(job func()) { jobs = append(jobs, job) },
		ReadIndex: func(_ context.Context, shard uint64) error { asked[shard]++; return errors.New("no majority") },
	}
	sim := runtime.NewSim(1, runtime.SimOptions{Policy: runtime.FIFO})
	log, err := sim.System().Spawn(runtime.Props{Name: "grouplog", New: func() runtime.Actor {
		l := Producer(opts)().(*Log)
		for i := range int32(2) {
			l.byIndex[i] = &feed{index: i, leading: 1, handle: &partition.Handle{Shard: uint64(10 + i), FindLog: new(partlog.Store).Log}}
		}
		return l
	}})
	require.NoError(t, err)
	got := &listener{}
	to, err := sim.System().Spawn(runtime.Props{Name: "coordinator/0", New: func() runtime.Actor { return got }})
	require.NoError(t, err)
	ask := func(index int32, token uint64) {
		NewPort(log).Confirm(to, index, 1, token)
		sim.Run(100)
	}
	ask(0, 1)
	ask(0, 2) // waits for the round of the first one
	ask(1, 3)
	ask(1, 4)
	require.Len(t, jobs, 2)
	for range 2 {
		jobs[len(jobs)-1]()
		sim.Run(100)
	}
	require.Equal(t, map[uint64]int{11: 2}, asked)
	require.Equal(t, []any{
		&Confirmed{Token: 3, Code: kerr.CoordinatorNotAvailable.Code},
		&Confirmed{Token: 4, Code: kerr.CoordinatorNotAvailable.Code},
	}, got.got)
}

// createWithRecord creates partition 1 with one record.
func createWithRecord(t *testing.T, store *partlog.Store) *partlog.Log {
	t.Helper()
	part, err := store.Create(1, 0)
	require.NoError(t, err)
	b := batch.NewBuilder(batch.Options{})
	require.NoError(t, b.Append(1, []byte("key"), []byte("value")))
	built, err := b.Build()
	require.NoError(t, err)
	require.NoError(t, part.Append(built, 0, 0))
	return part
}

// A log that cannot be read for a moment, say because the node has too many open files,
// is delivered later, though nothing is appended to it any more.
func TestFailedReadIsRepeated(t *testing.T) {
	fs := vfs.NewFault(vfs.NewMem(1))
	open := func(durable []partlog.Durable) *partlog.Store {
		store, err := partlog.Open(partlog.Options{FS: fs, Dir: "/logs"}, durable)
		require.NoError(t, err)
		return store
	}
	store := open(nil)
	createWithRecord(t, store)
	flush := store.BeginFlush()
	require.NoError(t, flush.Run(t.Context()))
	flush.Commit()
	require.NoError(t, store.Close())
	store = open([]partlog.Durable{{ID: 1, End: 1, StableEnd: 1, Epochs: []partlog.EpochStart{{}}}})
	defer store.Close()

	sim, log, to, got := newBench(t)
	fault := fs.Inject(vfs.Rule{Ops: vfs.OpOpen | vfs.OpRead, Err: syscall.EMFILE})
	log.Send(Host{Handle: &partition.Handle{ID: 1, Role: new(commit.RoleCell), FindLog: store.Log}})
	NewPort(log).Attach(to, 0)
	sim.Run(100)
	require.NotZero(t, fault.Fired())
	require.Equal(t, []any{&Restart{}}, got.got)
	fault.Remove()
	require.True(t, sim.RunUntil(1000, func() bool { return len(got.got) == 2 }))
	require.IsType(t, &Applied{}, got.got[1])
}

// Goal: a log that ends without a batch keeps no processor busy, and what comes later tells what is
// missing. Method: it is mended from a replica that is further on and has compacted the last one away.
func TestLogMayEndInWhatWasCompacted(t *testing.T) {
	opts := partlog.Options{FS: vfs.NewMem(1), Dir: "/logs", SpillBytes: 1}
	store, err := partlog.Open(opts, nil)
	require.NoError(t, err)
	part := createWithRecord(t, store)
	flush := store.BeginFlush()
	require.NoError(t, flush.Run(t.Context()))
	flush.Commit()
	nothing := func(_ context.Context, _, to int64) (partlog.Chunk, error) { return partlog.Chunk{Next: to}, nil }
	_, err = part.Rebuild(t.Context(), []partlog.Range{{To: 1}}, nothing, nil)
	require.NoError(t, err)
	require.NoError(t, store.Close())
	store, err = partlog.Open(opts, []partlog.Durable{{ID: 1, End: 1, StableEnd: 1, Epochs: []partlog.EpochStart{{}}}})
	require.NoError(t, err)
	defer store.Close()

	sim, log, to, got := newBench(t)
	log.Send(Host{Handle: &partition.Handle{ID: 1, Role: new(commit.RoleCell), FindLog: store.Log}})
	NewPort(log).Attach(to, 0)
	require.Less(t, sim.Run(100), 100, "it comes to rest")
	later := batch.Batch(batch.AppendFiller(nil, 1, 1, 0))
	require.NoError(t, store.Log(1).Append(later, 1, 0))
	log.Send(Changed{ID: 1})
	sim.Run(100)
	require.Equal(t, []any{&Restart{}, &Applied{BaseOffset: 1, Removed: 1, Batch: later}}, got.got)
}

// Goal: a group that was deleted while this replica was away does not come back with it.
// Method: the log is replaced by one from which compaction has removed the group, and the
// record that ended it.
func TestRestoredPartitionIsDeliveredAnew(t *testing.T) {
	store, err := partlog.Open(partlog.Options{FS: vfs.NewMem(1), Dir: "/logs"}, nil)
	require.NoError(t, err)
	defer store.Close()
	part := createWithRecord(t, store)

	sim, log, to, got := newBench(t)
	log.Send(Host{Handle: &partition.Handle{ID: 1, Role: new(commit.RoleCell), FindLog: store.Log}})
	NewPort(log).Attach(to, 0)
	sim.Run(100)
	require.Len(t, got.got, 2)
	_, err = store.Replace(1, 0)
	require.NoError(t, err)
	gone := batch.Batch(batch.AppendFiller(nil, 0, 4, 0))
	require.NoError(t, part.Append(gone, 0, 0))
	log.Send(Restored{ID: 1})
	sim.Run(100)
	require.Equal(t, []any{&Restart{}, &Applied{Batch: gone}}, got.got[2:])
}

func TestCodes(t *testing.T) {
	for _, tt := range []struct {
		res  commit.Result
		want int16
	}{
		{commit.Result{}, 0},
		{commit.Result{Code: shardfsm.CodeDuplicate}, 0},
		{commit.Result{Code: shardfsm.CodeClosed}, kerr.NotCoordinator.Code},
		{commit.Result{Code: shardfsm.CodeSealed}, kerr.NotCoordinator.Code},
		{commit.Result{Code: shardfsm.CodeImporting}, kerr.NotCoordinator.Code},
		{commit.Result{Code: shardfsm.CodeUnknownPartition}, kerr.NotCoordinator.Code},
		{commit.Result{Code: shardfsm.CodeOffsetOutOfRange}, kerr.UnknownServerError.Code},
		{commit.Result{Err: commit.ErrNotLeader}, kerr.NotCoordinator.Code},
		{commit.Result{Err: commit.ErrTooLarge}, kerr.MessageTooLarge.Code},
		{commit.Result{Err: commit.ErrUnknownOutcome}, kerr.CoordinatorNotAvailable.Code},
		{commit.Result{Err: commit.ErrTimedOut}, kerr.CoordinatorNotAvailable.Code},
		{commit.Result{Err: errors.New("other")}, kerr.CoordinatorNotAvailable.Code},
	} {
		require.Equal(t, tt.want, codeOf(&tt.res), "%+v", tt.res)
	}
}
