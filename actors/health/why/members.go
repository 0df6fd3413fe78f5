package why

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"chronik/cluster/groupfsm"
	"chronik/protocol/adminapi"
)

const (
	// lossesMin is how many owners in turn must be lost without a commit.
	lossesMin = 3
	// rebalancesMin is how many rebalances of a classic group make a storm.
	rebalancesMin = 5
)

// isLoss reports whether a change ended its member's work on the partitions that it owned. A join
// with partitions is the restart of a static member.
func isLoss(c *groupfsm.Change) bool {
	switch c.Reason {
	case groupfsm.ReasonLeave, groupfsm.ReasonRemoved, groupfsm.ReasonSessionTimeout, groupfsm.ReasonRebalanceTimeout:
		return true
	default:
		return c.Reason == groupfsm.ReasonJoin && len(c.Owned) > 0
	}
}

// attempts describes the owners that received the record at a partition's offset and were then lost.
type attempts struct {
	// died counts those of all whose process seems to have ended: the connection is closed, and the
	// member was not removed for being late.
	all, died int
	// end is the lowest offset that one of them did not receive.
	end int64
}

// attempts pairs deliveries with losses of the same client. Neither is enough alone: an owner may be
// lost before it fetches, and another group may use the same client id.
func (p *progress) attempts() attempts {
	out, unpaired := attempts{end: p.Log.End}, make(map[Client]int)
	for _, c := range p.losses {
		unpaired[ClientOf(c.ClientID, c.ClientHost)]++
	}
	for _, open := range []bool{false, true} {
		for _, n := range p.fetches {
			if n.Open != open || p.offset < n.From || p.offset >= n.Next || unpaired[n.Client] == 0 {
				continue
			}
			times := 1
			if n.From == p.offset {
				times = min(n.Reads, unpaired[n.Client])
			}
			unpaired[n.Client] -= times
			out.all, out.end = out.all+times, min(out.end, n.Next)
			if !open {
				out.died++
			}
		}
	}
	out.died = min(out.died, len(p.losses)-p.lossesBy(groupfsm.ReasonRebalanceTimeout))
	return out
}

func (p *progress) lossesBy(reason groupfsm.Reason) (n int) {
	for _, c := range p.losses {
		if c.Reason == reason {
			n++
		}
	}
	return n
}

// leftNoTime reports whether a partition's owners had no time to work: they left in an orderly way,
// another member outlived them, and the group was mostly rebalancing.
func (a *analysis) leftNoTime(p *progress) bool {
	window := min(p.waited(), longPatience)
	return len(p.losses)-p.lossesBy(groupfsm.ReasonLeave) < lossesMin && a.timeRebalancing(window) >= window/2 &&
		slices.ContainsFunc(a.g.Members, func(m groupfsm.MemberFacts) bool { return m.JoinedMs < p.losses[0].AtMs })
}

// poisonRecord reports partitions whose owners keep receiving the same records and are then lost. If
// the consumers survive that and most partitions stall, they are slow whatever the record is.
func (a *analysis) poisonRecord() *cause {
	stalled, working := a.where((*progress).isStalled), a.where(func(p *progress) bool { return p.committed && !p.isStalled() })
	parts := slices.DeleteFunc(slices.Clone(stalled), func(p *progress) bool {
		n := p.attempts()
		return n.died < lossesMin && (n.all < lossesMin || len(stalled) > max(len(working), 1)) || a.leftNoTime(p)
	})
	if len(parts) == 0 {
		return nil
	}
	// The other partitions of a lost owner stall too, but not earlier.
	p := slices.MaxFunc(parts, func(p, q *progress) int { return cmp.Compare(p.waited(), q.waited()) })
	n := p.attempts()
	c := &cause{
		kind: adminapi.CausePoisonRecord, certainty: adminapi.Suspected, parts: parts,
		summary: fmt.Sprintf("a record of %s at offsets %d to %d may crash or block its consumers", p, p.offset, n.end-1),
		next: fmt.Sprintf("look for the error in the consumers' logs, because any crash loop looks the same; to see the records, run: chronik consume %s --partition %d --offset %d",
			arg(p.Topic), p.TopicPartition.Partition, p.offset),
	}
	c.add("%s", p.stall())
	c.add("%d owners in turn received that offset and were lost without committing it", n.all)
	if others := slices.DeleteFunc(slices.Clone(parts), func(q *progress) bool { return q == p }); len(others) > 0 {
		c.add("the same holds for %s, so the record may be there", partitions(others))
	}
	for _, loss := range p.losses[len(p.losses)-lossesMin:] {
		c.add("%s", a.change(loss))
	}
	return c
}

