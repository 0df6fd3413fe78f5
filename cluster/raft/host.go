package raft

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"
	sm "github.com/lni/dragonboat/v4/statemachine"

	"chronik/wal"
	"chronik/wal/vfs"
)

// Host runs this node's Raft replicas. All methods are goroutine-safe.
type Host struct {
	opts      Options
	transport *transport
	nh        *dragonboat.NodeHost
	pace      catchUpPace
	started   time.Time
	peers     peers
	streams   *streams
	metrics   *metrics
	saves     saves
	noRecord  atomic.Pointer[error] // see Compact
	unsaved   atomic.Pointer[error] // see deferDiskFull
	proposers sync.Map              // client id to *Proposer
	ctx       context.Context       //nolint:containedctx // cancels the host's goroutines
	cancel    context.CancelFunc
	running   sync.WaitGroup // the goroutines that call nh; added to under mu, unless closed

	mu     sync.RWMutex // guards the rest
	shards map[uint64]*shard
	open   map[Stored]chan struct{} // replicas with an open state machine; the channel is closed with it
	lost   map[string]struct{}      // peers whose leaders are being replaced
	closed bool
}

// Open starts Raft on a data directory. No shard runs yet.
func Open(opts Options) (*Host, error) {
	opts.EnsureDefaults()
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	installLogger(opts.Logger)
	if err := removeUnused(&opts); err != nil {
		return nil, err
	}
	if err := vfs.MkdirAllDurable(opts.FS, opts.Dir); err != nil {
		return nil, err
	}
	if err := adoptHostname(opts.FS, opts.Dir); err != nil {
		return nil, fmt.Errorf("raft directory %s: %w", opts.Dir, err)
	}
	h := &Host{
		opts: opts, started: time.Now(),
		shards: make(map[uint64]*shard), open: make(map[Stored]chan struct{}), lost: make(map[string]struct{}),
	}
	h.ctx, h.cancel = context.WithCancel(context.Background())
	h.metrics = newMetrics(opts.Registerer)
	h.streams = newStreams(h.ctx, &opts, h.metrics)
	h.transport = &transport{
		wire: opts.Wire, deployment: opts.DeploymentID, forwarded: opts.ForwardProposals, outgoing: h.outgoing,
		streams: h.streams, logger: opts.Logger, filled: h.filled, stopped: opts.Log.StopWaiting,
	}
	h.watchSaves()
	nh, err := dragonboat.NewNodeHost(h.config())
	if nh == nil && err == nil { // Dragonboat recovered from a panic of its own
		err = errors.New("cannot be opened; see the preceding log messages for the cause")
	}
	if err != nil {
		h.cancel()
		return nil, fmt.Errorf("raft directory %s: %w", opts.Dir, err)
	}
	h.nh = nh
	return h, nil
}

func (h *Host) config() config.NodeHostConfig {
	return config.NodeHostConfig{
		DeploymentID:        h.opts.DeploymentID,
		NodeHostDir:         h.opts.Dir,
		RTTMillisecond:      uint64(h.opts.Tick / time.Millisecond),
		RaftAddress:         h.opts.NodeName,
		RaftEventListener:   (*listener)(h),
		MaxSendQueueSize:    8 * h.opts.InFlightBytes,
		MaxReceiveQueueSize: 8 * h.opts.InFlightBytes,
		Expert: config.ExpertConfig{
			LogDBFactory:     (&pacedLog{LogStore: h.opts.Log, host: h}).Factory(),
			TransportFactory: h.transport,
			FS:               dragonFS{h.opts.FS, h},
			LogDB:            config.LogDBConfig{Shards: logShards},
			Engine: config.EngineConfig{
				ExecShards:     execShards,
				CommitShards:   1,
				ApplyShards:    execShards,
				SnapshotShards: 8,
				CloseShards:    4,
			},
		},
	}
}

// ShardConfig names one replica to start.
type ShardConfig struct {
	ShardID   uint64
	ReplicaID uint64
	// Members maps the initial replica IDs to node names. An initial member needs the complete list
	// at its first start, however late that is; the names of nodes that have since left do not
	// matter. Later starts ignore it.
	Members map[uint64]string
	// Join is set if the replica was added to an existing shard. It must be the same at every
	// start.
	Join bool
	// NonVoting is set if the replica was added as a non-voter. It must stay set at every start,
	// even after the replica was promoted.
	NonVoting bool
	// Campaign asks for an election at the first start of an initial member
	// instead of waiting for a timeout. One member of a new shard sets it.
	Campaign bool
}

