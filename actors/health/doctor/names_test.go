package doctor

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/cluster/metafsm"
	"chronik/cluster/metafsm/metatest"
	"chronik/protocol/adminapi"
)

// Every problem and finding that mentions a node adds its configured name, never its internal one.
func TestNodesAreCalledByTheirConfiguredNames(t *testing.T) {
	t.Parallel()
	m, apply := metatest.New(t)
	apply(&metafsm.InitCluster{ClusterID: "c", MetaShard: 1, Members: []metafsm.Member{{Name: "hash1", ReplicaID: 1}, {Name: "hash2", ReplicaID: 2}, {Name: "hash3", ReplicaID: 3}}})
	for id := range int32(3) {
		apply(&metafsm.RegisterBroker{Name: fmt.Sprint("hash", id+1), BootEpoch: 1, MaxLevel: metafsm.MaxLevel})
	}
	apply(&metafsm.SetLevel{Level: metafsm.MaxLevel})
	for id := range int32(3) {
		apply(&metafsm.LabelBroker{ID: id + 1, Label: fmt.Sprint("kafka-", id+1)})
	}

	broken := shard(1, 2)
	*broken.Replicas[0].LagEntries, broken.Replicas[1].Damaged, broken.Replicas[2].Diverged, broken.Divided = 1<<30, 1, true, []int32{1, 2}
	texts := Problems(&adminapi.Cluster{Node: 1, Shards: []adminapi.Shard{broken.Shard}, Nodes: []adminapi.Node{
		{ID: 1, Name: "hash1", LinkUp: true, Cordoned: true}, {ID: 2, Name: "hash2"}, {ID: 3, Name: "hash3", Fenced: true, BootEpoch: 1},
	}}, m.Image())

	lost := func(id uint64) Shard {
		return Shard{Shard: adminapi.Shard{ID: id}, Leaderless: "no leader", Lost: true, Away: []int32{2, 3}}
	}
	facts := &Facts{
		Now: noon, Node: 1, Names: NamesOf(m.Image()), Shards: []Shard{broken, lost(6), lost(7)},
		Unreached: []Peer{{ID: 2, Name: "kafka-2", Via: 3}, {ID: 3, Name: "kafka-3"}},
		Members: []Member{
			{ID: 1, Name: "kafka-1", Addrs: []string{"h:1"}, ClusterName: "a", Protection: "1"},
			{ID: 2, Name: "kafka-2", Addrs: []string{"h:1"}, ClusterName: "b", Protection: "0"},
		},
	}
	var r Record
	r.Examine(facts)
	facts.Now = noon.Add(time.Minute)
	local := r.Examine(facts)
	merged := Merge([]*adminapi.Diagnosis{{
		Node: 1, Label: "kafka-1", Peers: []adminapi.Peer{{ID: 2, Name: "hash2", Label: "kafka-2"}, {ID: 3, Name: "hash3", Label: "kafka-3"}},
		Findings: []adminapi.Finding{
			{Kind: adminapi.KindLeaderless, Subject: "shard 6", Shard: 6, Missing: []int32{2, 3}},
			{Kind: adminapi.KindLeaderless, Subject: "shard 7", Shard: 7, Missing: []int32{2, 3}},
			Silence(3, "kafka-3", "connection refused"),
		},
	}})
	for _, f := range append(local, merged...) {
		texts = append(texts, f.Problem, f.Advice)
	}
	all := strings.Join(texts, "\n")
	require.NotContains(t, all, "hash")
	mentions := regexp.MustCompile(`nodes? (\d+)( \(kafka-\d\))?`).FindAllStringSubmatch(all, -1)
	require.Greater(t, len(mentions), 20, all)
	for _, mention := range mentions {
		require.Equal(t, fmt.Sprintf(" (kafka-%s)", mention[1]), mention[2], all)
	}
}
