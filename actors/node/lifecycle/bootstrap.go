package lifecycle

import (
	"context"
	"encoding/base64"
	"fmt"
	"sync"
	"time"

	"chronik/actors/control/formation"
	"chronik/actors/node/datadir"
	"chronik/actors/peers/discovery"
)

// form bootstraps or joins a cluster, unless the node already belongs to one. A bootstrap waits for
// Options.Expect nodes.
func (l *Manager) form(ctx context.Context) error {
	if l.ClusterID() != "" {
		return nil
	}
	m, err := l.awaitMembership(ctx)
	if err != nil {
		return err
	}
	err = l.saveMembership(func(id *datadir.Identity) {
		id.ClusterID, id.NodeID, id.MetaReplica = m.ClusterID, m.NodeID, m.MetaReplica
		for _, f := range m.Founders {
			id.Founders = append(id.Founders, datadir.Member(f))
		}
		if id.Former == nil && len(id.Founders) == 0 {
			id.Former = &datadir.Former{ClusterID: m.ClusterID} // it may be a known node with a new disk
		}
	})
	if err != nil {
		return err
	}
	l.Peers.Announce(m.ClusterID, 0)
	l.Logger.Info().Str("cluster_id", m.ClusterID).Str("name", l.DisplayName()).Int("founders", len(m.Founders)).Msg("this node is a member of the cluster")
	return nil
}

// saveMembership changes the node's membership. Peers learn of it only once it is durable.
func (l *Manager) saveMembership(change func(id *datadir.Identity)) error {
	if err := l.Dir.Update(change); err != nil {
		return err
	}
	l.SetMembership(new(l.Dir.Identity()))
	return nil
}

// statusInterval is the time between log lines about what startup is waiting for.
const statusInterval = 5 * time.Second

func (l *Manager) logWaiting(reason string) {
	l.Logger.Info().Str("reason", reason).Msg("startup is waiting")
}

// awaitMembership waits until the node belongs to a cluster, and periodically logs why it does not.
func (l *Manager) awaitMembership(ctx context.Context) (formation.Membership, error) {
	var m formation.Membership
	var once sync.Once // a restarted actor decides again
	decided := make(chan struct{})
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	err := l.Form(formation.Options{
		Expect: l.Expect(), NewClusterID: l.newClusterID, Refused: cancel, Status: l.SetStatus, Promised: l.opts.Promised,
		Decided: func(place formation.Membership) { once.Do(func() { m = place; close(decided) }) },
	}, func() formation.ViewChanged { return l.candidates(l.Peers.View()) })
	for began := l.Work.Now(); err == nil; {
		patience := statusInterval
		if l.former == nil { // a rejoining node waits indefinitely
			patience = min(patience, l.opts.FormTimeout-l.Since(began))
		}
		switch {
		case l.Wait(ctx, decided, patience):
			return m, nil
		case ctx.Err() != nil:
			err = context.Cause(ctx)
		case l.former == nil && l.Since(began) >= l.opts.FormTimeout:
			err = fmt.Errorf("no cluster within %v: %s", l.opts.FormTimeout, l.formStatus())
		default:
			l.logWaiting(l.formStatus())
		}
	}
	return formation.Membership{}, err
}

// formStatus returns what a new node waits for, and why it does not join a cluster that it has met.
func (l *Manager) formStatus() string {
	if l.opts.Rejected != nil {
		if reason := l.opts.Rejected(); reason != "" {
			return l.Status() + "; " + reason
		}
	}
	return l.Status()
}

// FormerCluster returns the id of the cluster that the node must rejoin, or "" if it may join any.
func (l *Manager) FormerCluster() string {
	if l.former == nil {
		return ""
	}
	return l.former.ClusterID
}

// newClusterID returns a random id in the form of Kafka's.
func (l *Manager) newClusterID() string {
	var id [16]byte
	l.Random(id[:])
	return base64.RawURLEncoding.EncodeToString(id[:])
}

// Expect returns the number of nodes to bootstrap a cluster with. It is 0 for a rejoining node.
func (l *Manager) Expect() int {
	if l.former != nil {
		return 0
	}
	return l.opts.Expect
}

// ViewChanged receives a new gossip view.
func (l *Manager) ViewChanged(v *discovery.View) {
	if l.formation.Runs() {
		l.formation.Send(l.candidates(v))
	}
}

// candidates converts the live nodes for the formation actor. A rejoining node considers only its
// former cluster.
func (l *Manager) candidates(v *discovery.View) formation.ViewChanged {
	var nodes []formation.Node
	for _, e := range v.Nodes {
		if f := l.former; f != nil && e.ClusterID != f.ClusterID && !e.Self {
			continue
		}
		if e.State == discovery.Alive {
			nodes = append(nodes, formation.Node{Name: e.Name, ClusterID: e.ClusterID, Expect: e.Expect, Addr: e.GossipAddr})
		}
	}
	return formation.ViewChanged{Version: v.Version, Nodes: nodes}
}
