package replicas

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"chronik/actors/control/metadata"
	"chronik/actors/events"
	"chronik/actors/runtime"
	"chronik/actors/shards/commit"
	"chronik/actors/shards/partition"
	"chronik/cluster/entry"
	"chronik/cluster/metafsm"
	"chronik/cluster/raft"
	"chronik/cluster/replica"
	"chronik/cluster/shardfsm"
)

// Replica is what the manager needs of a running shard replica.
type Replica struct {
	Data *replica.Data
	// Start starts the replica under Raft. It may block on file operations and runs on its own
	// goroutine.
	Start func() error
	// Stop stops the replica after it was removed from the shard, and deletes its data, possibly
	// later. It blocks and runs on its own goroutine, after Start.
	Stop func()
	// NewProposer creates the commit queue's access to Raft.
	NewProposer func(onLost func(token uint64)) commit.Proposer
	// Leader returns the shard's leader according to Raft.
	Leader func() raft.LeaderInfo
}

// Options configure a [Manager].
type Options struct {
	NodeID int32
	System *runtime.System
	Table  *partition.Table
	// NewReplica builds the local replica of a shard, not started. sink is
	// where its results must go.
	NewReplica func(s *metafsm.Shard, r metafsm.Replica, sink *Sink) Replica
	// Queue is the template for the commit queues.
	Queue commit.Options
	// Full reports whether a shard must reject records for lack of disk space; nil means never.
	Full func(shardID uint64) bool
	// Meta is the metadata actor, which is notified of closed partitions.
	Meta *runtime.Ref
	// OnPartition is called on the manager's turn when the node starts or stops (gone) hosting a
	// partition.
	OnPartition func(t *metafsm.Topic, h *partition.Handle, gone bool)
	// OnShard is called on the manager's turn before a local replica starts, and when that replica
	// has left the shard (gone).
	OnShard func(shardID uint64, gone bool)
	// OnQueue is called on the manager's turn with the commit queue of a local
	// shard and its role.
	OnQueue func(shardID uint64, queue *runtime.Ref, role *commit.RoleCell)
	// OnRole is called after a shard's role on this node has changed. It must only forward the
	// value.
	OnRole func(shardID uint64, role commit.Role)
	// OnTopicsDeleted is called on the manager's turn with the names of deleted topics.
	OnTopicsDeleted func(names []string)
	// Fatal stops the node.
	Fatal func(error)
	// Work runs blocking jobs; nil means goroutines. The jobs write to the disk, so shutdown waits
	// for them.
	Work runtime.Work
}

// DiskSpaceChanged signals that the disk has become full or has free space again.
type DiskSpaceChanged struct{}

type (
	roleChanged     struct{ id uint64 }
	partitionSealed struct{ id uint64 }
	controlDone     struct {
		shard, partition uint64
		what             control
		res              commit.Result
	}
	retryDue struct{}
)

// sealedMax is how long a partition may stay sealed before its move is aborted. The target shard
// may have lost its quorum while the source is still available.
const sealedMax = 10 * time.Second

// retryInterval is the delay before a shard with failed proposals is reconciled again.
const retryInterval = 200 * time.Millisecond

// confirmInterval is the delay before the manager checks that the metadata has recorded a closed
// partition.
const confirmInterval = 2 * time.Second

// proposeTimeout bounds the wait for a metadata command's result. A metadata replica that catches
// up from a snapshot never reports the result, and a command that stayed pending would block later
// ones.
const proposeTimeout = 10 * time.Second

type shard struct {
	id      uint64
	rep     metafsm.Replica
	replica Replica
	queue   *runtime.Ref
	role    *commit.RoleCell
	// unopened is a superset of the shard's partitions that are not open yet. It avoids a scan of
	// all partitions on every metadata change.
	unopened map[uint64]struct{}
	asked    map[uint64]struct{}           // in-flight control proposals, by partition
	sealed   map[shardfsm.Sealed]time.Time // when this leader first saw each seal
	// closed holds the partitions that were closed under this leadership and are still listed in
	// the metadata. The value is true once the confirmation was proposed.
	closed  map[uint64]bool
	retry   bool
	started chan struct{} // closed when Start has returned
}

// hosted is the manager's state that survives a restart of the actor.
type hosted struct {
	shards map[uint64]*shard
	// ending holds the shards whose previous local replica is being removed. The channel is closed
	// when the removal is done; a new replica must wait for that.
	ending map[uint64]chan struct{}
	// latest is the newest image received, settled the newest one fully processed. After a failure,
	// the difference is processed again.
	latest, settled *metafsm.Image
}

