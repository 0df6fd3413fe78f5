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

// errIncompleteBootstrap ends a start that waits for a cluster that never came to life. The next one
// forms or joins another.
var errIncompleteBootstrap = errors.New("abandoning an incomplete bootstrap: most founding nodes are in another cluster, and no data was stored")

// abandonBootstrap makes the node a new one if the cluster that it has founded can never come
// to life: this node had decided, and died or was not seen, before the others knew, who then
// formed another cluster. It returns errIncompleteBootstrap if so.
func (l *Manager) abandonBootstrap() error {
	if !l.isBootstrapIncomplete() {
		return nil
	}
	if err := l.Dir.Leave(nil); err != nil {
		return err
	}
	return fmt.Errorf("%w (cluster %s)", errIncompleteBootstrap, l.ClusterID())
}

// isBootstrapIncomplete needs both: that the others cannot have decided anything, and that nothing here
// says that they did. Their data directories may have been set back to before the cluster was
// formed, and then this node has the only copy of it.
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

// absentVoters says which voters of the metadata are not there, as the end of a sentence.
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

// metaVoters returns the names of the nodes that vote on the metadata, as far as they are known.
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
