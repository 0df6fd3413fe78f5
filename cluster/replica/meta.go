package replica

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/rs/zerolog"

	"chronik/cluster/metafsm"
	"chronik/cluster/raft"
	"chronik/wal/checkpoint"
	"chronik/wal/vfs"
)

// proposalHeader is the size of the header before a metadata command in the log:
//
//	0              8              16
//	+--------------+--------------+-----------------+
//	| origin u64   | id u64       | metafsm command |
//	+--------------+--------------+-----------------+
//
// Integers are little-endian. origin is a random id of the proposing process and id counts its
// proposals; together they route a result to the waiting caller. A duplicate proposal takes effect
// once, and only the first has a result.
const proposalHeader = 16

// EncodeProposal prefixes a metadata command with its proposal header.
func EncodeProposal(origin, id uint64, cmd []byte) []byte {
	b := make([]byte, proposalHeader, proposalHeader+len(cmd))
	binary.LittleEndian.PutUint64(b, origin)
	binary.LittleEndian.PutUint64(b[8:], id)
	return append(b, cmd...)
}

// DecodeProposal returns the origin, id and command of a metadata proposal.
func DecodeProposal(b []byte) (origin, id uint64, cmd metafsm.Command, err error) {
	if len(b) < proposalHeader {
		return 0, 0, nil, fmt.Errorf("metadata proposal of %d bytes: %w", len(b), metafsm.ErrMalformed)
	}
	cmd, err = metafsm.Decode(b[proposalHeader:], metafsm.MaxLevel)
	return binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[8:]), cmd, err
}

// MetaOptions configure a [Meta] replica.
type MetaOptions struct {
	ShardID, ReplicaID uint64
	FS                 vfs.FS
	Dir                string // as for [DataOptions]
	Log                Log
	Staged             func(shardID, replicaID uint64) bool // as for [DataOptions]
	// OnImage is called on the apply goroutine after the state changed.
	OnImage func(*metafsm.Image)
	// OnResult is called on the apply goroutine for each applied command, after OnImage has
	// received a state that includes it. A caller that waits for the result therefore sees its
	// effect.
	OnResult func(origin, id uint64, res metafsm.Result)
	// MaxLevel is the highest feature level that the state machine supports; 0 means this binary's.
	// Tests override it.
	MaxLevel uint32
	// CheckpointEntries is how many commands are applied before CheckpointDue
	// is called; 0 means 10,000.
	CheckpointEntries uint64
	CheckpointDue     func(shardID uint64)
	Fatal             func(error)
	Logger            zerolog.Logger
}

// Meta is the state machine of the metadata shard's replica.
type Meta struct {
	opts MetaOptions
	dir  string

	mu       sync.Mutex // excludes apply while state is captured
	machine  *metafsm.Machine
	sessions *sessions

	ckptMu  sync.Mutex // one checkpoint at a time; taken before mu
	ckpt    *checkpoint.Store
	due     uint64 // applied index when CheckpointDue was last called
	results []metaResult

	index     atomic.Uint64 // last applied
	ckptIndex atomic.Uint64
	opened    atomic.Bool
}

// metaResult is a result that waits for the image to be published.
type metaResult struct {
	origin, id uint64
	res        metafsm.Result
}

var _ raft.StateMachine = (*Meta)(nil)

// NewMeta creates a replica; Raft opens it.
func NewMeta(opts MetaOptions) *Meta {
	opts.CheckpointEntries = cmp.Or(opts.CheckpointEntries, 10_000)
	opts.MaxLevel = cmp.Or(opts.MaxLevel, metafsm.MaxLevel)
	return &Meta{
		opts:    opts,
		dir:     Dir(opts.Dir, opts.ShardID, opts.ReplicaID),
		machine: metafsm.NewUpTo(opts.MaxLevel), sessions: newSessions(),
	}
}

// sessionsRecord is the checkpoint key of the proposals' sessions.
const sessionsRecord = 1

// Image returns the present metadata; goroutine-safe, never nil.
func (m *Meta) Image() *metafsm.Image { return m.machine.Image() }

// Load opens the checkpoint and checks it, as [Data.Load] does.
func (m *Meta) Load() error {
	if m.ckpt != nil {
		return nil
	}
	if err := vfs.MkdirAllDurable(m.opts.FS, m.dir); err != nil {
		return fmt.Errorf("metadata: %w", err)
	}
	ckpt, image, err := checkpoint.Open(m.opts.FS, filepath.Join(m.dir, "checkpoint"))
	if err != nil {
		return fmt.Errorf("metadata: %w", err)
	}
	if image.Index > 0 {
		if err := m.machine.Restore(image.Records[shardRecord]); err != nil {
			return fmt.Errorf("metadata: checkpoint in %s at index %d: %w", m.dir, image.Index, err)
		}
		if m.sessions, err = decodeSessions(image.Records[sessionsRecord]); err != nil {
			return fmt.Errorf("metadata: checkpoint in %s at index %d: %w", m.dir, image.Index, err)
		}
	}
	if err := reaches(m.opts.Log, m.opts.Staged, m.opts.ShardID, m.opts.ReplicaID, m.dir, image.Index); err != nil {
		return fmt.Errorf("metadata: %w", err)
	}
	m.ckpt = ckpt
	m.index.Store(image.Index)
	return nil
}

