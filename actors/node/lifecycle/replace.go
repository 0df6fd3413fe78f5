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

// inheritMax is how long a node that has taken a place waits for the others to be complete.
const inheritMax = 10 * time.Minute

// replacement takes the place of a member, step by step, until nothing is left of it in the
// cluster. The steps are those of 'chronik cluster remove'; each looks at what there is, so
// that it does not matter where the last start has ended.
type replacement struct {
	*Manager
	former datadir.Former
	shared bool // a running member has this node's name, so the name identifies no predecessor
	began  time.Time
	last   string // what was logged
}

// ReplacePredecessor takes the place of the node's former self, if it has one, and the node's own if it had
// given up its votes.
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

// waits logs why there is no next step, once.
func (s *replacement) waits(reason string) {
	if reason != s.last {
		s.last = reason
		s.Logger.Info().Str("reason", reason).Msg("cannot replace the previous incarnation yet")
	}
}

// step takes the next step and tells if there is none.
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
		return true, nil // it is new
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

// regainLeadership gives the node its share of leaders once it votes in its shards again.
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

// predecessor returns the member whose place the node is to take, nil if there is none (any
// more). Whoever had the node's name before is one, too: a node that has its disk replaced
// is started as it was, and one that had begun to take a place may have lost its disk again.
func (s *replacement) predecessor(image *metafsm.Image) *metafsm.Broker {
	if old := image.BrokerByName(s.former.Name); old != nil {
		return old
	}
	if s.shared {
		return nil
	}
	for _, other := range image.Brokers() {
		name := s.DisplayName()
		if other.Label == "" { // it may have had one that the metadata could not hold yet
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

// balanceLeaders gives the node its share of leaders: those of its former self went to the others. It is
// done when nothing is on its way any more that would leave them uneven, as where another node
// takes a place at the same time, or is away for a moment.
func (s *replacement) balanceLeaders(ctx context.Context, image *metafsm.Image) (done bool, err error) {
	if err := s.Changes.Prefer(ctx, image); err != nil {
		return false, err
	}
	return isComplete(image) || s.Since(s.began) > inheritMax, nil
}

// isComplete tells if all nodes are there, and all replicas of clients' data vote.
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