// rebalanceStorm reports changes that keep the group from making progress. Any number of changes is
// harmless while it keeps up.
func (a *analysis) rebalanceStorm() *cause {
	if len(a.g.Members) == 0 && a.watched(a.g.StateSinceMs) >= longPatience {
		return nil
	}
	c := &cause{kind: adminapi.CauseRebalanceStorm}
	stalled := a.where(func(p *progress) bool { return p.isStalled() && (p.committed || len(p.fetches) > 0) })
	interrupted := slices.DeleteFunc(slices.Clone(stalled), func(p *progress) bool { return !a.persist(p.losses, lossesMin) })
	behind, busy := a.where((*progress).isBehind), a.timeRebalancing(longPatience)
	switch {
	case len(interrupted) > 0:
		c.parts = interrupted
		c.add("%s; it lost its owner %d times meanwhile", c.parts[0].stall(), len(c.parts[0].losses))
	case len(stalled) > 0 && !slices.ContainsFunc(a.parts, (*progress).isAdvancing) && a.keepsRebalancing(min(stalled[0].waited(), 2*longPatience)):
		c.parts = stalled
		c.add("%s; no other partition advances either", stalled[0].stall())
	case len(behind) > 0 && busy >= longPatience/2 && a.keepsRebalancing(longPatience):
		c.parts = behind
		c.add("%s; the group spent at least %v of the last minute rebalancing", behind[0].stall(), round(busy))
	default:
		return nil
	}
	changes := a.changesWithin(max(c.parts[0].waited(), longPatience))
	if len(changes) == 0 {
		return nil
	}
	c.summary = fmt.Sprintf("the group rebalances too often to make progress: %s in %v", count(len(changes), "change"), round(a.since(changes[0].AtMs)))
	commonest := commonest(changes)
	c.add("the most frequent is %s", a.change(commonest))
	c.next = fmt.Sprintf("%s; for all changes, run: chronik group history %s", stormAdvice(commonest.Reason), arg(a.g.Group))
	return c
}

// persist reports whether changes have caused at least n rebalances over a long time, at a pace that
// has not ended. A burst does not count, nor does the longest pause: one crashed member stalls its
// partitions for a session timeout, and ordinary changes pile up at both ends of that wait.
func (a *analysis) persist(changes []*groupfsm.Change, n int) bool {
	changes = slices.CompactFunc(slices.Clone(changes), func(c, d *groupfsm.Change) bool { return c.Epoch == d.Epoch })
	if len(changes) < n {
		return false
	}
	first, last, pause := changes[0].AtMs, changes[len(changes)-1].AtMs, int64(0)
	for i, c := range changes[1:] {
		pause = max(pause, c.AtMs-changes[i].AtMs)
	}
	return millis(last-first-pause) >= patience && a.since(last) <= max(patience, 2*millis(pause))
}

// keepsRebalancing is false for a consumer group, whose rebalances do not stop the members that keep
// their partitions.
func (a *analysis) keepsRebalancing(within time.Duration) bool {
	return a.g.Type == "classic" && a.persist(a.changesWithin(within), rebalancesMin)
}

func (a *analysis) changesWithin(d time.Duration) (out []*groupfsm.Change) {
	for i := range a.g.History {
		if c := &a.g.History[i]; a.since(c.AtMs) <= d {
			out = append(out, c)
		}
	}
	return out
}

// timeRebalancing returns how much of a recent period the group was rebalancing. It omits the longest
// rebalance, which may have waited for a crashed member.
func (a *analysis) timeRebalancing(within time.Duration) time.Duration {
	var sum, longest, end int64
	for _, c := range a.changesWithin(within) {
		if c.AtMs >= end && c.RebalanceMs > 0 {
			sum, longest, end = sum+c.RebalanceMs, max(longest, c.RebalanceMs), c.AtMs+c.RebalanceMs
		}
	}
	return millis(sum - longest)
}

// commonest returns the latest change with the most frequent reason. Joins only follow from the others.
func commonest(changes []*groupfsm.Change) *groupfsm.Change {
	counts, best := make(map[groupfsm.Reason]int), changes[0]
	for _, c := range changes {
		if c.Reason != groupfsm.ReasonJoin {
			counts[c.Reason]++
		}
		if counts[c.Reason] >= counts[best.Reason] {
			best = c
		}
	}
	return best
}

