package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/broker"
	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/group"
	"chronik/cmd/chronik/internal/produce"
	"chronik/internal/tier"
)

// Goal: right after the death of a group's coordinator the group can be asked for,
// though the others still name the dead node. Method: kill -9 the coordinator, three
// times.
func TestGroupIsFoundRightAfterItsCoordinatorDied(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := startTrio(t)
	c.nodes[0].chronik(t, lines(10), "produce", "t").ok(t)
	c.nodes[0].chronik(t, "", "consume", "t", "-g", "g", "--from-beginning", "-n", "10").ok(t)
	for range 3 {
		coordinator := fmt.Sprint(into[group.Description](t, c.nodes[0].chronik(t, "", "group", "describe", "g", "--json")).Coordinator)
		i := slices.IndexFunc(c.nodes[:], func(n *node) bool { return n.Fact("node_id") == coordinator })
		require.NoError(t, c.nodes[i].Kill())
		d := into[group.Description](t, c.nodes[(i+1)%3].chronik(t, "", "group", "describe", "g", "--json"))
		require.NotEqual(t, coordinator, fmt.Sprint(d.Coordinator))
		require.Zero(t, d.TotalLag)
		require.Contains(t, c.nodes[(i+1)%3].chronik(t, "", "group", "list").ok(t).out, "g ")
		c.nodes[i] = startNode(t, c.dirs[i], "--join", strings.Join(c.gossip[:], ","), "--gossip-addr", c.gossip[i])
	}
}

