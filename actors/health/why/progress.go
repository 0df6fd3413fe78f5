package why

import (
	"math"
	"slices"
	"time"

	"chronik/cluster/groupfsm"
)

const (
	// patience is how long records must wait before that counts as a symptom. It covers several
	// commit intervals and rebalances of clients with default settings.
	patience = 30 * time.Second
	// longPatience also covers the default session timeout of 45 s, during which a crashed member
	// keeps its partitions.
	longPatience = time.Minute
)

// analysis holds the facts, indexed for the rules.
type analysis struct {
	*Facts
	Viewer
	g *groupfsm.Inspection
	// present and known are the clients of the members, without and with former members.
	present, known map[Client]bool
	// parts are the partitions whose logs are known.
	parts []*progress
	notes []string
}

// progress is the group's progress in one partition.
type progress struct {
	*Partition
	owner *groupfsm.MemberFacts // nil if there is none
	// offset is the committed offset, or else the log start.
	offset             int64
	committed, pending bool
	// still is the time since the offset advanced, and behind the age of the first unread record.
	still, behind time.Duration
	// fetches are those of the group's clients.
	fetches []*Fetch
	// losses are those of the partition's owners while its records have waited.
	losses []*groupfsm.Change
}

func analyze(f *Facts, v Viewer) *analysis {
	a := &analysis{Facts: f, Viewer: v, g: &f.Group, present: make(map[Client]bool), known: make(map[Client]bool)}
	byName, byID := make(map[groupfsm.TopicPartition]*progress), make(map[uint64]*progress)
	watched := a.watched(0)
	if len(a.g.History) > 0 {
		watched = a.since(a.g.History[0].AtMs)
	}
	for i := range f.Partitions {
		if part := &f.Partitions[i]; part.Log != nil {
			p := &progress{Partition: part, offset: part.Log.Start, still: watched}
			a.parts, byName[part.TopicPartition], byID[part.ID] = append(a.parts, p), p, p
		}
	}
	for _, o := range a.g.Offsets {
		if p := byName[o.TopicPartition]; p != nil && o.Offset >= 0 {
			p.offset, p.committed, p.pending, p.still = o.Offset, true, o.Pending, a.since(o.AdvancedMs)
		}
	}
	for i := range a.g.Members {
		m := &a.g.Members[i]
		a.present[clientOf(m)] = true
		for _, tp := range m.Owned {
			if p := byName[tp]; p != nil {
				p.owner = m
			}
		}
	}
	for _, c := range Clients(a.g) {
		a.known[c] = true
	}
	for i := range f.Fetches {
		n := &f.Fetches[i]
		if p := byID[n.Partition]; p != nil && (a.known[n.Client] || a.onlyStoresOffsets() && n.Open && n.From <= p.offset && p.offset <= n.Next) {
			p.fetches = append(p.fetches, n)
		}
	}
	for _, p := range a.parts {
		switch {
		case !p.Log.Unread:
		case p.Log.UnreadMs <= 0 || p.Log.UnreadMs > a.g.NowMs+longPatience.Milliseconds():
			p.behind = p.still // the producer's timestamp is of no use
		default:
			p.behind = a.since(p.Log.UnreadMs)
		}
	}
	for _, c := range a.changesWithin(math.MaxInt64) {
		for _, tp := range c.Owned {
			if p := byName[tp]; p != nil && isLoss(c) && a.since(c.AtMs) < p.waited() && !p.isAway(c) {
				p.losses = append(p.losses, c)
			}
		}
	}
	return a
}

func clientOf(m *groupfsm.MemberFacts) Client { return ClientOf(m.ClientID, m.ClientHost) }

func millis(ms int64) time.Duration { return time.Duration(ms) * time.Millisecond }

func (a *analysis) since(ms int64) time.Duration { return millis(max(a.g.NowMs-ms, 0)) }

// watched is like since, for a time that a new coordinator does not know.
func (a *analysis) watched(ms int64) time.Duration { return a.since(max(ms, a.g.WatchedSinceMs)) }

// onlyStoresOffsets reports whether the group never had members. Its consumers, if any, assign
// partitions themselves.
func (a *analysis) onlyStoresOffsets() bool { return a.g.ProtocolType == "" && len(a.g.Members) == 0 }

// where returns the partitions that meet a condition.
func (a *analysis) where(is func(*progress) bool) (out []*progress) {
	for _, p := range a.parts {
		if is(p) {
			out = append(out, p)
		}
	}
	return out
}

// isAway reports whether a change only ends the absence of a static member, whose leave was the loss.
func (p *progress) isAway(c *groupfsm.Change) bool {
	if len(p.losses) == 0 || c.InstanceID == "" {
		return false
	}
	last := p.losses[len(p.losses)-1]
	return last.Reason == groupfsm.ReasonLeave && last.InstanceID == c.InstanceID && (c.Reason == groupfsm.ReasonJoin || c.Member == last.Member)
}

func (p *progress) lag() int64 {
	if !p.Log.Unread {
		return 0
	}
	return max(p.Log.End-max(p.offset, p.Log.Start), 0)
}

// waited returns how long records have waited without the offset advancing.
func (p *progress) waited() time.Duration { return min(p.still, p.behind) }

func (p *progress) isStalled() bool { return p.waited() >= patience }

// isBehind reports whether records had waited long even when the offset last advanced, so that a long
// commit interval does not count. Without a committed offset, the consumer may have started at the end.
func (p *progress) isBehind() bool { return p.committed && p.behind-p.still >= patience }

func (p *progress) isAdvancing() bool { return p.committed && p.still < patience }

// ownersFetches returns the fetches on open connections of the owner's client, or of any of the
// group's clients if there is no owner.
func (p *progress) ownersFetches() []*Fetch {
	return slices.DeleteFunc(slices.Clone(p.fetches), func(n *Fetch) bool {
		return !n.Open || p.owner != nil && n.Client != clientOf(p.owner)
	})
}
