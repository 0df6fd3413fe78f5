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
	// Start starts it under Raft. It may block for some file operations and
	// is called on a goroutine of its own.
	Start func() error
	// Stop ends it after the cluster has taken it out of the shard, and removes
	// its data, now or later. It blocks and is called on a goroutine of its own, after
	// Start.
	Stop func()
	// NewProposer creates the commit queue's access to Raft.
	NewProposer func(onLost func(token uint64)) commit.Proposer
	// Leader returns who leads the shard, as Raft sees it.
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
	// Full tells if a shard can take no records for lack of room. nil means that none ever is.
	Full func(shardID uint64) bool
	// Meta is the metadata actor, which is told of partitions that are closed.
	Meta *runtime.Ref
	// OnPartition is called on the manager's turn for each partition that
	// is hosted, with its topic and handle, and when it is gone.
	OnPartition func(t *metafsm.Topic, h *partition.Handle, gone bool)
	// OnShard is called on the manager's turn before it starts a local replica,
	// and when that is no member of the shard any more.
	OnShard func(shardID uint64, gone bool)
	// OnQueue is called on the manager's turn with the commit queue of a local
	// shard and its role.
	OnQueue func(shardID uint64, queue *runtime.Ref, role *commit.RoleCell)
	// OnRole is called after a shard's role on this node has changed. It must
	// only hand the value over.
	OnRole func(shardID uint64, role commit.Role)
	// OnTopicsDeleted is called on the manager's turn with topics that are gone.
	OnTopicsDeleted func(names []string)
	// Fatal ends the node.
	Fatal func(error)
	// Work runs what may block; nil means goroutines. It writes to the disk, so the node waits for it.
	Work runtime.Work
}

// DiskSpaceChanged tells that the disk has got full, or has room again.
type DiskSpaceChanged struct{}

type (
	roleChanged struct{ id uint64 }
	partitionSealed  struct{ id uint64 }
	controlDone struct {
		shard, partition uint64
		what             control
		res              commit.Result
	}
	retryDue struct{}
)

// sealedMax is how long a partition may be sealed before its move is given up:
// the shard that it goes to may have lost its majority, and this one serves.
const sealedMax = 10 * time.Second

// retryInterval is how long the manager waits before it looks again at a
// shard whose proposals failed.
const retryInterval = 200 * time.Millisecond

// confirmInterval is how long the metadata may take to note that a partition is
// closed before the manager looks if they have.
const confirmInterval = 2 * time.Second

// proposeTimeout is how long a metadata command may wait for its result. A replica of
// the metadata that was filled by a snapshot never tells it, and a command that is kept
// for ever would keep those behind it.
const proposeTimeout = 10 * time.Second

type shard struct {
	id      uint64
	rep     metafsm.Replica
	replica Replica
	queue   *runtime.Ref
	role    *commit.RoleCell
	// unopened has all partitions of the shard that are not open yet, and some that are: so
	// that a change of the metadata does not cost a look at every partition.
	unopened map[uint64]struct{}
	asked    map[uint64]struct{}           // control proposals under way, by partition
	sealed   map[shardfsm.Sealed]time.Time // since when this leader knows of them
	// closed are the partitions that this leadership has closed and the metadata still
	// list, and whether the metadata were told.
	closed  map[uint64]bool
	retry   bool
	started chan struct{} // closed when Start has returned
}

// hosted is what runs on the node and outlives an instance of the manager that
// fails.
type hosted struct {
	shards map[uint64]*shard
	// ending are the shards whose last local replica is being removed; the
	// channel closes when it is. The next one must not start before.
	ending map[uint64]chan struct{}
	// latest is the newest image that was received, settled the newest one that
	// is hosted as a whole: what lies between is looked at again after a failure.
	latest, settled *metafsm.Image
}

// Manager hosts shards and partitions.
type Manager struct {
	*hosted
	opts  Options
	self  *runtime.Ref
	image *metafsm.Image
	retry *runtime.Timer
	now   time.Time // of the present turn
	// closed tells that partitions were closed which the metadata have to hear of.
	closed bool
}

// Producer returns what makes the manager, and makes it anew after a failure:
// shards and partitions run on meanwhile, and the next instance goes on with them.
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
		clear(s.asked) // the answers may be lost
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
		return // it was read before a newer one was sent, and sent after it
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
		m.unhost(c.Before, t != nil) // it lives on in another shard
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
		// They are news only to this node if its replica was added later.
		if _, part, ok := m.image.Partition(p); ok {
			m.host(part)
		}
	}
	fatal, ending, work := m.opts.Fatal, m.ending[s.ID], m.opts.Work
	work.Go("replicas", func() {
		defer close(sh.started)
		if ending != nil {
			_ = work.Await(context.Background(), ending) // it never ends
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

// release lets go of a local replica that the metadata has forgotten: Raft has
// taken it out before. Clients are told who leads its partitions now.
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
		_ = work.Await(context.Background(), s.started) // it never ends
		s.replica.Stop()
	})
}

// host makes a partition of a local shard findable.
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
	s.unopened[p.ID] = struct{}{} // before a failure could leave it half hosted
	m.opts.Table.Put(h)
	m.markOpen(s, p.ID) // it may have been opened before this node heard of it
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

// unhost lets go of a partition that is deleted, or elsewhere.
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

// roleChanged has a new leader reconcile its shard. On the other nodes, too,
// the partitions that the shard had opened before it was hosted are now known.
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

// markOpen tells if a partition is open, and then tells those who wait for it.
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
		// Also if it is not open: the tombstone may be missing.
		m.ask(s, id, closing, entry.Close{Partition: id, EpochBase: entry.CloseForever})
	}
	m.watchSealed(s)
}

// watchSealed unseals partitions whose move was given up, and gives moves up
// that take too long from there on.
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

// levelOp stands for the shard's level among the partitions with a control
// proposal under way: no partition has that id.
const levelOp = 0

// noteLevel tells the metadata what a shard's machine may do: all of its replicas
// follow from here on.
func (m *Manager) noteLevel(s *shard) {
	s.retry = true
	m.retry.Reset(retryInterval)
	m.propose(&metafsm.SetShardLevel{Shard: s.id, Level: s.replica.Data.Level()})
}

// control is what a control proposal does to its partition.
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

// asked hands the outcome of a control proposal back to the manager.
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
		// Not leading any more, or no room: look again later.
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
		// Done, or sealed for another move meanwhile, or gone.
	default:
		ctx.Logger().Error().Uint64("shard", x.shard).Uint64("partition_id", x.partition).
			Stringer("what", x.what).Stringer("code", x.res.Code).Msg("shard rejected a control operation")
	}
}

// Drained implements runtime.Drainer: what was closed in a turn is confirmed together.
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

// confirm tells the metadata which partitions are closed for good.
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

// propose proposes a metadata command; what it does is found missing at a later
// look if it failed.
func (m *Manager) propose(cmd metafsm.Command) {
	m.opts.Meta.Send(&metadata.Propose{
		Command: cmd, Timeout: proposeTimeout, Reply: make(chan metadata.Reply, 1),
	})
}
