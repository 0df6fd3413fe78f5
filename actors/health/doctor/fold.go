package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"chronik/protocol/adminapi"
)

// An unreachable node affects every shard with a replica on it, and each leader of such a shard
// reports it. Folding reports this one cause once.

// fold merges the effects of an unreachable node into the finding about that node. It also combines
// the shards that are leaderless because of the same unreachable nodes into one finding.
func fold(all []adminapi.Finding, names Names) []adminapi.Finding {
	out := make([]adminapi.Finding, 0, len(all))
	about := make(map[string]int) // index in out of the finding about a node, by subject
	for _, kind := range []string{adminapi.KindSilentNode, adminapi.KindCutLink} {
		for i := range all {
			f := &all[i]
			if f.Kind != kind {
				continue
			}
			if at, known := about[f.Subject]; known {
				absorb(&out[at], f)
				continue
			}
			about[f.Subject] = len(out)
			out = append(out, *f)
		}
	}
	for i := range all {
		f := &all[i]
		switch f.Kind {
		case adminapi.KindSilentNode, adminapi.KindCutLink:
			continue
		case adminapi.KindUnderReplicated:
			explained := len(f.Missing) > 0
			for _, n := range f.Missing {
				_, known := about[nodeSubject(n)]
				explained = explained && known
			}
			if explained {
				for _, n := range f.Missing {
					absorb(&out[about[nodeSubject(n)]], f)
				}
				continue
			}
		case adminapi.KindLeaderless:
			if at := slices.IndexFunc(out, func(o adminapi.Finding) bool { return sameLoss(&o, f) }); at >= 0 {
				absorb(&out[at], f)
				nameShards(&out[at], names)
				continue
			}
		}
		out = append(out, *f)
	}
	return out
}

// Silence returns the finding for a node that does not report its health.
func Silence(id int32, name, why string) adminapi.Finding {
	return adminapi.Finding{
		Kind: adminapi.KindSilentNode, Subject: nodeSubject(id), Nodes: []int32{}, Topics: []adminapi.TopicPartitions{}, Groups: []string{},
		Problem: Names{id: name}.Nodes(id) + " does not report its health: " + why,
		Advice:  SilenceAdvice,
	}
}

// SilenceAdvice is the remedy for a node that does not respond.
const SilenceAdvice = "check that the node is running, and read its log; if it is permanently lost, run 'chronik cluster remove'"

func nodeSubject(id int32) string { return fmt.Sprintf("node %d", id) }

// sameLoss reports whether two findings are about shards that lack the same unreachable voters.
func sameLoss(a, b *adminapi.Finding) bool {
	return a.Kind == b.Kind && len(a.Missing) > 0 && slices.Equal(a.Missing, b.Missing)
}

// nameShards rewrites a finding about one leaderless shard to cover all shards that it has
// absorbed.
func nameShards(f *adminapi.Finding, names Names) {
	f.Shard, f.Subject = 0, "shards without "+nodesText(f.Missing)
	f.Problem = fmt.Sprintf("%d shards have no leader: they have no quorum without %s", len(f.Shards), names.Nodes(f.Missing...))
}

func nodesText(ids []int32) string {
	return strings.Trim(strings.ReplaceAll(fmt.Sprint(ids), " ", ", "), "[]")
}

// absorb adds to f the reporters, impact and start time of another finding with the same cause.
func absorb(f, other *adminapi.Finding) {
	f.Nodes = union(f.Nodes, other.Nodes, cmp.Compare[int32])
	if f.Shards = union(shardsOf(f), shardsOf(other), cmp.Compare[uint64]); len(f.Shards) == 1 && f.Shards[0] == f.Shard {
		f.Shards = nil
	}
	f.Groups = union(f.Groups, other.Groups, strings.Compare)
	topics := slices.Clone(f.Topics)
	for _, t := range other.Topics {
		i, known := slices.BinarySearchFunc(topics, t, func(a, b adminapi.TopicPartitions) int { return cmp.Compare(a.Topic, b.Topic) })
		if !known {
			topics = slices.Insert(topics, i, t)
			continue
		}
		topics[i].Partitions = union(topics[i].Partitions, t.Partitions, cmp.Compare[int32])
	}
	f.Topics = topics
	if f.Since.IsZero() || !other.Since.IsZero() && other.Since.Before(f.Since) {
		f.Since = other.Since
	}
}

func shardsOf(f *adminapi.Finding) []uint64 {
	if f.Shard != 0 && len(f.Shards) == 0 {
		return []uint64{f.Shard}
	}
	return f.Shards
}

// union returns the sorted elements of a and b without duplicates.
func union[T comparable](a, b []T, order func(a, b T) int) []T {
	out := slices.Concat(a, b)
	slices.SortFunc(out, order)
	if out = slices.Compact(out); out == nil && (a != nil || b != nil) {
		return []T{}
	}
	return out
}
