package core

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"chronik/actors/control/controller"
	"chronik/actors/control/formation"
	"chronik/actors/control/metadata"
	"chronik/actors/runtime"
	"chronik/actors/shards/checkpointer"
	"chronik/actors/shards/mover"
	"chronik/cluster/metafsm"
	"chronik/cluster/raft"
	"chronik/cluster/replica"
)

// Start starts the replica of the metadata and the actors that it needs. The node has its place.
func (n *Node) Start() error {
	opts := n.Options
	n.Moving = mover.NewShards(mover.Local{Image: n.Image.Load, Shard: n.Shards.Hosted, Await: n.Work.Await})
	c := opts.Checkpointer
	c.Shards, c.Shard, c.Compact, c.Fatal, c.Go = n.Shards.IDs, n.Shards.Get, n.Raft.Compact, n.Fatal, n.Jobs("checkpoint")
	c.Full, c.Starved, c.Reserve, c.Metrics = n.DiskFull, n.starve, &n.Dir.Reserve, checkpointer.NewMetrics(n.Metrics)
	// Changes of the disk's room went unheard until now.
	roomMayHaveChanged := func(ref *runtime.Ref) { ref.Send(checkpointer.RoomChanged{}) }
	if err := n.Spawn(&n.Checkpointer, "checkpointer", func() runtime.Actor { return checkpointer.New(c) }, roomMayHaveChanged); err != nil {
		return err
	}
	m := opts.Metadata
	m.NewProposer = n.newProposer(MetaShard)
	var origin [8]byte
	n.Random(origin[:])
	m.Origin, m.Leader = binary.LittleEndian.Uint64(origin[:]), n.metaLeader
	if err := n.Spawn(&n.Metadata, "metadata", metadata.Producer(m), nil); err != nil {
		return err
	}
	n.client = metadata.NewClient(n.Metadata.ref.Load(), n.Work)
	k := opts.Controller
	k.Self, k.Placement, k.Propose, k.Resume = n.Name, opts.Placement, n.client.Go, n.briefController
	if err := n.Spawn(&n.Controller, "controller", func() runtime.Actor { return controller.New(k) }, n.briefController); err != nil {
		return err
	}
	return n.startMeta(n.Place.Load())
}

// startMeta starts the replica of the metadata: a founder's with the others, any other as one
// that joined.
func (n *Node) startMeta(place *formation.Membership) error {
	o := n.Options.Meta
	o.ShardID, o.ReplicaID = MetaShard, place.MetaReplica
	o.FS, o.Dir, o.Log, o.Logger, o.MaxLevel = n.Dir.FS, n.Dir.Replicas(), n.Log, n.Logger, n.MaxLevel
	o.Staged, o.OnImage, o.CheckpointDue, o.Fatal = n.Raft.Staged, n.imageChanged, n.checkpointDue, n.Fatal
	o.OnResult = func(origin, id uint64, res metafsm.Result) {
		n.Metadata.Send(&metadata.Applied{Origin: origin, ID: id, Result: res})
	}
	meta := replica.NewMeta(o)
	if err := meta.Load(); err != nil {
		if !n.Options.EndsFor(raft.Stored{ShardID: MetaShard, ReplicaID: place.MetaReplica}, err) {
			n.Fatal(err)
		}
		return err
	}
	n.Shards.Add(MetaShard, meta)
	founders, joins := make(map[uint64]string), len(place.Founders) == 0
	for _, f := range place.Founders {
		founders[f.ReplicaID] = f.Name
	}
	return n.Raft.StartShard(raft.ShardConfig{
		ShardID: MetaShard, ReplicaID: place.MetaReplica, Members: founders,
		Join: joins, NonVoting: joins, Campaign: !joins && place.Founders[0].ReplicaID == place.MetaReplica,
	}, func() raft.StateMachine { return meta })
}

// metaLeader returns who leads the metadata as the replica here knows.
func (n *Node) metaLeader() raft.LeaderInfo {
	return n.Raft.Leader(MetaShard, n.MetaReplica())
}

// Client returns what proposes metadata commands.
func (n *Node) Client() *metadata.Client { return n.client }

// Propose has the metadata changed and returns what became of it; a refusal is an error.
func (n *Node) Propose(ctx context.Context, cmd metafsm.Command) (metafsm.Result, error) {
	res, err := n.client.Propose(ctx, cmd)
	if err == nil && res.Code != 0 && !res.Stale { // if it is stale, the caller looks at the new image
		err = errors.New(res.Message)
	}
	return res, err
}

const (
	// askTimeout bounds a question that is asked again.
	askTimeout = time.Second
	// confirmPause is the time between two attempts to confirm the metadata: without a
	// leader each one ends at once.
	confirmPause = 50 * time.Millisecond
)

// Confirm returns once the node has all of the metadata that were committed before. It waits
// for a leader as long as ctx allows.
func (n *Node) Confirm(ctx context.Context) error {
	for {
		once, cancel := n.Work.Within(ctx, askTimeout)
		err := n.Raft.ReadIndex(once, MetaShard)
		cancel()
		if err == nil {
			return nil
		}
		if n.Pause(ctx, confirmPause) != nil {
			return fmt.Errorf("%w to confirm what this node knows: %w", metadata.ErrNotReady, err)
		}
	}
}

// confirmTimeout is how long a change waits for a leader of the metadata.
const confirmTimeout = 3 * time.Second

// PresentImage returns the metadata with all that was changed at other nodes before
// the call: a change that is judged by older ones may be refused for what is no more, or
// called done. It fails if nobody leads the metadata for confirmTimeout.
func (n *Node) PresentImage(ctx context.Context) (*metafsm.Image, error) {
	ctx, cancel := n.Work.Within(ctx, confirmTimeout)
	defer cancel()
	if err := n.Confirm(ctx); err != nil {
		return nil, err
	}
	return n.Image.Load(), nil
}

// ErrNotMember is answered by a node that is in no cluster yet.
var ErrNotMember = errors.New("the node is starting: it knows no cluster yet")

// Served returns the metadata of a node that is ready, or [ErrNotMember].
func (n *Node) Served() (*metafsm.Image, error) {
	if image := n.Image.Load(); n.Ready.Load() && hasCluster(image) {
		return image, nil
	}
	return nil, ErrNotMember
}

// PartitionName returns what people call a partition.
func (n *Node) PartitionName(id uint64) string {
	if image := n.Image.Load(); image != nil {
		if t, p, ok := image.Partition(id); ok {
			return fmt.Sprintf("%s-%d", t.Name, p.Index)
		}
	}
	return fmt.Sprintf("id %d", id)
}