// StartShard starts the local replica of a shard. It can be retried if the disk is full. newSM is
// called once, before StartShard returns or soon after. The replica of a shard that was created
// with one voter campaigns immediately: if it is still the only voter, it would otherwise wait for
// a leader that cannot exist.
func (h *Host) StartShard(cfg ShardConfig, newSM func() StateMachine) error {
	known := h.nh.HasNodeInfo(cfg.ShardID, cfg.ReplicaID)
	if err := cfg.validate(h.opts.NodeName, known); err != nil {
		return err
	}
	if err := vfs.MkdirAllDurable(h.opts.FS, h.snapshotDir(cfg.ShardID, cfg.ReplicaID)); err != nil {
		return err
	}
	s := newShard(cfg.ReplicaID)
	s.nonVoting, s.found = cfg.NonVoting, h.opts.Log.LastIndex(cfg.ShardID, cfg.ReplicaID)
	for id, node := range cfg.Members {
		if id != cfg.ReplicaID {
			s.learn(id, node)
		}
	}
	if err := h.admit(cfg.ShardID, s); err != nil {
		return err
	}
	factory := func(shardID, _ uint64) sm.IOnDiskStateMachine {
		machine := &onDisk{
			inner: newSM(), shardID: shardID, streams: h.streams,
			closing: func() { h.machineCloses(shardID, s) }, closed: h.machineOpens(shardID, s.replicaID),
		}
		s.machine.Store(machine)
		return machine
	}
	err := h.nh.StartOnDiskReplica(cfg.initial(known), cfg.Join, factory, config.Config{
		ReplicaID:               cfg.ReplicaID,
		ShardID:                 cfg.ShardID,
		IsNonVoting:             cfg.NonVoting,
		CheckQuorum:             true,
		PreVote:                 true,
		ElectionRTT:             h.opts.ElectionTicks,
		HeartbeatRTT:            h.opts.HeartbeatTicks,
		SnapshotEntries:         0,
		CompactionOverhead:      ^uint64(0),
		DisableAutoCompactions:  false,
		OrderedConfigChange:     true,
		MaxInMemLogSize:         0, // none: see flow.go
		EntryCompressionType:    config.NoCompression,
		SnapshotCompressionType: config.NoCompression,
	})
	if err != nil {
		h.mu.Lock()
		delete(h.shards, cfg.ShardID)
		h.mu.Unlock()
		return fmt.Errorf("start shard %d replica %d: %w", cfg.ShardID, cfg.ReplicaID, err)
	}
	if !cfg.Join && (len(cfg.Members) == 1 || cfg.Campaign && !known) {
		go h.campaign(cfg.ShardID, s)
	}
	return nil
}

// snapshotDir returns the directory that Dragonboat creates for a replica if it is missing.
// Dragonboat terminates the process if the disk is too full for that.
func (h *Host) snapshotDir(shardID, replicaID uint64) string {
	const parts = 512
	host, _ := os.Hostname() // Dragonboat resolved it at startup
	return filepath.Join(h.opts.Dir, host, fmt.Sprintf("%020d", h.opts.DeploymentID),
		fmt.Sprintf("snapshot-part-%d", shardID%parts), fmt.Sprintf("snapshot-%d-%d", shardID, replicaID))
}

// Staged reports whether a snapshot that a replica has received is complete on disk. Once the state
// machine has recovered from it, Dragonboat truncates the file before the preamble, and panics at a
// start with older state. An unreadable file is left for StartShard to report.
func (h *Host) Staged(shardID, replicaID uint64) bool {
	rec := h.opts.Log.Snapshot(shardID, replicaID)
	if !rec.Installed {
		return false
	}
	name := chunkFile(rec.Index)
	f, err := h.opts.FS.Open(filepath.Join(h.snapshotDir(shardID, replicaID), strings.TrimSuffix(name, filepath.Ext(name)), name))
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}
	defer f.Close()
	var magic [len(preambleMagic)]byte
	_, err = f.ReadAt(magic[:], int64(snapshotHeaderBytes+len(emptySessions)))
	return string(magic[:]) == preambleMagic || err != nil && !errors.Is(err, io.EOF)
}

// admit registers a replica that is about to start.
func (h *Host) admit(shardID uint64, s *shard) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return ErrClosed
	}
	if h.shards[shardID] != nil {
		return fmt.Errorf("start shard %d replica %d: %w", shardID, s.replicaID, ErrRunning)
	}
	h.shards[shardID] = s
	return nil
}

// machineOpens records that a replica has a state machine, which uses its files until closed is
// called.
func (h *Host) machineOpens(shardID, replicaID uint64) (closed func()) {
	id, done := Stored{ShardID: shardID, ReplicaID: replicaID}, make(chan struct{})
	h.mu.Lock()
	defer h.mu.Unlock()
	h.open[id] = done
	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		delete(h.open, id)
		close(done)
	}
}

// awaitClosed waits until a replica's state machine is closed.
func (h *Host) awaitClosed(ctx context.Context, id Stored) error {
	h.mu.RLock()
	done := h.open[id]
	h.mu.RUnlock()
	if done == nil {
		return nil
	}
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%w: the state machine is still being closed: %w", ErrNotReady, ctx.Err())
	case <-h.ctx.Done():
		return ErrClosed
	}
}

// machineCloses calls OnRemoved if the replica closes without having been stopped, which means that
// it has applied its own removal.
func (h *Host) machineCloses(shardID uint64, s *shard) {
	h.mu.RLock()
	removed := !h.closed && h.shards[shardID] == s
	h.mu.RUnlock()
	if removed {
		h.opts.OnRemoved(shardID, s.replicaID)
	}
}