func stormAdvice(reason groupfsm.Reason) string {
	switch reason {
	case groupfsm.ReasonSessionTimeout:
		return "members stop sending heartbeats: check them for crashes, long GC pauses and network faults, or raise their session timeout"
	case groupfsm.ReasonLeave, groupfsm.ReasonRebalanceTimeout:
		return "members restart, or poll too rarely: check their logs, and raise max.poll.interval.ms or lower max.poll.records"
	case groupfsm.ReasonSubscription, groupfsm.ReasonTopicsChanged:
		return "the subscribed topics keep changing: subscribe once, and check what creates topics that match a pattern"
	default:
		return "find out from the members' logs why they keep joining"
	}
}

// noMembers reports an empty group with records to read, unless consumers read without joining.
func (a *analysis) noMembers() *cause {
	parts, empty := a.where((*progress).isStalled), a.watched(a.g.StateSinceMs)
	// A new coordinator that has seen no member waits only as long as consumers need to find it.
	inherited := len(a.g.History) == 0 && empty >= patience/3 && slices.ContainsFunc(parts, func(p *progress) bool { return p.waited() >= longPatience })
	if len(a.g.Members) > 0 || len(parts) == 0 || empty < longPatience && !inherited || slices.ContainsFunc(a.parts, func(p *progress) bool {
		return p.isAdvancing() || a.onlyStoresOffsets() && len(p.fetches) > 0
	}) {
		return nil
	}
	c := &cause{
		kind: adminapi.CauseNoOwner, parts: parts, summary: fmt.Sprintf("the group has had no members for at least %v", round(empty)),
		next: "start its consumers; if they are running, check their group.id, bootstrap servers and logs",
	}
	c.add("%s", parts[0].stall())
	if n := len(a.g.History); n > 0 {
		c.add("the last change was %s", a.change(&a.g.History[n-1]))
	}
	return c
}

// absence describes how a member has held up its partitions or the group for too long, or returns "".
func (a *analysis) absence(m *groupfsm.MemberFacts) string {
	silent, since := a.watched(m.HeardMs), a.watched(m.SinceMs)
	switch {
	case m.State == groupfsm.MemberAway && since >= longPatience:
		return fmt.Sprintf("left %v ago as the static member %q, and keeps its partitions for %v", round(since), m.InstanceID, millis(int64(m.SessionTimeoutMs)))
	case m.State != groupfsm.MemberJoining && silent >= longPatience && millis(int64(m.SessionTimeoutMs)) > longPatience:
		return fmt.Sprintf("has sent no heartbeat for %v, and its session lasts %v", round(silent), millis(int64(m.SessionTimeoutMs)))
	case (m.State == groupfsm.MemberAwaited || m.State == groupfsm.MemberRevoking) && since >= longPatience:
		return fmt.Sprintf("has held up the rebalance for %v, and may do so for %v", round(since), millis(int64(m.RebalanceTimeoutMs)))
	}
	return ""
}

// absentOwner reports partitions that wait for a member that is gone or does not take part.
func (a *analysis) absentOwner() *cause {
	c, absent := &cause{kind: adminapi.CauseNoOwner}, make(map[*groupfsm.MemberFacts]bool)
	for i := range a.g.Members {
		if m := &a.g.Members[i]; a.absence(m) != "" {
			absent[m] = true
			c.add("member %s %s", member(m), a.absence(m))
		}
	}
	c.parts = a.where(func(p *progress) bool {
		return p.isStalled() && (absent[p.owner] || a.g.State != groupfsm.Stable && (p.owner == nil || p.owner.State == groupfsm.MemberJoining))
	})
	if len(absent) == 0 || len(c.parts) == 0 {
		return nil
	}
	c.summary = fmt.Sprintf("no active member owns %s", partitions(c.parts))
	c.evidence = slices.Insert(c.evidence, 0, c.parts[0].stall())
	c.next = "restart that member, or wait until its timeout removes it"
	return c
}

// unassigned reports partitions that the assignment of a stable group leaves out. A cooperative
// assignor does so between its two rounds, which lasts a session if a member crashes then.
func (a *analysis) unassigned() *cause {
	parts, stable := a.where(func(p *progress) bool { return p.owner == nil && p.isStalled() }), a.watched(a.g.StateSinceMs)
	if len(parts) == 0 || len(a.g.Members) == 0 || a.g.State != groupfsm.Stable || stable < longPatience {
		return nil
	}
	c := &cause{
		kind: adminapi.CauseNoOwner, parts: parts, summary: fmt.Sprintf("no member owns %s", partitions(parts)),
		next: "if the partitions are new, wait for the members' metadata.max.age.ms or restart one of them; otherwise check the assignor",
	}
	c.add("%s", parts[0].stall())
	c.add("the group has been stable for %v with %s and the assignor %q", round(stable), count(len(a.g.Members), "member"), a.g.Assignor)
	return c
}
