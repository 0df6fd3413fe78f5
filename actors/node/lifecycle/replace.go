package lifecycle

import (
	"context"
	"slices"
	"time"

	"chronik/actors/node/changes"
	"chronik/actors/node/core"
	"chronik/actors/node/datadir"
	"chronik/actors/peers/discovery"
	"chronik/cluster/metafsm"
	"chronik/wal/vfs"
)

// rivalAfter is how long gossip may show a member with this node's name as alive before that
// member counts as a different node, even without a link to it.
const rivalAfter = 30 * time.Second

// inheritMax bounds how long a replacement node waits for the cluster to be complete.
const inheritMax = 10 * time.Minute

// replacement removes a node's previous incarnation from the cluster, with the steps of 'chronik
// cluster remove'. Each step works from the current metadata, so it can resume after a crash.
type replacement struct {
	*Manager
	former datadir.Former
	shared bool // a running member has this node's name, so the name identifies no predecessor
	began  time.Time
	last   string // last reason logged
}

// ReplacePredecessor removes the node's previous incarnation, if it has one. If the node released
// its votes at shutdown, it restores the node's share of leaders instead.
func (l *Manager) ReplacePredecessor() {
	ctx := l.Living
	s := &replacement{Manager: l, began: l.Work.Now()}
	next := s.step
	switch id := l.Dir.Identity(); {
	case id.Former != nil:
		s.former = *id.Former
	case id.Released:
		next = s.regainLeadership
	default:
		return
	}
	for {
		done, err := next(ctx)
		if ctx.Err() != nil {
			return
		}
		if err == nil && done {
			err = l.Dir.Update(func(id *datadir.Identity) { id.Former, id.Released = nil, false })
			if err == nil {
				l.returns.Store(false)
				l.removeNowOrLater(l.removeStrays)
				return
			}
			if !vfs.IsFull(err) {
				l.Fatal(err)
				return
			}
		}
		if err != nil {
			s.waits(err.Error())
		}
		if l.Pause(ctx, time.Second) != nil {
			return
		}
	}
}

// waits logs why the replacement is blocked, once per reason.
func (s *replacement) waits(reason string) {
	if reason != s.last {
		s.last = reason
		s.Logger.Info().Str("reason", reason).Msg("cannot replace the previous incarnation yet")
	}
}

// step takes the next step and reports whether the replacement is complete.
func (s *replacement) step(ctx context.Context) (done bool, err error) {
	ctx, cancel := s.Work.Within(ctx, changes.Timeout)
	defer cancel()
	image, err := s.PresentImage(ctx)
	if err != nil {
		return false, err
	}
	old := s.predecessor(image)
	switch {
	case old == nil && s.former.Name == "":
		return true, nil // the node is new
	case old == nil:
		return s.balanceLeaders(ctx, image)
	}
	switch rival, absent := s.rival(s.namesakes(image, old)); {
	case rival != nil:
		s.Logger.Warn().Int32("node", rival.ID).Str("name", core.LabelOf(rival)).
			Msg("a running node has the same name or address; this node replaces no member")
		s.shared = true
		return s.former.Name == "" || s.former.Name == rival.Name, nil
	case !absent:
		return false, nil
	}
	s.former.Name = old.Name
	known, _ := s.GatherProgress(ctx, image)
	if waiting, refused := known.Without(image, old.ID); waiting+refused != "" {
		s.waits(waiting + refused)
		return false, nil
	}
	steps, err := s.Changes.Remove(ctx, image, old.Name)
	if err != nil {
		return false, err
	}
	for _, line := range steps {
		s.Logger.Info().Str("step", line).Msg("replacing the previous incarnation")
	}
	return false, nil
}

// regainLeadership restores the node's share of leaders once it votes in its shards again.
func (s *replacement) regainLeadership(ctx context.Context) (done bool, err error) {
	image, votes := s.Image.Load(), 0
	for _, shard := range image.Shards() {
		r, member := shard.Replica(s.ID())
		switch {
		case !member:
		case r.Role != metafsm.Voter:
			return false, nil
		case shard.Kind != metafsm.Meta:
			votes++
		}
	}
	if votes == 0 {
		return false, nil
	}
	ctx, cancel := s.Work.Within(ctx, changes.Timeout)
	defer cancel()
	return s.balanceLeaders(ctx, image)
}

// predecessor returns the member that this node must replace, or nil. An older member with the same
// display name also counts: a node with a replaced disk restarts with its old settings, and a node
// may lose its disk again during a replacement.
func (s *replacement) predecessor(image *metafsm.Image) *metafsm.Broker {
	if old := image.BrokerByName(s.former.Name); old != nil {
		return old
	}
	if s.shared {
		return nil
	}
	for _, other := range image.Brokers() {
		name := s.DisplayName()
		if other.Label == "" { // the feature level may not have allowed storing its name
			name = core.HostPort(s.Listeners[0])
		}
		if other.ID < s.ID() && core.LabelOf(other) == name {
			return other
		}
	}
	return nil
}

// namesakes returns the members that must all be absent before old is replaced. If old is known
// only by its name or address, they include every other member that has it: a name that several
// nodes share, such as the default name of unconfigured containers, identifies none of them.
func (s *replacement) namesakes(image *metafsm.Image, old *metafsm.Broker) []*metafsm.Broker {
	if old.Name == s.former.Name {
		return []*metafsm.Broker{old}
	}
	name := core.LabelOf(old)
	return slices.DeleteFunc(slices.Clone(image.Brokers()), func(b *metafsm.Broker) bool {
		same := core.LabelOf(b) == name || len(b.Listeners) > 0 && core.HostPort(b.Listeners[0]) == name
		return !same || b.ID == s.ID()
	})
}

// rival returns one of members that runs at the same time as this node, and so is not its previous
// incarnation. If there is none, absent reports whether all are fenced and gossip sees none.
func (s *replacement) rival(members []*metafsm.Broker) (rival *metafsm.Broker, absent bool) {
	absent = true
	for _, b := range members {
		e, known := s.Peers.View().Find(b.Name)
		alive := known && e.State == discovery.Alive
		if alive && (s.IsLinked(b.Name) || s.Since(s.began) >= rivalAfter) {
			return b, false
		}
		absent = absent && b.Fenced && !alive
	}
	return nil, absent
}

// balanceLeaders gives the node the share of leaders that its predecessor lost to other nodes. It
// is done only when the cluster is complete or inheritMax has passed, because a concurrent
// replacement or a brief outage would leave the leaders unbalanced.
func (s *replacement) balanceLeaders(ctx context.Context, image *metafsm.Image) (done bool, err error) {
	if err := s.Changes.Prefer(ctx, image); err != nil {
		return false, err
	}
	return isComplete(image) || s.Since(s.began) > inheritMax, nil
}

// isComplete reports whether no node is fenced and all replicas outside the metadata shard are
// voters.
func isComplete(image *metafsm.Image) bool {
	return !slices.ContainsFunc(image.Brokers(), func(b *metafsm.Broker) bool { return b.Fenced }) &&
		!slices.ContainsFunc(image.Shards(), func(s *metafsm.Shard) bool {
			return s.Kind != metafsm.Meta && slices.ContainsFunc(s.Replicas, func(r metafsm.Replica) bool { return r.Role != metafsm.Voter })
		})
}

// Predecessor returns the previous incarnation that this node has yet to replace, nil if there is
// none. It may be called from any goroutine.
func (l *Manager) Predecessor(image *metafsm.Image) *metafsm.Broker {
	former := l.Dir.Identity().Former
	if former == nil {
		return nil
	}
	return (&replacement{Manager: l, former: *former}).predecessor(image)
}
