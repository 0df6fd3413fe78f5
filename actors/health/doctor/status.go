package doctor

import (
	"fmt"
	"slices"
	"strings"

	"chronik/cluster/metafsm"
	"chronik/cluster/placement"
	"chronik/cluster/raft"
	"chronik/protocol/adminapi"
)

// Problems describes the cluster's current problems, the most severe first. Unlike findings, they
// are reported however briefly they have lasted.
func Problems(c *adminapi.Cluster, image *metafsm.Image) []string {
	var none, bad, away, few, behind []string
	unreached, there := make(map[int32]bool), make(map[int32]bool)
	for i := range c.Nodes {
		switch n := &c.Nodes[i]; {
		case n.Fenced && n.BootEpoch == 0:
			away = append(away, fmt.Sprintf("node %d (%s) has not started yet", n.ID, n.Name))
		case n.Fenced:
			away = append(away, fmt.Sprintf("node %d (%s) is away", n.ID, n.Name))
		case !n.LinkUp:
			unreached[n.ID] = true
			away = append(away, fmt.Sprintf("node %d (%s) is not reached by node %d", n.ID, n.Name, c.Node))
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
		bad = append(bad, Offline(s)...)
		f, b := members(s, image, unreached)
		few, behind = append(few, f...), append(behind, b...)
	}
	out := slices.Concat(none, bad, away, few, behind, rackProblems(image))
	if len(c.Nodes) == 2 {
		out = append(out, "a cluster of two nodes tolerates the loss of none: a majority of two is both")
	}
	for i := range c.Nodes {
		if n := &c.Nodes[i]; n.Cordoned {
			out = append(out, fmt.Sprintf("node %d (%s) is drained and gets nothing new until 'chronik cluster undrain %d'", n.ID, n.Name, n.ID))
		}
	}
	if c.UpgradeTo > c.Level {
		out = append(out, fmt.Sprintf("all nodes support level %d, the cluster is at %d: 'chronik cluster features upgrade' raises it, and there is no way back", c.UpgradeTo, c.Level))
	}
	if uneven := placement.EvenLeaders(image); len(uneven) > 0 {
		out = append(out, fmt.Sprintf("preferred leaders are uneven: %s would make them even ('chronik cluster rebalance')", changes(len(uneven))))
	}
	return append(out, wanting(image)...)
}

// wanting describes the nodes that have fewer replicas than others, such as one that has just
// joined.
func wanting(image *metafsm.Image) (out []string) {
	named := make(map[int32]bool)
	for _, r := range placement.EvenReplicas(image) {
		if !named[r.To] && !r.Spreads {
			named[r.To] = true
			out = append(out, fmt.Sprintf("node %d has fewer replicas than others: 'chronik cluster rebalance' gives it its share", r.To))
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
	sentence = fmt.Sprintf("shard %d (%s, %d partitions) has no leader: %d of its %d voters are there", s.ID, s.Kind, s.Partitions, live, voters)
	if lost = live <= voters/2; lost {
		sentence += ", which is no majority"
	}
	return sentence, lost
}

// Offline describes a shard's corrupt and diverged replicas.
func Offline(s *adminapi.Shard) (out []string) {
	whole := 0
	for _, r := range s.Replicas {
		if r.Damaged == 0 && !r.Diverged {
			whole++
		}
	}
	if len(s.Divided) > 0 {
		out = append(out, fmt.Sprintf("shard %d: the replicas on nodes %s have different states, and no majority says which is right", s.ID, strings.Trim(fmt.Sprint(s.Divided), "[]")))
	}
	for _, r := range s.Replicas {
		switch {
		case r.Diverged:
			out = append(out, fmt.Sprintf("shard %d: the replica on node %d has another state than the others and serves nothing: have node %d removed, and let it join again with an empty data directory", s.ID, r.Node, r.Node))
		case r.Damaged == 0:
		case whole > 0:
			out = append(out, fmt.Sprintf("shard %d: on node %d the files of %s are damaged and are being rebuilt", s.ID, r.Node, Partitions(r.Damaged)))
		case len(s.Replicas) == 1:
			out = append(out, fmt.Sprintf("shard %d: on node %d the files of %s are damaged, and no other node has them: they stay offline", s.ID, r.Node, Partitions(r.Damaged)))
		default:
			out = append(out, fmt.Sprintf("shard %d: on node %d the files of %s are damaged, as are others on all other nodes", s.ID, r.Node, Partitions(r.Damaged)))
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
		b := image.Broker(r.Node)
		switch {
		case r.Role == "leaving":
			behind = append(behind, fmt.Sprintf("shard %d: the replica on node %d is leaving", s.ID, r.Node))
		case b == nil || b.Fenced || unreached[r.Node]:
		case r.Role == "non-voter" && s.Kind != metafsm.Meta.String():
			behind = append(behind, fmt.Sprintf("shard %d: the replica on node %d is being filled%s", s.ID, r.Node, lag(&r)))
		case r.InSync == nil || *r.InSync:
		case !isBehind(&r):
			behind = append(behind, fmt.Sprintf("shard %d: the replica on node %d does not answer", s.ID, r.Node))
		default:
			behind = append(behind, fmt.Sprintf("shard %d: the replica on node %d is behind%s", s.ID, r.Node, lag(&r)))
		}
	}
	if voters < s.Factor {
		few = append(few, fmt.Sprintf("shard %d (%s) has %d of the %d voters that it wants", s.ID, s.Kind, voters, s.Factor))
	}
	return few, behind
}

// isBehind reports whether an out-of-sync replica is lagging. Otherwise it is unresponsive.
func isBehind(r *adminapi.Replica) bool {
	return r.LagEntries != nil && *r.LagEntries > raft.LevelWithin
}

func lag(r *adminapi.Replica) string {
	if f := r.Fill; f != nil && f.ETASeconds != nil {
		return fmt.Sprintf(": %d of about %d MB are there, %.0f s left", f.BytesDone/1e6, f.BytesTotal/1e6, *f.ETASeconds)
	}
	if r.LagEntries == nil {
		return ""
	}
	return fmt.Sprintf(", %d entries are missing", *r.LagEntries)
}
