package status

import (
	"context"
	"fmt"
	"slices"
	"time"

	"chronik/actors/health/doctor"
	"chronik/actors/node/changes"
	"chronik/actors/node/core"
	"chronik/actors/peers/discovery"
	"chronik/actors/shards/mover"
	"chronik/actors/shards/progress"
	"chronik/cluster/metafsm"
	"chronik/cluster/placement"
	"chronik/cluster/raft"
	"chronik/protocol/adminapi"
)

// Cluster describes the cluster, with replication progress from the shard leaders. Nodes that do
// not respond within a second are named in the notes.
func (x *Monitor) Cluster(ctx context.Context) (*adminapi.Cluster, error) {
	image, err := x.Served()
	if err != nil {
		if s := x.Status(); s != "" {
			return nil, fmt.Errorf("%w; %s", err, s)
		}
		return nil, err
	}
	known, notes := x.GatherProgress(ctx, image)
	c := &adminapi.Cluster{
		ClusterID: image.ClusterID(), Node: x.ID(), Controller: x.ControllerID(), MetadataVersion: image.Version(),
		Level: image.Level(), UpgradeTo: changes.CommonLevel(image),
		Topics: image.NumTopics(), Partitions: image.NumPartitions(),
		Nodes: []adminapi.Node{}, Shards: []adminapi.Shard{}, Moves: []adminapi.Move{}, Problems: fullDisks(image, known.Full), Notes: notes,
	}
	for _, s := range image.Shards() {
		p, told := known.Shards[s.ID]
		shard := x.shardStatus(image, s, p, told)
		addFills(&shard, known.Fills, x.Work.Now())
		c.Shards = append(c.Shards, shard)
	}
	view := x.Peers.View()
	for _, broker := range image.Brokers() {
		entry, met := view.Find(broker.Name)
		n := nodeStatus(broker, entry, met)
		n.LinkUp = x.IsLinked(broker.Name) || broker.ID == x.ID()
		countShards(c.Shards, &n)
		c.Nodes = append(c.Nodes, n)
	}
	for _, m := range image.Moves() {
		c.Moves = append(c.Moves, moveStatus(image, m, known.Moves))
	}
	if lost := x.lostQuorum(image, c); lost != "" {
		c.Problems = append(c.Problems, lost)
	}
	for _, conflict := range doctor.Conflicts(x.members(image)) {
		c.Problems = append(c.Problems, conflict.Problem)
	}
	c.Problems = append(c.Problems, doctor.Problems(c, image)...)
	return c, nil
}

// addFills adds the progress of snapshot transfers to a shard's replicas, with an ETA based on the
// rate so far.
func addFills(s *adminapi.Shard, fills map[raft.Stored]raft.SnapshotProgress, now time.Time) {
	for i := range s.Replicas {
		f, ok := fills[raft.Stored{ShardID: s.ID, ReplicaID: s.Replicas[i].Replica}]
		if !ok {
			continue
		}
		out := &adminapi.Fill{BytesDone: f.Bytes, BytesTotal: max(f.Total, f.Bytes)}
		if took := now.Sub(f.Started).Seconds(); f.Total > 0 && f.Bytes > 0 && took > 0 {
			out.ETASeconds = new(took * float64(out.BytesTotal-f.Bytes) / float64(f.Bytes))
		}
		s.Replicas[i].Fill = out
	}
}

func nodeStatus(broker *metafsm.Broker, e discovery.Entry, met bool) adminapi.Node {
	n := adminapi.Node{
		ID: broker.ID, Name: broker.Name, Label: core.LabelOf(broker), Rack: broker.Rack, Fenced: broker.Fenced, Cordoned: broker.Cordoned, MaxLevel: broker.MaxLevel, BootEpoch: broker.BootEpoch, Gossip: "unknown",
	}
	for _, l := range broker.Listeners {
		n.KafkaAddr = core.HostPort(l)
	}
	if met {
		n.RaftAddr, n.GossipAddr, n.AdminAddr = e.RaftAddr, e.GossipAddr, e.AdminAddr
		n.Gossip, n.Version = e.State.String(), e.Version
		if !e.LastSeen.IsZero() {
			n.LastSeen = &e.LastSeen
		}
	}
	return n
}

func countShards(shards []adminapi.Shard, n *adminapi.Node) {
	for i := range shards {
		s := &shards[i]
		if s.Kind != metafsm.Meta.String() && s.Leader == n.ID {
			n.Leads++
		}
		if s.Preferred == n.ID {
			n.Preferred++
		}
		for _, r := range s.Replicas {
			if r.Node == n.ID {
				n.Replicas++
			}
		}
	}
}