// Manager hosts shards and partitions.
type Manager struct {
	*hosted
	opts  Options
	self  *runtime.Ref
	image *metafsm.Image
	retry *runtime.Timer
	now   time.Time // time of the current turn
	// closed is set when closed partitions must be confirmed to the metadata.
	closed bool
}

// Producer returns the manager's constructor, which is also used for restarts. Shards and
// partitions keep running during a restart, and the new instance takes them over.
func Producer(opts Options) func() runtime.Actor {
	if opts.Work == nil {
		opts.Work = runtime.Goroutines{}
	}
	if opts.Full == nil {
		opts.Full = func(uint64) bool { return false }
	}
	empty := metafsm.New().Image()
	h := &hosted{
		shards: make(map[uint64]*shard), ending: make(map[uint64]chan struct{}),
		latest: empty, settled: empty,
	}
	return func() runtime.Actor { return &Manager{hosted: h, opts: opts, image: h.settled} }
}

// Started implements runtime.Starter.
func (m *Manager) Started(ctx *runtime.Context) {
	m.self = ctx.Self()
	m.retry = ctx.NewTimer(retryDue{})
	if m.latest != m.settled {
		m.self.Send(events.ImageChanged{Image: m.latest})
	}
	for _, s := range m.shards {
		clear(s.asked) // the responses may have been lost
		s.retry = true
		m.retry.Reset(retryInterval)
	}
}

// Receive implements runtime.Actor.
func (m *Manager) Receive(ctx *runtime.Context, msg any) {
	m.now = ctx.Steady()
	switch x := msg.(type) {
	case events.ImageChanged:
		m.imageChanged(x.Image)
	case raft.LeaderInfo:
		if s := m.shards[x.ShardID]; s != nil {
			s.queue.Send(x)
		}
	case roleChanged:
		m.roleChanged(x.id)
	case partitionSealed:
		if s := m.shards[x.id]; s != nil {
			m.reconcile(s)
		}
	case *controlDone:
		m.controlDone(ctx, x)
	case DiskSpaceChanged:
		for _, id := range slices.Sorted(maps.Keys(m.shards)) {
			m.shards[id].queue.Send(&commit.StorageState{Full: m.opts.Full(id)})
		}
	case retryDue:
		for _, id := range slices.Sorted(maps.Keys(m.shards)) {
			if s := m.shards[id]; s.retry {
				s.retry = false
				for p := range s.closed {
					s.closed[p], m.closed = false, true
				}
				m.reconcile(s)
			}
		}
	default:
		ctx.Logger().Error().Type("message", msg).Msg("bug: unknown message")
	}
}

func (m *Manager) imageChanged(image *metafsm.Image) {
	before := m.image
	if image.Version() < before.Version() {
		return // stale: read before a newer image, but sent after it
	}
	m.image, m.latest = image, image
	changes := metafsm.Diff(before, image)
	touched := make(map[uint64]*shard)
	for _, c := range changes.Shards {
		if known := m.shards[shardID(c.Before, c.After)]; known != nil && !isMember(c.After, known.rep.ReplicaID) {
			m.release(known, before)
		}
		if c.After != nil && c.After.Kind != metafsm.Meta {
			if s := m.ensureShard(c.After); s != nil {
				touched[s.id] = s
			}
		}
	}
	for _, c := range changes.Partitions {
		if c.After.ID != 0 {
			m.host(c.After)
			continue
		}
		t := image.TopicByID(m.topicOf(before, c.Before.ID))
		m.unhost(c.Before, t != nil) // if the topic exists, the partition has moved to another shard
	}
	if changes.Moves {
		for _, move := range before.Moves() {
			if s := m.shards[move.From]; s != nil {
				touched[s.id] = s
			}
		}
	}
	if before.Level() != image.Level() {
		touched = m.shards
	}
	for _, id := range slices.Sorted(maps.Keys(touched)) {
		m.reconcile(touched[id])
	}
	var gone []string
	for _, c := range changes.Topics {
		if c.After == nil {
			gone = append(gone, c.Before.Name)
		}
	}
	if len(gone) > 0 {
		m.opts.OnTopicsDeleted(gone)
	}
	m.settled = image
}