// shard returns the local replica of a shard, nil if none runs.
func (h *Host) shard(shardID uint64) *shard {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.shards[shardID]
}

// outgoing reports whether a message of a local replica should be sent. A replica that has lost
// acknowledged entries sends nothing.
func (h *Host) outgoing(m *pb.Message) bool {
	s := h.shard(m.ShardID)
	if s == nil {
		return true
	}
	switch m.Type {
	case pb.Replicate:
		s.committed.note(m.Commit)
		if s.isFull(m.To) {
			return false
		}
	case pb.HeartbeatResp:
		h.reportFull(s, m)
	case pb.RequestPreVote, pb.RequestVote:
		if b := s.ballot.Load(); b != nil {
			b.note(*m)
		}
	default:
	}
	return !s.damaged.Load()
}

// filled records that a replica was sent a snapshot.
func (h *Host) filled(shardID, replicaID uint64) {
	if s := h.shard(shardID); s != nil {
		s.noteFilled(replicaID, h.opts.Log.LastIndex(shardID, s.replicaID))
	}
}

// listener receives Dragonboat's leader changes on one goroutine.
type listener Host

func (l *listener) LeaderUpdated(info raftio.LeaderInfo) {
	h := (*Host)(l)
	out := LeaderInfo{ShardID: info.ShardID, ReplicaID: info.ReplicaID, Term: info.Term, LeaderID: info.LeaderID}
	if s := h.shard(info.ShardID); s != nil && s.replicaID == info.ReplicaID {
		s.observe(out)
	}
	if out.LeaderID != 0 {
		h.metrics.leaders.Inc()
	}
	h.opts.OnLeader(out)
}

// Leader returns a shard's leader as the local replica currently sees it. A deposed leader can
// consider itself leader for up to two election timeouts.
func (h *Host) Leader(shardID, replicaID uint64) LeaderInfo {
	info := LeaderInfo{ShardID: shardID, ReplicaID: replicaID}
	leader, term, valid, err := h.nh.GetLeaderID(shardID)
	if err != nil {
		return info // not started yet: no leader is known
	}
	info.Term = term
	if valid {
		info.LeaderID = leader
	}
	return info
}

// ReadIndex returns once the local replica has applied everything that was
// committed when it was called, confirmed by a quorum (Raft thesis 6.4). It
// blocks the caller; use it from a goroutine that may wait.
func (h *Host) ReadIndex(ctx context.Context, shardID uint64) error {
	deadline, ok := ctx.Deadline()
	if !ok {
		return errors.New("raft: read index needs a deadline")
	}
	for patience := readIndexRetryAfter; ; patience *= 2 {
		answered, err := h.tryReadIndex(ctx, shardID, deadline, patience)
		if answered {
			return err
		}
	}
}

// readIndexRetryAfter is the timeout of the first read index attempt. Dragonboat does not report a
// request that was lost in transit or to a leader change.
const readIndexRetryAfter = 250 * time.Millisecond

// tryReadIndex makes one attempt. It returns false if there was no response in time.
func (h *Host) tryReadIndex(ctx context.Context, shardID uint64, deadline time.Time, patience time.Duration) (bool, error) {
	rs, err := h.nh.ReadIndex(shardID, time.Until(deadline))
	if err != nil {
		return true, mapError(err)
	}
	defer rs.Release()
	timer := time.NewTimer(patience)
	defer timer.Stop()
	select {
	case r := <-rs.AppliedC():
		if r.Completed() {
			return true, nil
		}
		return true, ErrNotReady
	case <-timer.C:
		return false, nil
	case <-ctx.Done():
		return true, ctx.Err()
	}
}

// Closing on a full disk.
//
// A worker that saves updates may be waiting for disk space. Dragonboat waits for its workers when
// it closes, and terminates the process if a save fails. The log therefore keeps the workers
// waiting until all replicas are stopped and the transport is closed. It then fails their saves,
// and deferDiskFull reports success to them. That is safe because the workers only exit afterwards
// and no message can reach another node.

// deferDiskFull suppresses a disk-full error and records it for Close to return.
func (h *Host) deferDiskFull(err error) error {
	if _, roomless := errors.AsType[*wal.DiskFullError](err); !roomless {
		return err
	}
	h.unsaved.Store(&err)
	return nil
}

// Close stops every replica and closes the log store. Pending proposals have an unknown outcome. It
// may be called once. A [*wal.DiskFullError] means that the last updates could not be written; they
// were never reported as durable.
func (h *Host) Close() error {
	h.mu.Lock()
	if h.closed {
		h.mu.Unlock()
		return ErrClosed
	}
	h.closed = true
	h.mu.Unlock()
	h.cancel()
	h.transport.shut()
	h.streams.close()
	h.running.Wait() // Dragonboat must not be called while it closes
	h.nh.Close()
	if err := h.unsaved.Load(); err != nil {
		return *err
	}
	return nil
}

func mapError(err error) error {
	if errors.Is(err, dragonboat.ErrClosed) || errors.Is(err, dragonboat.ErrShardClosed) {
		return fmt.Errorf("%w: %w", ErrClosed, err)
	}
	return fmt.Errorf("%w: %w", ErrNotReady, err)
}
