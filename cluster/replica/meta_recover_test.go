package replica

import (
	"bytes"
	"runtime"
	"testing"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"

	"chronik/cluster/metafsm"
	"chronik/cluster/raft"
	"chronik/cluster/raft/rafttest"
	"chronik/wal"
	"chronik/wal/vfs"
)

// metaHost is a metadata replica on a disk that breaks on purpose.
type metaHost struct {
	t      *testing.T
	mem    *vfs.Mem
	fault  *vfs.Fault
	log    *wal.LogStore
	meta   *Meta
	image  *metafsm.Image // last published
	failed error
}

func openMeta(t *testing.T, mem *vfs.Mem) (*metaHost, uint64) {
	t.Helper()
	h := &metaHost{t: t, mem: mem, fault: vfs.NewFault(mem.Boot())}
	var err error
	h.log, err = wal.Open(wal.Options{
		FS: mem.Boot(), Dir: "/data/wal", FileBytes: 16 << 10, FirstFileBytes: 16 << 10, ReserveBytes: 1, PrewriteBytesPerSecond: 1 << 40,
	})
	require.NoError(t, err)
	h.meta = NewMeta(MetaOptions{
		ShardID: 1, ReplicaID: 1, FS: h.fault, Dir: "/data/shards", Log: h.log,
		OnImage: func(i *metafsm.Image) { h.image = i }, OnResult: func(uint64, uint64, metafsm.Result) {},
		CheckpointDue: func(uint64) {}, Logger: zerolog.Nop(),
		Fatal: func(err error) {
			h.failed = err
			runtime.Goexit()
		},
	})
	index, err := h.meta.Open(nil)
	require.NoError(t, err)
	return h, index
}

func (h *metaHost) crash() {
	h.mem.Crash()
	_ = h.log.Close()
}

func (h *metaHost) apply(index, id uint64, cmd metafsm.Command) {
	raw, err := metafsm.Encode(cmd)
	require.NoError(h.t, err)
	h.meta.Apply([]raft.Entry{{Index: index, Cmd: EncodeProposal(7, id, raw)}})
}

func (h *metaHost) recover(snapshot []byte) error {
	done := make(chan struct{})
	var err error
	go func() {
		defer close(done)
		err = h.meta.RecoverFromSnapshot(bytes.NewReader(snapshot), nil)
	}()
	<-done
	if h.failed != nil {
		return h.failed
	}
	return err
}

// TestMetaRecoverCrashAtEveryOperation crashes at every operation of a
// recovery, opens and recovers again. State, sessions and the published image
// are the sender's, and durable.
func TestMetaRecoverCrashAtEveryOperation(t *testing.T) {
	leader, _ := openMeta(t, newMem(t, 1))
	leader.apply(1, 1, &metafsm.InitCluster{
		ClusterID: "c", MetaShard: 1, Members: []metafsm.Member{{Name: "n1", ReplicaID: 1}},
	})
	for i, name := range []string{"n1", "n2", "n3"} {
		leader.apply(uint64(3+2*i), uint64(2+i), &metafsm.RegisterBroker{
			Name: name, BootEpoch: 1, MaxLevel: metafsm.MaxLevel, Listeners: []metafsm.Listener{{Name: "P", Host: "h", Port: 1}},
		})
	}
	var snapshot bytes.Buffer
	require.NoError(t, leader.meta.PrepareSnapshot().Save(&snapshot, nil))
	want := leader.meta.Image().Digest()

	base := newMem(t, 2)
	h, _ := openMeta(t, base)
	require.NoError(t, rafttest.Install(h.log, 1, 1, 9, 7))
	require.NoError(t, h.log.Close())
	for k := 1; ; k += sampled(t, 5) {
		mem := base.Clone()
		h, index := openMeta(t, mem)
		require.Less(t, index, uint64(7))
		h.fault.CrashAt(k)
		err := h.recover(snapshot.Bytes())
		through := !h.fault.Crashed()
		if err == nil {
			require.Equal(t, want, h.image.Digest(), "crash at %d", k)
		}
		h.crash()
		h, index = openMeta(t, mem)
		if index < 7 {
			require.Error(t, err, "crash at %d: a recovery that has returned is durable", k)
			require.NoError(t, h.recover(snapshot.Bytes()))
		}
		require.Equal(t, want, h.image.Digest(), "crash at %d", k)
		require.EqualValues(t, 9, h.meta.CheckpointIndex(), "crash at %d", k)
		h.crash()
		h, index = openMeta(t, mem)
		require.EqualValues(t, 9, index, "crash at %d", k)
		require.Equal(t, want, h.image.Digest())

		// A proposal that the state holds already has no second effect.
		require.NoError(t, h.meta.Sync())
		h.apply(10, 4, &metafsm.RegisterBroker{Name: "n9", BootEpoch: 1, MaxLevel: metafsm.MaxLevel})
		require.Equal(t, want, h.image.Digest())
		h.crash()
		if through {
			require.Greater(t, k, 3)
			break
		}
	}
	h, _ = openMeta(t, base.Clone())
	for at := range snapshot.Len() {
		bad := bytes.Clone(snapshot.Bytes())
		bad[at]++
		if err := h.recover(bad); err == nil {
			t.Fatalf("byte %d changed and nobody noticed", at)
		}
		h.failed = nil
	}
	h.crash()
	leader.crash()
}