// ensureShard starts the local replica of a shard if there is one.
func (m *Manager) ensureShard(s *metafsm.Shard) *shard {
	if known := m.shards[s.ID]; known != nil {
		return known
	}
	rep, ok := s.Replica(m.opts.NodeID)
	if !ok {
		return nil
	}
	sink := &Sink{}
	sh := &shard{
		id: s.ID, rep: rep, role: new(commit.RoleCell), started: make(chan struct{}),
		unopened: make(map[uint64]struct{}), asked: make(map[uint64]struct{}), sealed: make(map[shardfsm.Sealed]time.Time),
	}
	sh.replica = m.opts.NewReplica(s, rep, sink)
	q := m.opts.Queue
	q.ShardID, q.Role = s.ID, sh.role
	q.NewProposer = sh.replica.NewProposer
	q.Leader = sh.replica.Leader
	m.opts.OnShard(s.ID, false)
	self, onRole, full, id := m.self, m.opts.OnRole, m.opts.Full, s.ID
	q.Full = func() bool { return full(id) }
	q.OnRole = func(r commit.Role) {
		self.Send(roleChanged{id})
		onRole(id, r)
	}
	ref, err := m.opts.System.Spawn(runtime.Props{
		Name: fmt.Sprintf("commit/%d.%d", s.ID, rep.ReplicaID),
		New:  func() runtime.Actor { return commit.New(q) },
	})
	if err != nil {
		m.opts.Fatal(fmt.Errorf("shard %d: commit queue: %w", s.ID, err))
		return nil
	}
	sh.queue = ref
	sink.queue, sink.opened = ref, m.opened
	sink.sealed = func() { self.Send(partitionSealed{id}) }
	m.shards[s.ID] = sh
	m.opts.OnQueue(s.ID, ref, sh.role)
	for p := range s.Partitions() {
		// If the replica was added later, these partitions are not in the image diff.
		if _, part, ok := m.image.Partition(p); ok {
			m.host(part)
		}
	}
	fatal, ending, work := m.opts.Fatal, m.ending[s.ID], m.opts.Work
	work.Go("replicas", func() {
		defer close(sh.started)
		if ending != nil {
			_ = work.Await(context.Background(), ending) // the context is never canceled
		}
		if err := sh.replica.Start(); err != nil {
			fatal(err)
		}
	})
	return sh
}

func shardID(before, after *metafsm.Shard) uint64 {
	if after != nil {
		return after.ID
	}
	return before.ID
}

func isMember(s *metafsm.Shard, replica uint64) bool {
	return s != nil && slices.ContainsFunc(s.Replicas, func(r metafsm.Replica) bool { return r.ReplicaID == replica })
}

// release stops a local replica that is no longer in the metadata. Raft has already removed it from
// the shard. Clients are redirected to the leader of its partitions.
func (m *Manager) release(s *shard, before *metafsm.Image) {
	delete(m.shards, s.id)
	if was := before.Shard(s.id); was != nil {
		for p := range was.Partitions() {
			m.unhost(metafsm.Partition{ID: p}, true)
		}
	}
	s.queue.Poison()
	m.opts.OnShard(s.id, true)
	ended := make(chan struct{})
	m.ending[s.id] = ended
	work := m.opts.Work
	work.Go("replicas", func() {
		defer close(ended)
		_ = work.Await(context.Background(), s.started) // the context is never canceled
		s.replica.Stop()
	})
}

// host starts the actor of a partition of a local shard and adds it to the table.
func (m *Manager) host(p metafsm.Partition) {
	s := m.shards[p.Shard]
	if s == nil || m.opts.Table.Get(p.ID) != nil {
		return
	}
	t, _, ok := m.image.Partition(p.ID)
	if !ok {
		return
	}
	lane := new(commit.Lane)
	data := s.replica.Data
	opts := partition.Options{ID: p.ID, Queue: s.queue, Role: s.role, Damaged: func() bool {
		l := data.Log(p.ID)
		return data.Diverged() || l != nil && l.Damage() != nil
	}}
	ref, err := m.opts.System.Spawn(runtime.Props{
		Name:  fmt.Sprintf("partition/%s/%d@%d.%d", t.Name, p.Index, p.ID, s.rep.ReplicaID),
		Class: "partition",
		New:   func() runtime.Actor { return partition.New(opts, lane) },
	})
	if err != nil {
		m.opts.Fatal(fmt.Errorf("partition %s-%d: %w", t.Name, p.Index, err))
		return
	}
	h := &partition.Handle{
		ID: p.ID, Shard: p.Shard, EpochBase: p.EpochBase,
		Ref: ref, Queue: s.queue, Role: s.role, FindLog: data.Log, Diverged: data.Diverged,
	}
	s.unopened[p.ID] = struct{}{} // set first, so that a failure cannot leave it half hosted
	m.opts.Table.Put(h)
	m.markOpen(s, p.ID) // the shard may have opened it before this node saw the metadata
	if m.opts.OnPartition != nil {
		m.opts.OnPartition(t, h, false)
	}
}