// Open implements raft.StateMachine. See [Data.Open] for errors.
func (m *Meta) Open(stop <-chan struct{}) (uint64, error) {
	err := m.Load()
	if err == nil {
		m.ckptIndex.Store(m.index.Load())
		m.opts.Log.SetCheckpoint(m.opts.ShardID, m.opts.ReplicaID, m.index.Load())
		err = m.replay()
	}
	if err != nil {
		return 0, refuse(err, m.opts.Fatal, stop)
	}
	m.opened.Store(true)
	m.publish()
	return m.index.Load(), nil
}

// replay applies the log from the checkpoint to Raft's last snapshot record.
func (m *Meta) replay() error {
	rec := m.opts.Log.Snapshot(m.opts.ShardID, m.opts.ReplicaID)
	m.index.Store(settled(rec, m.index.Load()))
	low, high := m.index.Load()+1, rec.Index+1
	if low >= high || rec.Installed {
		return nil
	}
	err := m.opts.Log.ReadCommands(m.opts.ShardID, m.opts.ReplicaID, low, high, func(index uint64, cmd []byte) error {
		if cmd != nil {
			m.apply(index, cmd)
		}
		m.index.Store(index)
		return nil
	})
	if err != nil {
		return fmt.Errorf("metadata: replay: %w", err)
	}
	return nil
}

// Apply implements raft.StateMachine.
func (m *Meta) Apply(entries []raft.Entry) {
	m.mu.Lock()
	for i := range entries {
		m.apply(entries[i].Index, entries[i].Cmd)
		m.index.Store(entries[i].Index)
	}
	m.mu.Unlock()
	m.publish()
	if index := m.index.Load(); index >= max(m.due, m.ckptIndex.Load())+m.opts.CheckpointEntries {
		m.due = index
		m.opts.CheckpointDue(m.opts.ShardID)
	}
}

func (m *Meta) apply(index uint64, cmd []byte) {
	r, first := m.applyOnce(index, cmd)
	if !first {
		return
	}
	if r.res.Err != nil {
		Halt(m.opts.Fatal, fmt.Errorf("metadata: index %d: %w", index, r.res.Err))
	}
	m.results = append(m.results, r)
}

// applyOnce applies a proposal unless it is a duplicate, and reports whether it did.
func (m *Meta) applyOnce(index uint64, cmd []byte) (r metaResult, first bool) {
	if len(cmd) < proposalHeader {
		if len(cmd) > 0 {
			m.opts.Logger.Error().Uint64("index", index).Msg("ignoring metadata entry without a header")
		}
		return r, false
	}
	r.origin, r.id = binary.LittleEndian.Uint64(cmd), binary.LittleEndian.Uint64(cmd[8:])
	if !m.sessions.first(r.origin, r.id, index) {
		return r, false
	}
	r.res = m.machine.Apply(index, cmd[proposalHeader:])
	return r, true
}

func (m *Meta) publish() {
	m.opts.OnImage(m.machine.Image())
	for _, r := range m.results {
		m.opts.OnResult(r.origin, r.id, r.res)
	}
	clear(m.results)
	m.results = m.results[:0]
}

// Checkpoint makes the current state durable and returns its Raft index. It blocks on the disk
// while applies continue. See [Data.Checkpoint] for errors.
func (m *Meta) Checkpoint(context.Context) (uint64, error) {
	if !m.opened.Load() {
		return 0, nil
	}
	m.ckptMu.Lock()
	defer m.ckptMu.Unlock()
	// The image is immutable; its version is the index it was made at.
	m.mu.Lock()
	image := m.machine.Image()
	if image.Version() <= m.ckptIndex.Load() {
		m.mu.Unlock()
		return m.ckptIndex.Load(), nil
	}
	sessions := m.sessions.encode()
	m.mu.Unlock()
	return image.Version(), m.save(image.Version(), image, sessions)
}

// save makes a checkpoint durable. ckptMu is held.
func (m *Meta) save(index uint64, image *metafsm.Image, sessions []byte) error {
	records := []checkpoint.Record{
		{Key: shardRecord, Value: image.AppendSnapshot(nil)}, {Key: sessionsRecord, Value: sessions},
	}
	if err := m.ckpt.Save(index, true, slices.Values(records)); err != nil {
		return fmt.Errorf("metadata: %w", err)
	}
	m.ckptIndex.Store(index)
	m.opts.Log.SetCheckpoint(m.opts.ShardID, m.opts.ReplicaID, index)
	return nil
}

// Close implements raft.StateMachine.
func (m *Meta) Close() error { return nil }
