package metafsm

import (
	"cmp"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
)

const (
	maxBrokers   = 1 << 16
	maxListeners = 32
	maxNameBytes = 255 // names of brokers, listeners, hosts, racks, features
)

// Member is a node of a cluster that is being formed.
type Member struct {
	Name      string
	ReplicaID uint64 // of its replica of the metadata shard
}

func (m *Member) fields(x *codec) { x.str(&m.Name); x.u64(&m.ReplicaID) }

// InitCluster bootstraps the cluster. The members get the broker IDs 1, 2, ... in order and stay
// fenced until they register. Repeating it with the same cluster ID has no effect; another ID fails
// with INCONSISTENT_CLUSTER_ID.
type InitCluster struct {
	ClusterID string
	MetaShard uint64 // id of the metadata shard; other shards get higher ids
	Members   []Member
}

func (c *InitCluster) kind() Kind { return KindInitCluster }

func (c *InitCluster) fields(x *codec) {
	x.str(&c.ClusterID)
	x.u64(&c.MetaShard)
	list(x, &c.Members, recordOf[Member])
}

func (c *InitCluster) apply(d *draft) Result {
	i := &d.image
	if i.clusterID != "" {
		if i.clusterID != c.ClusterID {
			return refuse(kerr.InconsistentClusterID, "this is cluster %s, not %s", i.clusterID, c.ClusterID)
		}
		return Result{}
	}
	if !validName(c.ClusterID) || c.MetaShard == 0 || c.MetaShard > maxCounter || len(c.Members) == 0 || len(c.Members) > maxReplicas {
		return refuse(kerr.InvalidRequest, "a cluster needs an ID, a metadata shard and members")
	}
	s := &Shard{ID: c.MetaShard, Kind: Meta, Level: 1, nextReplica: 1}
	for at, m := range c.Members {
		if !validName(m.Name) || i.BrokerByName(m.Name) != nil || m.ReplicaID == 0 || m.ReplicaID > maxCounter || s.hasReplica(m.ReplicaID) {
			return refuse(kerr.InvalidRequest, "member %d needs a name and a unique replica ID", at)
		}
		b := &Broker{ID: i.next.broker, Name: m.Name, Fenced: true}
		i.next.broker++
		i.brokers = append(i.brokers, b)
		s.Replicas = append(s.Replicas, Replica{NodeID: b.ID, ReplicaID: m.ReplicaID, Role: Voter})
		s.nextReplica = max(s.nextReplica, m.ReplicaID+1)
	}
	s.Initial = s.Replicas
	i.clusterID = c.ClusterID
	i.level = 1
	i.shards = []*Shard{s}
	i.next.shard = c.MetaShard + 1
	return Result{ShardID: s.ID}
}

// RegisterBroker registers and unfences a started node. A name keeps its ID permanently, and its
// boot epoch must not decrease.
type RegisterBroker struct {
	Name      string
	BootEpoch uint64
	Listeners []Listener
	Rack      string
	// MaxLevel is the highest feature level that the node's binary supports. If it is below the
	// cluster's level, the command fails with UNSUPPORTED_VERSION.
	MaxLevel uint32
	// ID is the requested broker ID, or 0 for the next free one. An ID that is taken, or differs
	// from the name's existing ID, fails with DUPLICATE_BROKER_REGISTRATION.
	ID int32
}

func (c *RegisterBroker) kind() Kind { return KindRegisterBroker }

func (l *Listener) fields(x *codec) { x.str(&l.Name); x.str(&l.Host); small(x, &l.Port) }

func (c *RegisterBroker) fields(x *codec) {
	x.str(&c.Name)
	x.u64(&c.BootEpoch)
	list(x, &c.Listeners, recordOf[Listener])
	x.str(&c.Rack)
	x.u32(&c.MaxLevel)
	x.i32(&c.ID)
}

func (c *RegisterBroker) apply(d *draft) Result {
	i := &d.image
	if !c.valid() {
		return refuse(kerr.InvalidRegistration, "a broker needs a name and distinct named listeners")
	}
	if c.MaxLevel < i.level {
		return refuse(kerr.UnsupportedVersion, "the cluster has finalized feature level %d, but the binary of node %s supports levels up to %d: use a newer chronik on that node", i.level, c.Name, c.MaxLevel)
	}
	b := &Broker{Name: c.Name, BootEpoch: c.BootEpoch, Listeners: c.Listeners, Rack: c.Rack, MaxLevel: c.MaxLevel}
	if old := i.BrokerByName(c.Name); old != nil {
		if c.ID != 0 && c.ID != old.ID {
			return refuse(kerr.DuplicateBrokerRegistration, "broker %s has id %d, not %d", c.Name, old.ID, c.ID)
		}
		if c.BootEpoch < old.BootEpoch {
			return refuse(kerr.StaleBrokerEpoch, "broker %s has already registered with boot epoch %d, which is later than %d", c.Name, old.BootEpoch, c.BootEpoch)
		}
		b.ID, b.Cordoned, b.Label, b.Overrides = old.ID, old.Cordoned, old.Label, old.Overrides
	} else if res := c.newID(i, b); res.Code != 0 {
		return res
	}
	d.putBroker(b)
	return Result{BrokerID: b.ID}
}

func (c *RegisterBroker) valid() bool {
	if !validName(c.Name) || len(c.Rack) > maxNameBytes || len(c.Listeners) > maxListeners {
		return false
	}
	for at, l := range c.Listeners {
		same := func(o Listener) bool { return o.Name == l.Name }
		if !validName(l.Name) || len(l.Host) > maxNameBytes || slices.ContainsFunc(c.Listeners[:at], same) {
			return false
		}
	}
	return true
}

