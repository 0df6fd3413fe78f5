package groupfsm

import (
	"slices"
	"strings"
)

// Reason is the cause of a change to a group.
type Reason string

// The reasons.
const (
	ReasonJoin             Reason = "join"   // a new member, or a static member that restarted
	ReasonRejoin           Reason = "rejoin" // a member joined again with the same subscription
	ReasonLeave            Reason = "leave"
	ReasonSessionTimeout   Reason = "session timeout"
	ReasonRebalanceTimeout Reason = "rebalance timeout"
	ReasonSubscription     Reason = "subscription"
	ReasonTopicsChanged    Reason = "topics changed"
	ReasonRemoved          Reason = "removed by admin"
	ReasonMigration        Reason = "migration"
)

// Limits of a group's history.
const (
	historyChanges    = 100
	historyPartitions = 256 // per change
	historyTextBytes  = 255 // per string
)

// Change is one entry in a group's history. Its strings come from clients and are cut at 255 bytes.
type Change struct {
	// AtMs is the wall clock in Unix milliseconds.
	AtMs   int64
	Reason Reason
	// Detail is the reason that the client gave (KIP-800), or the direction of a migration.
	Detail string
	// The member's fields are empty if no member caused the change.
	Member, InstanceID, ClientID, ClientHost string
	// Owned lists the first 256 partitions that the member owned before the change.
	Owned []TopicPartition
	// Epoch is the generation or group epoch before the change.
	Epoch int32
	// RebalanceMs is the time from the change until the group was stable or empty again, or -1 if it
	// is not yet. The periods of several changes may overlap.
	RebalanceMs int64
}

// changes holds a group's latest changes, oldest first. It exists only in the leader's memory.
type changes []Change

func (h *changes) add(change Change) {
	for _, s := range []*string{&change.Detail, &change.Member, &change.InstanceID, &change.ClientID, &change.ClientHost} {
		if len(*s) > historyTextBytes {
			*s = strings.Clone(strings.ToValidUTF8((*s)[:historyTextBytes], ""))
		}
	}
	if len(change.Owned) > historyPartitions {
		change.Owned = slices.Clone(change.Owned[:historyPartitions])
	}
	if len(*h) == historyChanges {
		*h = slices.Delete(*h, 0, 1)
	}
	change.RebalanceMs = -1
	*h = append(*h, change)
}

// settled ends the rebalance of all open changes.
func (h changes) settled(wallMs int64) {
	for i := len(h) - 1; i >= 0 && h[i].RebalanceMs < 0; i-- {
		h[i].RebalanceMs = max(wallMs-h[i].AtMs, 0)
	}
}

// wallMs converts the time of a call to the wall clock.
func (c *Coordinator) wallMs(nowMs int64) int64 { return nowMs + c.day }

// note adds a change that a member of a classic group caused.
func (c *Coordinator) note(g *group, m *member, reason Reason, detail *string, nowMs int64) {
	g.history.add(Change{
		AtMs: c.wallMs(nowMs), Reason: reason, Detail: deref(detail), Epoch: g.generation, Owned: g.owned(m),
		Member: m.id, InstanceID: deref(m.instanceID), ClientID: m.clientID, ClientHost: m.clientHost,
	})
}

// noteConsumer adds a change that a member of a consumer group caused, once the open batch has applied.
func (c *Coordinator) noteConsumer(g *group, m *consumer, meta *memberValue, reason Reason, detail *string, nowMs int64) {
	c.noteGroup(g, reason, deref(detail), nowMs)
	change := &g.batch.changes[len(g.batch.changes)-1]
	change.Member, change.InstanceID, change.ClientID, change.ClientHost = m.id, meta.InstanceID, meta.ClientID, meta.ClientHost
	change.Owned = c.topicPartitions(m.current.Assigned, m.current.Revoking)
}

// noteGroup is noteConsumer for a change that no member caused.
func (c *Coordinator) noteGroup(g *group, reason Reason, detail string, nowMs int64) {
	b := g.open()
	b.changes = append(b.changes, Change{AtMs: c.wallMs(nowMs), Reason: reason, Detail: detail, Epoch: g.consumer.epoch.Epoch})
}
