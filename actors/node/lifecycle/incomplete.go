package lifecycle

import (
	"errors"
	"fmt"
	"strings"

	"chronik/actors/control/formation"
	"chronik/actors/node/core"
	"chronik/actors/peers/discovery"
	"chronik/cluster/metafsm"
)

// errIncompleteBootstrap aborts a start that waits for a cluster whose bootstrap never completed.
// The next start bootstraps or joins another.
var errIncompleteBootstrap = errors.New("abandoning an incomplete bootstrap: most founding nodes are in another cluster, and no data was stored")

// abandonBootstrap resets the node's identity and returns errIncompleteBootstrap if the cluster
// that it founded can never start. That happens if this node committed to the plan and then crashed
// or became unreachable, and the other founders formed another cluster.
func (l *Manager) abandonBootstrap() error {
	if !l.isBootstrapIncomplete() {
		return nil
	}
	if err := l.Dir.Leave(nil); err != nil {
		return err
	}
	return fmt.Errorf("%w (cluster %s)", errIncompleteBootstrap, l.ClusterID())
}

// isBootstrapIncomplete requires both that the other founders cannot have committed anything and
// that no local state says they did. Their data directories may have been restored to a state
// before the bootstrap, which leaves this node with the only copy of the cluster.
func (l *Manager) isBootstrapIncomplete() bool {
	id := l.Place.Load()
	if len(id.Founders) == 0 || id.NodeID != 0 || len(l.pending) > 0 {
		return false
	}
	if core.HasCluster(l.Image.Load()) {
		return false
	}
	// A log begins with an entry for each founder. The next one comes from a leader.
	if l.Log.LastIndex(core.MetaShard, id.MetaReplica) > uint64(len(id.Founders)) {
		return false
	}
	elsewhere := 0
	for _, f := range id.Founders {
		if l.Peers.Stranger(f.Name) != "" {
			elsewhere++
		}
	}
	return formation.Stillborn(len(id.Founders), elsewhere)
}

// absentVoters lists the metadata voters that are not alive, as the end of a sentence.
func (l *Manager) absentVoters() string {
	var absent []string
	view := l.Peers.View()
	for _, name := range l.metaVoters() {
		e, known := view.Find(name)
		other := l.Peers.Stranger(name)
		name = core.PeerName(l.Image.Load(), name)
		switch {
		case known && e.State == discovery.Alive:
		case other != "":
			absent = append(absent, fmt.Sprintf("%s (in another cluster, %s)", name, other))
		case known && e.GossipAddr != "":
			absent = append(absent, fmt.Sprintf("%s, last seen at %s", name, e.GossipAddr))
		default:
			absent = append(absent, name)
		}
	}
	if len(absent) == 0 {
		return ""
	}
	return "; missing: " + strings.Join(absent, "; ")
}

// metaVoters returns the internal names of the known metadata voters.
func (l *Manager) metaVoters() (names []string) {
	image := l.Image.Load()
	if image == nil || image.Shard(core.MetaShard) == nil {
		for _, f := range l.Place.Load().Founders {
			names = append(names, f.Name)
		}
		return names
	}
	for _, r := range image.Shard(core.MetaShard).Replicas {
		if node := image.Broker(r.NodeID); node != nil && r.Role != metafsm.NonVoter {
			names = append(names, node.Name)
		}
	}
	return names
}
