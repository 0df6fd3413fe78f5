package e2e

import (
	"fmt"
	"testing"

	"chronik/internal/tier"
)

// metaRole returns the role of a node's replica of the metadata, empty if it has
// none or the status cannot be had.
func (n *node) metaRole(t *testing.T, id string) string {
	t.Helper()
	for _, s := range n.clusterStatus(t).Shards {
		for _, r := range s.Replicas {
			if s.Kind == "meta" && fmt.Sprint(r.Node) == id {
				return r.Role
			}
		}
	}
	return ""
}

// Goal: a voter of the metadata that was paused for too long finds out that another
// votes in its place, gets a new copy and goes on, without anybody's help. Method:
// SIGSTOP and SIGCONT, with a short patience.
func TestPausedVoterStartsAgainByItself(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	flags := []string{"--replace-voter-after", "1s"}
	c := startTrio(t, flags...)
	late := c.add()
	id := late.Fact("node_id")
	kafka, admin := freeAddr(t), freeAddr(t)
	c.nodes[2].stop(t)
	// With ports of its own, so that it is found after it has started again.
	c.nodes[2] = startNode(t, c.dirs[2], append(flags, "--join", c.gossip[0], "--gossip-addr", c.gossip[2], "--kafka-addr", kafka, "--admin-addr", admin)...)
	paused := c.nodes[2]
	own := paused.Fact("node_id")
	paused.Pause()
	eventually(t, "the late node votes instead", func() bool {
		return late.metaRole(t, own) == "" && late.metaRole(t, id) == "voter"
	})
	paused.Resume()
	eventually(t, "it follows again", func() bool { return paused.metaRole(t, own) != "" && late.metaRole(t, own) != "" })
	paused.awaitLog(t, "restarting the node")
	eventually(t, "it is ready", func() bool { return len(paused.clusterStatus(t).Nodes) == 4 })
	paused.chronik(t, "a\n", "produce", "t").ok(t)
	for _, n := range append(c.nodes[:], late) {
		n.stop(t)
	}
}