func (x *Monitor) shardStatus(image *metafsm.Image, s *metafsm.Shard, p progress.Shard, told bool) adminapi.Shard {
	out := adminapi.Shard{
		ID: s.ID, Kind: s.Kind.String(), Level: s.Level, Factor: placement.WantedVoters(image, s, x.Placement()),
		Leader: -1, Preferred: -1, Partitions: s.NumPartitions(), Replicas: []adminapi.Replica{}, Divided: []int32{},
	}
	if s.Kind != metafsm.Meta {
		out.Preferred = s.Replicas[0].NodeID
	}
	if told {
		out.Term, out.LastIndex, out.CommitIndex = p.Term, &p.Last, &p.Commit
		out.Divided = append(out.Divided, p.Divided...)
		if leader, ok := p.Replica(p.Leader); ok {
			out.Leader = leader.NodeID
		}
	} else if leader, err := x.LeaderOf(s.ID); err == nil && (!leader.Fenced || x.Leaders.Reaches(x.ID(), leader.ID)) {
		out.Leader = leader.ID
	}
	for _, r := range s.Replicas {
		ar := adminapi.Replica{Node: r.NodeID, Replica: r.ReplicaID, Role: r.Role.Name()}
		for _, row := range x.Leaders.OfflineOn(r.NodeID, s.ID) {
			ar.Diverged = ar.Diverged || row.Partition == 0
			ar.Damaged += min(int(row.Partition), 1)
		}
		if rp, ok := p.Replica(r.ReplicaID); told && ok {
			lag := p.Last - min(p.Last, rp.Match)
			ar.MatchIndex, ar.LagEntries, ar.InSync = &rp.Match, &lag, &rp.InSync
			if rp.Match == 0 {
				ar.MatchIndex, ar.LagEntries = nil, nil // no acknowledgment in this term
			}
		}
		out.Replicas = append(out.Replicas, ar)
	}
	return out
}

func moveStatus(image *metafsm.Image, m *metafsm.Move, known map[uint64]mover.Status) adminapi.Move {
	out := adminapi.Move{Partition: m.Index, From: m.From, To: m.To, Phase: "pulling"}
	if m.Phase == metafsm.MoveSealed {
		out.Phase = "sealed"
	}
	if t := image.TopicByID(m.Topic); t != nil {
		out.Topic = t.Name
	}
	st, told := known[m.NewID]
	if !told {
		return out
	}
	out.Problem = st.Problem
	if st.Left < 0 {
		return out
	}
	total := st.Bytes + st.Left
	out.BytesDone, out.BytesTotal, out.BytesPerSecond = &st.Bytes, &total, &st.Rate
	if st.Rate > 0 {
		out.ETASeconds = new(float64(st.Left) / st.Rate)
	}
	return out
}

// lostQuorum describes the shards without a quorum in c, this node's view: which nodes are needed,
// how to recover without them, and what that loses. It returns "" if there are none.
func (x *Monitor) lostQuorum(image *metafsm.Image, c *adminapi.Cluster) string {
	there := make(map[int32]bool)
	for i := range c.Nodes {
		n := &c.Nodes[i]
		there[n.ID] = !n.Fenced && n.LinkUp
	}
	var shards []uint64
	var absent []int32
	for i := range c.Shards {
		s := &c.Shards[i]
		if _, lost := doctor.Leaderless(s, func(node int32) bool { return there[node] }); s.Leader >= 0 || !lost {
			continue
		}
		shards = append(shards, s.ID)
		for _, r := range s.Replicas {
			if r.Role != metafsm.NonVoter.Name() && !there[r.Node] && !slices.Contains(absent, r.Node) {
				absent = append(absent, r.Node)
			}
		}
	}
	if len(absent) == 0 {
		return ""
	}
	slices.Sort(absent)
	until := image.NodeName(absent[0]) + " runs again"
	if len(absent) > 1 {
		until = "enough of the nodes " + image.NodeNames(absent...) + " run again"
	}
	return fmt.Sprintf("shards %s have no quorum and reject writes until %s; %s", core.IDs(shards), until, x.RecoveryAdvice(x.Dir.Path))
}

// fullDisk describes a full disk and the remedies.
const fullDisk = "the disk is full or nearly full, so writes are rejected: delete topics or records, shorten retention, or add disk space; writes then resume automatically"

// fullDisks returns one problem line per node with a full disk.
func fullDisks(image *metafsm.Image, nodes []int32) []string {
	out := []string{}
	for _, node := range slices.Sorted(slices.Values(nodes)) {
		out = append(out, fmt.Sprintf("%s: %s", image.NodeName(node), fullDisk))
	}
	return out
}
