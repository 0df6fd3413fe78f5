package why

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"chronik/cluster/groupfsm"
	"chronik/protocol/adminapi"
)

// rules are in the order of their rank. A specific cause precedes the general one that it resembles:
// a poison record also causes rebalances, and a quota also leaves a backlog.
var rules = []func(*analysis) *cause{
	(*analysis).missingACL,
	(*analysis).overtaken,
	(*analysis).openTransaction,
	(*analysis).pendingOffsets,
	(*analysis).quota,
	(*analysis).poisonRecord,
	(*analysis).rebalanceStorm,
	(*analysis).noMembers,
	(*analysis).absentOwner,
	(*analysis).unassigned,
	(*analysis).skippedRecords,
	(*analysis).hotKey,
}

// Limits of a diagnosis.
const (
	partitionsMax = 100
	evidenceMax   = 6
)

// cause is the result of a rule. Its certainty defaults to proven.
type cause struct {
	kind, certainty, summary, next string
	evidence                       []string
	parts                          []*progress
	// hidden is set if the text concerns a hidden topic that has no partition in parts.
	hidden bool
}

func (c *cause) add(format string, args ...any) {
	c.evidence = append(c.evidence, fmt.Sprintf(format, args...))
}

func (a *analysis) note(format string, args ...any) {
	if s := fmt.Sprintf(format, args...); len(a.notes) < evidenceMax && !slices.Contains(a.notes, s) {
		a.notes = append(a.notes, s)
	}
}

// noteOn adds a note about a partition, unless its topic is hidden.
func (a *analysis) noteOn(p *progress, format string, args ...any) {
	if !a.hidesTopic(p.Topic) {
		a.note(format, args...)
	}
}

// Explain returns the causes that the facts show, the most likely one first. Of a cause in a hidden
// topic the viewer sees only the kind, so that a group with a problem never looks healthy.
func Explain(f *Facts, v Viewer) *adminapi.GroupDiagnosis {
	a := analyze(f, v)
	out := &adminapi.GroupDiagnosis{GroupSummary: summarize(f), Causes: []adminapi.Cause{}, Partitions: []adminapi.GroupPartition{}}
	for _, rule := range rules {
		if c := rule(a); c != nil {
			out.Causes = append(out.Causes, a.publish(c))
		}
	}
	if len(out.Causes) == 0 {
		a.noteSymptoms()
	}
	if f.Incomplete {
		a.note("a node has no memory left to note fetches, so an open transaction or a poison record may be missed")
	}
	out.Notes = append(append([]string{}, a.notes...), f.Gaps...)
	lagging := a.where(func(p *progress) bool { return p.lag() > 0 && !a.hidesTopic(p.Topic) })
	slices.SortStableFunc(lagging, func(p, q *progress) int {
		return cmp.Or(cmp.Compare(q.waited()/patience, p.waited()/patience), cmp.Compare(q.lag(), p.lag()))
	})
	for _, p := range lagging {
		row := adminapi.GroupPartition{Topic: p.Topic, Partition: p.TopicPartition.Partition, End: p.Log.End, Lag: p.lag(), StalledSeconds: p.waited().Seconds()}
		if p.committed {
			row.Committed, out.Lag = &p.offset, out.Lag+p.lag()
		}
		if p.owner != nil {
			row.Owner = p.owner.ID
		}
		if len(out.Partitions) < partitionsMax {
			out.Partitions = append(out.Partitions, row)
		}
	}
	return out
}

func (a *analysis) publish(c *cause) adminapi.Cause {
	if c.hidden || slices.ContainsFunc(c.parts, func(p *progress) bool { return a.hidesTopic(p.Topic) }) {
		c.summary, c.evidence = "the cause concerns a topic that you may not describe", []string{}
		c.next = "repeat the command as a user who may describe all of the group's topics"
	}
	if more := len(c.evidence) - evidenceMax; more > 1 {
		c.evidence = append(c.evidence[:evidenceMax], fmt.Sprintf("and %d more", more))
	}
	var names []groupfsm.TopicPartition
	for _, p := range c.parts[:min(len(c.parts), partitionsMax)] {
		names = append(names, p.TopicPartition)
	}
	return adminapi.Cause{
		Kind: c.kind, Certainty: cmp.Or(c.certainty, adminapi.Proven), Summary: c.summary, Evidence: c.evidence, NextStep: c.next, Topics: a.byTopic(names),
	}
}

// noteSymptoms describes a lack of progress for which no rule found a cause.
func (a *analysis) noteSymptoms() {
	if a.g.ProtocolType != "" && a.g.ProtocolType != "consumer" {
		a.note("the group has the protocol type %q, so the broker does not know what its members read", a.g.ProtocolType)
	}
	if len(a.g.Members) == 0 && a.g.Type != "" {
		a.note("the group has had no members for at least %v", round(a.watched(a.g.StateSinceMs)))
	}
	stalled := a.where(func(p *progress) bool { return p.committed && p.isStalled() })
	if watched := a.watched(0); len(stalled) > 0 && watched < 2*longPatience {
		a.note("the coordinator changed %v ago and knows nothing of earlier rebalances; repeat the command in a minute", round(watched))
	}
	for _, p := range stalled {
		switch m := p.owner; {
		case m == nil:
			a.noteOn(p, "%s", p.stall())
		case a.watched(m.HeardMs) >= patience/2:
			a.noteOn(p, "%s; its owner %s has sent no heartbeat for %v and is removed after %v", p.stall(), member(m), round(a.watched(m.HeardMs)), millis(int64(m.SessionTimeoutMs)))
		case len(p.ownersFetches()) == 0 && !a.Incomplete && len(a.Gaps) == 0:
			a.noteOn(p, "%s; its owner %s sends heartbeats, but does not fetch the partition: check its log for errors", p.stall(), member(m))
		default:
			a.noteOn(p, "%s; its owner %s sends heartbeats, but may be stuck, paused or not committing", p.stall(), member(m))
		}
	}
}

func summarize(f *Facts) adminapi.GroupSummary {
	g := &f.Group
	return adminapi.GroupSummary{
		Group: g.Group, Type: g.Type, State: g.State.String(), Members: len(g.Members), Coordinator: f.Coordinator,
		WatchedSince: time.UnixMilli(g.WatchedSinceMs).UTC(),
	}
}

// History returns the recent changes of a group. It uses only Group and Coordinator of the facts.
func History(f *Facts, v Viewer) *adminapi.GroupHistory {
	out := &adminapi.GroupHistory{GroupSummary: summarize(f), Changes: []adminapi.GroupChange{}}
	topics := usedTopics(&f.Group, true)
	for i := range f.Group.History {
		c := &f.Group.History[i]
		change := adminapi.GroupChange{
			Time: time.UnixMilli(c.AtMs).UTC(), Reason: string(c.Reason), Detail: v.detail(c.Detail, topics), Epoch: c.Epoch, Owned: v.byTopic(c.Owned),
			Member: c.Member, InstanceID: c.InstanceID, ClientID: c.ClientID, Host: ClientOf("", c.ClientHost).Host,
		}
		if c.RebalanceMs >= 0 {
			change.RebalanceSeconds = new(millis(c.RebalanceMs).Seconds())
		}
		out.Changes = append(out.Changes, change)
	}
	return out
}