// R20. Goal: after the loss of two nodes of three for good, the third goes on with
// all that it has, takes writes, and grows to three again. Method: the released
// program; two nodes are killed under load and lose their disks.
func TestRecoverFromTheLossOfAMajority(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := startTrio(t)
	first := c.nodes[0]
	first.chronik(t, "", "topic", "create", "t", "-p", "6", "-r", "3").ok(t)
	s := into[produce.Summary](t, first.chronik(t, lines(3000), "produce", "t", "--json"))
	require.EqualValues(t, 3000, s.Acknowledged)
	first.chronik(t, "", "consume", "t", "-g", "g", "--from-beginning", "-n", "1000").ok(t)

	doctor := func(args ...string) result {
		return subprocess(t, append([]string{"doctor"}, args...)...)
	}
	doctor("inspect", "--data-dir", c.dirs[0]).fails(t, cli.ExitFailure, "stop the node first")
	doctor("recover-shard", "--data-dir", c.dirs[0], "--all").fails(t, cli.ExitFailure, "stop the node first")
	doctor("recover-shard", "--data-dir", c.dirs[0]).fails(t, cli.ExitUsage, "--shard or --all")
	doctor("inspect", "--data-dir", t.TempDir()).fails(t, cli.ExitFailure, "it is not a chronik data directory")

	// Each of the survivors has everything that was acknowledged only if it was
	// in the majority of each write: wait until the first has.
	eventually(t, "the first node is level", func() bool {
		for _, sh := range first.clusterStatus(t).Shards {
			for _, r := range sh.Replicas {
				if r.LagEntries == nil && sh.Leader != r.Node || r.LagEntries != nil && *r.LagEntries > 0 {
					return false
				}
			}
		}
		return true
	})
	for _, i := range []int{1, 2, 0} {
		require.NoError(t, c.nodes[i].Kill())
	}

	// While two nodes are there, nothing is to be recovered; the shorter one of
	// two is refused.
	survey := filepath.Join(t.TempDir(), "second.json")
	writeFile(t, survey, doctor("inspect", "--data-dir", c.dirs[1], "--json").ok(t).out)
	doctor("recover-shard", "--data-dir", c.dirs[0], "--shard", "1", "--survivor", survey).fails(t, cli.ExitFailure, "2 of its 3 voters survived, which is a majority")
	require.NoError(t, os.RemoveAll(c.dirs[1]))
	require.NoError(t, os.RemoveAll(c.dirs[2]))

	own := into[broker.Survey](t, doctor("inspect", "--data-dir", c.dirs[0], "--json"))
	require.Contains(t, doctor("inspect", "--data-dir", c.dirs[0]).ok(t).out, "LAST TERM")
	would := into[broker.Recovery](t, doctor("recover-shard", "--data-dir", c.dirs[0], "--all", "--dry-run", "--json"))
	require.Len(t, would.Shards, len(own.Replicas))
	require.Equal(t, own, into[broker.Survey](t, doctor("inspect", "--data-dir", c.dirs[0], "--json")), "a dry run changes nothing")
	// Another survivor with more of one shard.
	other := own
	other.Node, other.Name, other.Label, other.Replicas = 99, "hash", "other", slices.Clone(own.Replicas)
	other.Replicas[2].LastIndex++
	longer := other.Replicas[2].Shard
	raw, err := json.Marshal(other)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(survey, raw, 0o600))
	one := []string{"recover-shard", "--data-dir", c.dirs[0], "--shard", fmt.Sprint(longer), "--survivor", survey, "--dry-run"}
	doctor(one...).fails(t, cli.ExitFailure, fmt.Sprintf("shard %d: node 99 (other) has more", longer))
	doctor(append(one, "--force")...).ok(t)
	doctor("recover-shard", "--data-dir", c.dirs[0], "--shard", "9999").fails(t, cli.ExitFailure, "it does not exist in this node's metadata")
	all := into[broker.Recovery](t, doctor("recover-shard", "--data-dir", c.dirs[0], "--all", "--survivor", survey, "--dry-run", "--json"))
	require.Len(t, all.Shards, len(would.Shards)-1)
	require.Len(t, all.Skipped, 1)
	writeFile(t, survey, "{}")
	doctor(one...).fails(t, cli.ExitFailure, "is not the output of 'chronik doctor inspect --json'")

	out := doctor("recover-shard", "--data-dir", c.dirs[0], "--all").ok(t).out
	require.Contains(t, out, "shard 1 (meta) recovered from replica")
	require.Contains(t, out, "topics: t")
	require.Contains(t, out, "are lost")
	// Again, as after an interruption: the metadata are done.
	require.Contains(t, doctor("recover-shard", "--data-dir", c.dirs[0], "--all").ok(t).out, "skipped shard 1: 1 of its 1 voters survived")
	require.Len(t, into[broker.Survey](t, doctor("inspect", "--data-dir", c.dirs[0], "--json")).Recovering, len(would.Shards)-1)

	alone := startNode(t, c.dirs[0], "--gossip-addr", c.gossip[0], "--join", c.gossip[1])
	require.Equal(t, 3000, strings.Count(alone.chronik(t, "", "consume", "t", "--until-end", "--from-beginning").ok(t).out, "\n"))
	rest := alone.chronik(t, "", "consume", "t", "-g", "g", "--until-end").ok(t)
	require.Equal(t, 2000, strings.Count(rest.out, "\n"), "the group's commits are there: %s\n%s", rest.err, alone.chronik(t, "", "group", "describe", "g").out)
	s = into[produce.Summary](t, alone.chronik(t, lines(500), "produce", "t", "--json"))
	require.EqualValues(t, 500, s.Acknowledged)

	// A restart, and a crash, change nothing.
	require.NoError(t, alone.Kill())
	alone = startNode(t, c.dirs[0], "--gossip-addr", c.gossip[0], "--join", c.gossip[1])
	for _, id := range []int32{1, 2, 3} {
		if fmt.Sprint(id) != alone.Fact("node_id") {
			eventually(t, fmt.Sprintf("node %d is removed", id), func() bool {
				return alone.admin(t, "cluster", "remove", fmt.Sprint(id)).code == 0
			})
		}
	}
	var late [2]*node
	for i := range late {
		late[i] = startNode(t, t.TempDir(), "--join", c.gossip[0])
	}
	alone.chronik(t, lines(500), "produce", "t").ok(t)
	eventually(t, "all shards have three voters in sync", func() bool {
		st := alone.clusterStatus(t)
		for _, sh := range st.Shards {
			voters := 0
			for _, r := range sh.Replicas {
				if r.Role == "voter" && r.InSync != nil && *r.InSync {
					voters++
				}
			}
			if voters < 3 {
				return false
			}
		}
		return len(st.Shards) > 0
	})
	// The one that all came from may go now.
	require.NoError(t, alone.Kill())
	eventually(t, "the new nodes serve everything", func() bool {
		return strings.Count(late[0].chronik(t, "", "consume", "t", "--until-end", "--from-beginning").out, "\n") == 4000
	})
	for _, n := range late {
		n.stop(t)
	}
}

// "doctor inspect" calls a stopped node by its --name, like the commands that query a running one.
func TestDoctorInspectPrintsTheConfiguredName(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	dir := t.TempDir()
	n := startNode(t, dir, "--name", "kafka-0")
	eventually(t, "the name is in the metadata", func() bool { return n.clusterStatus(t).Nodes[0].Label == "kafka-0" })
	n.stop(t)
	require.Contains(t, chronik(t, "", "doctor", "inspect", "--data-dir", dir).ok(t).out, "node 1 (kafka-0) of cluster ")
}