// topicOf returns the id of the topic that had a partition.
func (m *Manager) topicOf(image *metafsm.Image, partition uint64) metafsm.TopicID {
	if t, _, ok := image.Partition(partition); ok {
		return t.ID
	}
	return metafsm.TopicID{}
}

// unhost stops hosting a partition that was deleted or is now hosted elsewhere.
func (m *Manager) unhost(p metafsm.Partition, elsewhere bool) {
	h := m.opts.Table.Get(p.ID)
	if h == nil {
		return
	}
	m.opts.Table.Remove(p.ID)
	h.Ref.Send(partition.Close{Elsewhere: elsewhere})
	h.Ref.Poison()
	if m.opts.OnPartition != nil {
		m.opts.OnPartition(nil, h, true)
	}
}

// opened is called on a shard's apply goroutine.
func (m *Manager) opened(id uint64) {
	if h := m.opts.Table.Get(id); h != nil {
		h.MarkOpen()
	}
}

// roleChanged reconciles a shard after a role change. On followers, this also marks the partitions
// that the shard had opened before they were hosted.
func (m *Manager) roleChanged(id uint64) {
	s := m.shards[id]
	if s == nil {
		return
	}
	clear(s.asked)
	clear(s.sealed)
	clear(s.closed)
	m.reconcile(s)
}

// markOpen reports whether a partition is open and, if so, wakes its waiters.
func (m *Manager) markOpen(s *shard, id uint64) bool {
	h := m.opts.Table.Get(id)
	if h == nil || !s.replica.Data.IsOpen(id, h.EpochBase) {
		return false
	}
	h.MarkOpen()
	return true
}

// stillClosed returns the partitions that the shard has yet to open.
func (m *Manager) stillClosed(s *shard, want *metafsm.Shard) []*partition.Handle {
	var out []*partition.Handle
	for _, id := range slices.Sorted(maps.Keys(s.unopened)) {
		h := m.opts.Table.Get(id)
		switch {
		case !want.HasPartition(id), h != nil && (h.IsOpen() || m.markOpen(s, id)):
			delete(s.unopened, id)
		case h != nil:
			out = append(out, h)
		}
	}
	return out
}

// reconcile proposes what the shard's leader must open, close and unseal.
func (m *Manager) reconcile(s *shard) {
	want := m.image.Shard(s.id)
	if want == nil {
		return
	}
	closed := m.stillClosed(s, want)
	if role := s.role.Load(); !role.Ready {
		return
	}
	for _, h := range closed {
		m.ask(s, h.ID, opening, entry.Open{Partition: h.ID, EpochBase: h.EpochBase})
	}
	if level := m.image.Level(); level > max(want.Level, s.replica.Data.Level()) {
		m.ask(s, levelOp, levelling, entry.SetLevel{Level: level})
	} else if level > want.Level {
		m.noteLevel(s)
	}
	maps.DeleteFunc(s.closed, func(id uint64, _ bool) bool { return !want.IsClosing(id) })
	for id := range want.Closing() {
		if _, done := s.closed[id]; done {
			continue
		}
		// Close it even if it is not open: the tombstone may be missing.
		m.ask(s, id, closing, entry.Close{Partition: id, EpochBase: entry.CloseForever})
	}
	m.watchSealed(s)
}

// watchSealed unseals partitions whose move was aborted, and aborts moves that stay sealed for too
// long.
func (m *Manager) watchSealed(s *shard) {
	sealed := s.replica.Data.Sealed()
	if len(sealed) == 0 {
		clear(s.sealed)
		return
	}
	for _, p := range sealed {
		since, known := s.sealed[p]
		switch {
		case m.image.MoveAborted(p.ID, p.For):
			m.ask(s, p.ID, unsealing, entry.Unseal{Partition: p.ID, EpochBase: p.EpochBase, For: p.For})
		case !known:
			s.sealed[p] = m.now
		case m.now.Sub(since) >= sealedMax:
			s.sealed[p] = m.now
			m.propose(&metafsm.CancelMove{Partition: p.ID, NewID: p.For})
		}
	}
	maps.DeleteFunc(s.sealed, func(p shardfsm.Sealed, _ time.Time) bool { return !slices.Contains(sealed, p) })
	s.retry = true
	m.retry.Reset(retryInterval)
}