func (c *RegisterBroker) newID(i *Image, b *Broker) Result {
	if len(i.brokers) >= maxBrokers {
		return refuse(kerr.PolicyViolation, "a cluster can have at most %d brokers", maxBrokers)
	}
	b.ID = i.next.broker
	if c.ID != 0 {
		// Ids below the counter may have belonged to a removed broker.
		if c.ID < i.next.broker {
			return refuse(kerr.DuplicateBrokerRegistration, "broker id %d is in use or belonged to a removed broker", c.ID)
		}
		b.ID = c.ID
	}
	if b.ID == math.MaxInt32 {
		return refuse(kerr.InvalidRegistration, "broker id %d is too large", b.ID)
	}
	i.next.broker = b.ID + 1
	return Result{}
}

// FenceBroker fences or unfences a broker. It applies only to the given boot epoch, so a delayed
// command cannot affect a restarted node.
type FenceBroker struct {
	ID        int32
	BootEpoch uint64
	Fenced    bool
}

func (c *FenceBroker) kind() Kind { return KindFenceBroker }

func (c *FenceBroker) fields(x *codec) { x.i32(&c.ID); x.u64(&c.BootEpoch); x.boolean(&c.Fenced) }

func (c *FenceBroker) apply(d *draft) Result {
	old := d.image.Broker(c.ID)
	if old == nil {
		return refuse(kerr.BrokerIDNotRegistered, "broker %d is not registered", c.ID)
	}
	if old.BootEpoch != c.BootEpoch {
		return refuse(kerr.StaleBrokerEpoch, "broker %s is at boot epoch %d, not %d", old.Display(), old.BootEpoch, c.BootEpoch)
	}
	if old.Fenced == c.Fenced {
		return Result{BrokerID: c.ID}
	}
	b := *old
	b.Fenced = c.Fenced
	d.putBroker(&b)
	return Result{BrokerID: c.ID}
}

// CordonBroker stops or resumes assigning new replicas, leaderships and partitions to a broker.
// Existing ones stay. The setting survives restarts of the broker.
type CordonBroker struct {
	ID       int32
	Cordoned bool
}

func (c *CordonBroker) kind() Kind { return KindCordonBroker }

func (c *CordonBroker) fields(x *codec) { x.i32(&c.ID); x.boolean(&c.Cordoned) }

func (c *CordonBroker) apply(d *draft) Result {
	old := d.image.Broker(c.ID)
	if old == nil {
		return refuse(kerr.BrokerIDNotRegistered, "broker %d is not registered", c.ID)
	}
	if old.Cordoned != c.Cordoned {
		b := *old
		b.Cordoned = c.Cordoned
		d.putBroker(&b)
	}
	return Result{BrokerID: c.ID}
}

// labelsLevel is the feature level that introduces broker labels.
const labelsLevel = 2

// HasLabels reports whether the cluster's level allows [LabelBroker].
func (i *Image) HasLabels() bool { return i.level >= labelsLevel }

// LabelBroker sets a broker's display name, which survives restarts of the broker.
type LabelBroker struct {
	ID    int32
	Label string
}

func (c *LabelBroker) kind() Kind { return KindLabelBroker }

func (c *LabelBroker) level() uint32 { return labelsLevel }

func (c *LabelBroker) fields(x *codec) { x.i32(&c.ID); x.str(&c.Label) }

func (c *LabelBroker) apply(d *draft) Result {
	old := d.image.Broker(c.ID)
	if old == nil {
		return refuse(kerr.BrokerIDNotRegistered, "broker %d is not registered", c.ID)
	}
	if len(c.Label) > maxNameBytes {
		return refuse(kerr.InvalidRequest, "a label can have at most %d bytes", maxNameBytes)
	}
	if old.Label != c.Label {
		b := *old
		b.Label = c.Label
		d.putBroker(&b)
	}
	return Result{BrokerID: c.ID}
}

// RemoveBroker removes a fenced broker that is not a member of any shard.
type RemoveBroker struct{ ID int32 }

func (c *RemoveBroker) kind() Kind { return KindRemoveBroker }

func (c *RemoveBroker) fields(x *codec) { x.i32(&c.ID) }

func (c *RemoveBroker) apply(d *draft) Result {
	b := d.image.Broker(c.ID)
	if b == nil {
		return refuse(kerr.BrokerIDNotRegistered, "broker %d is not registered", c.ID)
	}
	if !b.Fenced {
		return refuse(kerr.InvalidRequest, "broker %s is not fenced; stop it first", b.Display())
	}
	for _, s := range d.image.shards {
		if _, ok := s.Replica(c.ID); ok {
			return refuse(kerr.InvalidRequest, "broker %s still has a replica of shard %d; 'chronik cluster remove %d' removes its replicas", b.Display(), s.ID, c.ID)
		}
	}
	d.image.brokers = slices.DeleteFunc(slices.Clone(d.image.brokers), func(b *Broker) bool { return b.ID == c.ID })
	d.keepSuperUsers()
	return Result{BrokerID: c.ID}
}

// putBroker inserts or replaces a broker.
func (d *draft) putBroker(b *Broker) {
	bs := d.image.brokers
	at, found := slices.BinarySearchFunc(bs, b.ID, func(b *Broker, id int32) int { return cmp.Compare(b.ID, id) })
	if found {
		bs = slices.Clone(bs)
		bs[at] = b
	} else {
		bs = with(bs, at, b)
	}
	d.image.brokers = bs
}

func validName(s string) bool { return s != "" && len(s) <= maxNameBytes }
