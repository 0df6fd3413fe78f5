package broker

import (
	"context"
	"fmt"
	"time"

	"chronik/actors/control/formation"
)

// form makes a new node part of a cluster; one that is part of one has nothing
// to do. It waits for as many nodes as the settings say.
func (b *Broker) form(ctx context.Context) error {
	if b.identity.ClusterID != "" {
		return nil
	}
	decided := make(chan formation.Membership, 1)
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	err := b.node.Form(formation.Options{
		Expect: b.expect(), NewClusterID: newClusterID, Decided: func(m formation.Membership) { decided <- m }, Refused: cancel, Status: b.setStatus,
	}, func() []formation.Node { return b.candidates(b.net.discovery.View()) })
	if err != nil {
		return err
	}
	m, err := b.awaitMembership(ctx, decided)
	if err != nil {
		return err
	}
	id, err := b.keep(func(id *identity) {
		id.ClusterID, id.NodeID, id.MetaReplica = m.ClusterID, m.NodeID, m.MetaReplica
		for _, f := range m.Founders {
			id.Founders = append(id.Founders, member{Name: f.Name, ReplicaID: f.ReplicaID})
		}
		if id.Former == nil && len(id.Founders) == 0 {
			id.Former = &former{ClusterID: m.ClusterID} // its disk may be new, and the node not
		}
	})
	if err != nil {
		return err
	}
	b.identity = id
	// Others are told only now that it is durable.
	b.node.Place.Store(id.place())
	b.net.joined(id)
	b.log.Info().Str("cluster_id", id.ClusterID).Str("name", b.label()).Int("founders", len(id.Founders)).Msg("this node is a member of the cluster")
	return nil
}

// statusInterval is the pause between two log lines on what a start waits for.
const statusInterval = 5 * time.Second

// awaitMembership waits and says from time to time for what.
func (b *Broker) awaitMembership(ctx context.Context, decided <-chan formation.Membership) (formation.Membership, error) {
	limit := time.NewTimer(b.cfg.FormTimeout)
	defer limit.Stop()
	if b.former != nil {
		limit.Stop() // there is a cluster that it belongs to
	}
	tick := time.NewTicker(statusInterval)
	defer tick.Stop()
	for {
		select {
		case m := <-decided:
			return m, nil
		case <-tick.C:
			b.log.Info().Msg(b.getStatus())
		case <-limit.C:
			return formation.Membership{}, fmt.Errorf("no cluster within %v: %s", b.cfg.FormTimeout, b.getStatus())
		case <-ctx.Done():
			return formation.Membership{}, context.Cause(ctx)
		}
	}
}

// expect is how many new nodes this one forms a cluster with. One that takes the place of a
// member has a cluster.
func (b *Broker) expect() int {
	if b.former != nil {
		return 0
	}
	return b.cfg.Expect
}

func (b *Broker) setStatus(s string) { b.status.Store(&s) }

// getStatus returns what the node waits for, in a sentence; empty if for nothing.
func (b *Broker) getStatus() string {
	if s := b.status.Load(); s != nil {
		return *s
	}
	return ""
}
