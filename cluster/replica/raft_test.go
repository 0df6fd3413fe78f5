package replica

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"

	"chronik/cluster/raft"
	"chronik/internal/tier"
	"chronik/wal/vfs"
)

// patience is how long a test waits for what must come.
const patience = tier.Timeout

// journal is the replica's state machine and notes what Raft delivers to it.
type journal struct {
	*Data
	opened     uint64 // index that Open returned
	checkpoint uint64 // index of the checkpoint that it found

	mu      sync.Mutex
	grown   sync.Cond
	entries []raft.Entry
}

// Open implements raft.StateMachine. What lies behind the index that it returns
// is delivered again, or was never in the log.
func (j *journal) Open(stop <-chan struct{}) (uint64, error) {
	index, err := j.Data.Open(stop)
	j.mu.Lock()
	defer j.mu.Unlock()
	j.opened, j.checkpoint = index, j.CheckpointIndex()
	for n := len(j.entries); n > 0 && j.entries[n-1].Index > index; n-- {
		j.entries = j.entries[:n-1]
	}
	return index, err
}

// Apply implements raft.StateMachine.
func (j *journal) Apply(entries []raft.Entry) {
	j.Data.Apply(entries)
	j.mu.Lock()
	defer j.mu.Unlock()
	j.entries = append(j.entries, entries...)
	j.grown.Broadcast()
}

// waitFor waits until n entries are applied.
func (j *journal) waitFor(n int) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for len(j.entries) < n {
		j.grown.Wait()
	}
}

func (j *journal) known() []raft.Entry {
	j.mu.Lock()
	defer j.mu.Unlock()
	return append([]raft.Entry(nil), j.entries...)
}

// raftHost is a node's storage with one replica under a real Raft host.
type raftHost struct {
	*host
	raft    *raft.Host
	journal *journal
	prop    *raft.Proposer
}

// openRaft starts the node on what is on the disk, with the entries that were
// applied there before, and waits until the replica leads and is up to date.
func openRaft(t *testing.T, rng *rand.Rand, mem *vfs.Mem, before []raft.Entry) *raftHost {
	t.Helper()
	h := &raftHost{host: makeHost(t, rng, mem)}
	h.journal = &journal{Data: h.data, entries: before}
	h.journal.grown.L = &h.journal.mu
	leads := make(chan struct{})
	var once sync.Once
	var err error
	h.raft, err = raft.Open(raft.Options{
		Dir: "/data/raft", FS: mem.Boot(), NodeName: "node-1", DeploymentID: 9, Log: h.log, Logger: zerolog.Nop(),
		OnLeader: func(l raft.LeaderInfo) {
			if l.IsLocal() {
				once.Do(func() { close(leads) })
			}
		},
	})
	require.NoError(t, err)
	require.NoError(t, h.raft.StartShard(raft.ShardConfig{
		ShardID: 3, ReplicaID: 1, Members: map[uint64]string{1: "node-1"},
	}, func() raft.StateMachine { return h.journal }))
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	select {
	case <-leads:
	case <-ctx.Done():
		t.Fatal("the replica does not lead")
	}
	require.Eventually(t, func() bool { return h.raft.ReadIndex(ctx, 3) == nil }, patience, time.Millisecond)
	h.prop = h.raft.NewProposer(3, func(uint64) {})
	return h
}

// propose proposes commands and waits until they are applied, except if the
// host is about to crash.
func (h *raftHost) propose(entries []raft.Entry, wait bool) {
	h.t.Helper()
	n := len(h.journal.known())
	for i := range entries {
		cmd := append(raft.NewCommand(len(entries[i].Cmd)), entries[i].Cmd...)
		require.Eventually(h.t, func() bool { return h.prop.Propose(uint64(i), cmd) == nil }, patience, time.Millisecond)
	}
	if wait {
		h.journal.waitFor(n + len(entries))
	}
}

func (h *raftHost) close() {
	h.t.Helper()
	h.prop.Close()
	require.NoError(h.t, h.raft.Close())
}

// check compares the replica at rest with one that just applied the entries.
func (h *raftHost) check(seed uint64, torn bool) {
	h.t.Helper()
	entries := h.journal.known()
	h.data.mu.Lock()
	defer h.data.mu.Unlock()
	sameAsReplay(h.t, h.host, entries, seed, torn)
}

// TestR11RestartUnderRaft restarts a replica under a real Raft host and log, also
// after crashes at any time, with a checkpoint that is older than Raft's last
// snapshot record: Open has to apply the log up to there by itself. Nothing that
// was applied is missing, and state and logs are those of a replica that never
// crashed.
func TestR11RestartUnderRaft(t *testing.T) {
	older := 0
	for seed := range uint64(6) {
		older += raftRun(t, seed, seed%2 == 1)
	}
	require.Positive(t, older, "no restart found a snapshot record above the checkpoint")
}

func raftRun(t *testing.T, seed uint64, torn bool) (older int) {
	rng := rand.New(rand.NewPCG(seed, 11))
	commands := script(rng, 120)
	mem := newMem(t, seed)
	h := openRaft(t, rng, mem, nil)
	for crashes := 0; ; {
		n := len(h.journal.known())
		if n == len(commands) && crashes >= 4 {
			break
		}
		switch dice := rng.IntN(10); {
		case dice < 5 && n < len(commands):
			h.propose(commands[n:min(n+1+rng.IntN(8), len(commands))], true)
		case dice < 8:
			index, err := h.data.Checkpoint(t.Context())
			require.NoError(t, err)
			if rng.IntN(2) == 0 && n < len(commands) {
				h.propose(commands[n:n+1], true) // the snapshot record will be above the checkpoint
			}
			if index > 0 {
				require.NoError(t, h.raft.Compact(t.Context(), 3, index, true))
			}
		default:
			crashes++
			if n < len(commands) {
				h.propose(commands[n:min(n+4, len(commands))], false)
			}
			known := h.journal.known()
			copied := mem.Clone()
			h.close()
			after := h.journal.known()
			if rng.IntN(4) > 0 {
				mem = copied
				mem.Reseed(rng.Uint64())
				crash(mem, torn)
			}
			h = openRaft(t, rng, mem, after)
			got := h.journal.known()
			require.GreaterOrEqual(t, len(got), len(known), "seed %d: applied entries are missing", seed)
			require.Equal(t, known, got[:len(known)], "seed %d", seed)
			if h.journal.opened > h.journal.checkpoint {
				older++
			}
			h.check(seed, torn)
		}
	}
	h.check(seed, torn)
	h.close()
	return older
}

func crash(mem *vfs.Mem, torn bool) {
	if torn {
		mem.CrashTorn()
	} else {
		mem.Crash()
	}
}
