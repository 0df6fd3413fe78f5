package doctor

import (
	"fmt"
	"slices"

	"chronik/cluster/metafsm"
	"chronik/cluster/placement"
	"chronik/cluster/raft"
	"chronik/protocol/adminapi"
)

// Problems describes the cluster's current problems, the most severe first. Unlike findings, they
// are reported however briefly they have lasted.
func Problems(c *adminapi.Cluster, image *metafsm.Image) []string {
	var none, bad, away, few, behind []string
	names := NamesOf(image)
	unreached, there := make(map[int32]bool), make(map[int32]bool)
	for i := range c.Nodes {
		switch n := &c.Nodes[i]; {
		case n.Fenced && n.BootEpoch == 0:
			away = append(away, names.Nodes(n.ID)+" has not started yet")
		case n.Fenced:
			away = append(away, names.Nodes(n.ID)+" is down or unreachable")
		case !n.LinkUp:
			unreached[n.ID] = true
			away = append(away, names.Nodes(n.ID)+" is unreachable from "+names.Nodes(c.Node))
		default:
			there[n.ID] = true
		}
	}
	for i := range c.Shards {
		s := &c.Shards[i]
		if s.Leader < 0 {
			sentence, _ := Leaderless(s, func(node int32) bool { return there[node] })
			none = append(none, sentence)
		}
		bad = append(bad, Offline(s, names)...)
		f, b := members(s, image, unreached)
		few, behind = append(few, f...), append(behind, b...)
	}
	out := slices.Concat(none, bad, away, few, behind, rackProblems(image))
	if len(c.Nodes) == 2 {
		out = append(out, "a two-node cluster tolerates no node failure: a quorum needs both nodes")
	}
	for i := range c.Nodes {
		if n := &c.Nodes[i]; n.Cordoned {
			out = append(out, fmt.Sprintf("%s is drained and gets no leaders or replicas until you run 'chronik cluster undrain %d'", names.Nodes(n.ID), n.ID))
		}
	}
	if c.UpgradeTo > c.Level {
		out = append(out, fmt.Sprintf("all nodes support feature level %d, but the cluster is at %d: run 'chronik cluster features upgrade' to raise it; this cannot be undone", c.UpgradeTo, c.Level))
	}
	if uneven := placement.EvenLeaders(image); len(uneven) > 0 {
		out = append(out, fmt.Sprintf("preferred leaders are uneven: run 'chronik cluster rebalance' to balance them with %s", changes(len(uneven))))
	}
	return append(out, underused(image)...)
}

// underused describes the nodes that have fewer replicas than others, such as one that has just
// joined.
func underused(image *metafsm.Image) (out []string) {
	named := make(map[int32]bool)
	for _, r := range placement.EvenReplicas(image) {
		if !named[r.To] && !r.Spreads {
			named[r.To] = true
			out = append(out, image.NodeName(r.To)+" has fewer replicas than other nodes: run 'chronik cluster rebalance'")
		}
	}
	return out
}

func changes(n int) string {
	if n == 1 {
		return "1 change"
	}
	return fmt.Sprintf("%d changes", n)
}

// Leaderless describes a shard without a leader. lost reports whether its available voters are too
// few for a quorum.
func Leaderless(s *adminapi.Shard, isThere func(node int32) bool) (sentence string, lost bool) {
	voters, live := 0, 0
	for _, r := range s.Replicas {
		if r.Role == "non-voter" {
			continue
		}
		voters++
		if isThere(r.Node) {
			live++
		}
	}
	sentence = fmt.Sprintf("shard %d (%s, %s) has no leader: %d of %d voters available", s.ID, s.Kind, Partitions(s.Partitions), live, voters)
	if lost = live <= voters/2; lost {
		sentence += ", which is not a quorum"
	}
	return sentence, lost
}

// Offline describes a shard's corrupt and diverged replicas.
func Offline(s *adminapi.Shard, names Names) (out []string) {
	whole := 0
	for _, r := range s.Replicas {
		if r.Damaged == 0 && !r.Diverged {
			whole++
		}
	}
	if len(s.Divided) > 0 {
		out = append(out, fmt.Sprintf("shard %d: the replicas on %s have diverged, with no majority for any state: run 'chronik cluster compare'", s.ID, names.Nodes(s.Divided...)))
	}
	for _, r := range s.Replicas {
		node := names.Nodes(r.Node)
		corrupt := fmt.Sprintf("shard %d: the files of %s on %s are corrupt", s.ID, Partitions(r.Damaged), node)
		switch {
		case r.Diverged:
			out = append(out, fmt.Sprintf("shard %d: the replica on %s has diverged from the others and is offline: remove the node, then rejoin it with an empty data directory", s.ID, node))
		case r.Damaged == 0:
		case whole > 0:
			out = append(out, corrupt+" and are being rebuilt")
		case len(s.Replicas) == 1:
			out = append(out, corrupt+", and there is no other replica: the data stays offline")
		default:
			out = append(out, corrupt+", and no other replica of the shard is fully intact")
		}
	}
	return out
}

// Partitions returns "1 partition" or "n partitions".
func Partitions(n int) string {
	if n == 1 {
		return "1 partition"
	}
	return fmt.Sprintf("%d partitions", n)
}

// members describes a shard's replicas that are missing, lagging, joining or leaving. It skips
// those on unreachable nodes, which are reported once per node.
func members(s *adminapi.Shard, image *metafsm.Image, unreached map[int32]bool) (few, behind []string) {
	voters := 0
	for _, r := range s.Replicas {
		if r.Role == "voter" {
			voters++
		}
		b, state := image.Broker(r.Node), ""
		switch {
		case r.Role == "leaving":
			state = "is being removed"
		case b == nil || b.Fenced || unreached[r.Node]:
		case r.Role == "non-voter" && s.Kind != metafsm.Meta.String():
			state = "is catching up" + lag(&r)
		case r.InSync == nil || *r.InSync:
		case !isBehind(&r):
			state = "does not respond"
		default:
			state = "is lagging" + lag(&r)
		}
		if state != "" {
			behind = append(behind, fmt.Sprintf("shard %d: the replica on %s %s", s.ID, image.NodeName(r.Node), state))
		}
	}
	if voters < s.Factor {
		few = append(few, fmt.Sprintf("shard %d (%s) has only %d of %d voters", s.ID, s.Kind, voters, s.Factor))
	}
	return few, behind
}

// isBehind reports whether an out-of-sync replica is lagging. Otherwise it is unresponsive.
func isBehind(r *adminapi.Replica) bool {
	return r.LagEntries != nil && *r.LagEntries > raft.LevelWithin
}

func lag(r *adminapi.Replica) string {
	if f := r.Fill; f != nil && f.ETASeconds != nil {
		return fmt.Sprintf(": %d of about %d MB copied, %.0f s left", f.BytesDone/1e6, f.BytesTotal/1e6, *f.ETASeconds)
	}
	if r.LagEntries == nil {
		return ""
	}
	return fmt.Sprintf(": %d entries behind", *r.LagEntries)
}
