package core

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"chronik/actors/coordinators/grouplog"
	"chronik/actors/runtime"
	"chronik/actors/shards/partition"
	"chronik/cluster/metafsm"
	"chronik/cluster/shardfsm"
)

// coordinators are those of one kind on this node: an actor for each partition of their topic
// that is hosted here, fed from its log.
type coordinators struct {
	n     *Node
	topic string
	// props makes the coordinator of a partition out of so many; instance tells it apart from
	// earlier ones.
	props func(index, count int32, instance int) (runtime.Props, error)
	log   *runtime.Ref
	used  atomic.Bool // a partition was hosted

	mu   sync.RWMutex // guards refs
	refs map[int32]coordinatorRef

	spawned map[int32]int // coordinators so far; on the replica manager's turn
}

// coordinatorRef is a coordinator and the partition id that it follows.
type coordinatorRef struct {
	ref *runtime.Ref
	id  uint64
}

// begin starts the actor that connects them with their logs.
func (c *coordinators) begin(n *Node, name string, opts grouplog.Options) (err error) {
	c.n, c.refs, c.spawned = n, make(map[int32]coordinatorRef), make(map[int32]int)
	opts.ReadIndex, opts.Go = n.Raft.ReadIndex, n.Jobs(name)
	c.log, err = n.System.Spawn(runtime.Props{Name: name, New: grouplog.Producer(opts)})
	return err
}

// partitions returns how many partitions the topic has, which decides who coordinates what,
// and before it exists how many it will have.
func (c *coordinators) partitions(planned int32) int32 {
	if t := c.n.Image.Load().Topic(c.topic); t != nil {
		return int32(len(t.Partitions))
	}
	return planned
}

// Lookup returns the coordinator of a partition, nil if it is not hosted here.
func (c *coordinators) Lookup(index int32) *runtime.Ref {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.refs[index].ref
}

// observe is called on a coordination shard's apply goroutine.
func (c *coordinators) observe(res *shardfsm.Result) {
	if !c.used.Load() {
		return
	}
	for i := range res.Items {
		if res.Items[i].Changed {
			c.log.Send(grouplog.Changed{ID: res.Items[i].Partition})
		}
	}
}

// restored tells that the logs of partitions were taken from other replicas as a whole.
func (c *coordinators) restored(partitions []uint64) {
	for _, id := range partitions {
		c.log.Send(grouplog.Restored{ID: id})
	}
}

// PartitionChanged is called on the replica manager's turn.
func (c *coordinators) PartitionChanged(t *metafsm.Topic, h *partition.Handle, gone bool) {
	if gone {
		c.log.Send(grouplog.Unhost{ID: h.ID})
		c.forget(h.ID)
		return
	}
	if t.Name != c.topic {
		return
	}
	c.used.Store(true)
	for i := range t.Partitions {
		if t.Partitions[i].ID == h.ID {
			c.host(t.Partitions[i].Index, int32(len(t.Partitions)), h)
		}
	}
}

func (c *coordinators) host(index, count int32, h *partition.Handle) {
	c.log.Send(grouplog.Host{Index: index, Handle: h})
	if c.follow(index, h.ID) {
		return // the log attaches the coordinator again
	}
	props, err := c.props(index, count, c.spawned[index])
	if err == nil {
		err = c.add(props, index, h.ID)
	}
	if err != nil {
		c.n.Fatal(err)
	}
}

// add spawns the coordinator of a partition.
func (c *coordinators) add(props runtime.Props, index int32, id uint64) error {
	c.spawned[index]++
	ref, err := c.n.System.Spawn(props)
	if err == nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.refs[index] = coordinatorRef{ref: ref, id: id}
	}
	return err
}

// follow lets a partition's coordinator, if there is one, go on with another id of the
// partition. It moves to another shard, and the node may hear that the old id is gone
// after it hears of the new one.
func (c *coordinators) follow(index int32, id uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	r, ok := c.refs[index]
	if ok {
		c.refs[index] = coordinatorRef{ref: r.ref, id: id}
	}
	return ok
}

// forget ends the coordinator of a partition that is not hosted any more.
func (c *coordinators) forget(id uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for index, r := range c.refs {
		if r.id == id {
			delete(c.refs, index)
			r.ref.Poison()
		}
	}
}

// Refs returns the coordinators here, in the order of their partitions.
func (c *coordinators) Refs() (out []*runtime.Ref) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	for _, index := range slices.Sorted(maps.Keys(c.refs)) {
		out = append(out, c.refs[index].ref)
	}
	return out
}