// levelOp is the key of a feature level proposal in shard.asked. No partition has this ID.
const levelOp = 0

// noteLevel records the feature level of a shard's state machine in the metadata. All of its
// replicas use that level from then on.
func (m *Manager) noteLevel(s *shard) {
	s.retry = true
	m.retry.Reset(retryInterval)
	m.propose(&metafsm.SetShardLevel{Shard: s.id, Level: s.replica.Data.Level()})
}

// control is the kind of a control proposal.
type control uint8

const (
	opening control = iota
	closing
	unsealing
	levelling
)

// String names it for the log.
func (c control) String() string {
	return [...]string{"open", "close", "unseal", "raise the level of"}[c]
}

func (m *Manager) ask(s *shard, id uint64, what control, item entry.Item) {
	if _, under := s.asked[id]; under {
		return
	}
	s.asked[id] = struct{}{}
	s.queue.Send(&commit.Op{
		Partition: id, Control: item,
		Done: &asked{manager: m.self, shard: s.id, partition: id, what: what},
	})
}

// asked sends the outcome of a control proposal back to the manager.
type asked struct {
	manager          *runtime.Ref
	shard, partition uint64
	what             control
}

// OpDone implements commit.Completer.
func (c *asked) OpDone(op *commit.Op) {
	c.manager.Send(&controlDone{shard: c.shard, partition: c.partition, what: c.what, res: op.Result})
}

func (m *Manager) controlDone(ctx *runtime.Context, x *controlDone) {
	s := m.shards[x.shard]
	if s == nil {
		return
	}
	delete(s.asked, x.partition)
	switch {
	case x.res.Err != nil:
		// Leadership was lost or the disk is full: retry later.
		s.retry = true
		m.retry.Reset(retryInterval)
	case x.what == levelling && x.res.Code.Success():
		m.noteLevel(s)
	case x.what == closing && (x.res.Code.Success() || x.res.Code == shardfsm.CodeClosed || x.res.Code == shardfsm.CodeUnknownPartition):
		if s.closed == nil {
			s.closed = make(map[uint64]bool)
		}
		s.closed[x.partition] = false
		m.closed = true
	case x.what == opening && x.res.Code.Success():
		if h := m.opts.Table.Get(x.partition); h != nil {
			h.MarkOpen()
		}
		if want := m.image.Shard(s.id); want != nil && want.IsClosing(x.partition) {
			// Deleted while it was being opened.
			m.ask(s, x.partition, closing, entry.Close{Partition: x.partition, EpochBase: entry.CloseForever})
		}
	case x.what == unsealing && (x.res.Code.Success() || x.res.Code == shardfsm.CodeSealed || x.res.Code == shardfsm.CodeClosed):
		// Unsealed, sealed for another move in the meantime, or closed.
	default:
		ctx.Logger().Error().Uint64("shard", x.shard).Uint64("partition_id", x.partition).
			Stringer("what", x.what).Stringer("code", x.res.Code).Msg("shard rejected a control operation")
	}
}

// Drained implements runtime.Drainer. It confirms the partitions closed in this turn together.
func (m *Manager) Drained(*runtime.Context) {
	if !m.closed {
		return
	}
	m.closed = false
	for _, id := range slices.Sorted(maps.Keys(m.shards)) {
		m.confirm(m.shards[id])
	}
}

// maxConfirmed bounds the partitions of one command.
const maxConfirmed = 10_000

// confirm records permanently closed partitions in the metadata.
func (m *Manager) confirm(s *shard) {
	var closed []uint64
	for id, told := range s.closed {
		if !told {
			closed = append(closed, id)
			s.closed[id] = true
		}
	}
	if len(closed) == 0 {
		return
	}
	slices.Sort(closed)
	for part := range slices.Chunk(closed, maxConfirmed) {
		m.propose(&metafsm.ConfirmClosed{Shard: s.id, Partitions: part})
	}
	s.retry = true
	if !m.retry.Armed() {
		m.retry.Reset(confirmInterval)
	}
}

// propose proposes a metadata command without waiting. If it fails, a later reconciliation repeats
// it.
func (m *Manager) propose(cmd metafsm.Command) {
	m.opts.Meta.Send(&metadata.Propose{
		Command: cmd, Timeout: proposeTimeout, Reply: make(chan metadata.Reply, 1),
	})
}
