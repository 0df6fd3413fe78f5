package groupfsm

import (
	"cmp"
	"maps"
	"slices"
)

// TopicPartition names one partition of a topic.
type TopicPartition struct {
	// Topic is the topic's name.
	Topic string
	// Partition is the partition's index.
	Partition int32
}

// Compare orders partitions by topic and index.
func (a TopicPartition) Compare(b TopicPartition) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

// Offset is a committed offset.
type Offset struct {
	// Offset is the next offset the group will read.
	Offset int64
	// LeaderEpoch is the epoch of the last record read, -1 if unknown.
	LeaderEpoch int32
	// Metadata is the client's own text.
	Metadata string
	// CommitTimestampMs is when the coordinator took the commit.
	CommitTimestampMs int64
	// ExpireTimestampMs is the expiry that the client requested (OffsetCommit v2-v4), or -1 for the
	// broker's retention.
	ExpireTimestampMs int64
	// TopicID is the topic's id if the record carried one, else zero.
	TopicID [16]byte
	// RecordOffset is the commit's offset in __consumer_offsets. It keeps a transaction that
	// commits late from overwriting a newer commit.
	RecordOffset int64
}

// Member is a group member as recorded in the log.
type Member struct {
	// MemberID is the id the coordinator gave out.
	MemberID string
	// InstanceID is the member's group.instance.id (KIP-345), nil if dynamic.
	InstanceID *string
	// ClientID is the client id of the member's connection.
	ClientID string
	// ClientHost is the host of the member's connection.
	ClientHost string
	// RebalanceTimeoutMs is how long a rebalance waits for the member.
	RebalanceTimeoutMs int32
	// SessionTimeoutMs is how long the member lives without a heartbeat.
	SessionTimeoutMs int32
	// Subscription is the member's metadata for the selected protocol.
	Subscription []byte
	// Assignment is what the leader assigned to the member.
	Assignment []byte
}

// Metadata is a group's last written generation.
type Metadata struct {
	// ProtocolType is "consumer", "connect" or what the members chose.
	ProtocolType string
	// Generation grows by one with each rebalance.
	Generation int32
	// Protocol is the selected protocol (assignor), empty for no members.
	Protocol string
	// Leader is the leader's member id, empty for no members.
	Leader string
	// StateTimestampMs is when the group entered its state, -1 if unknown.
	StateTimestampMs int64
	// Members are in the order of joining; empty for an Empty group.
	Members []Member
}

// renamed returns a copy in which a static member has its current ID, or nil if the instance is not
// recorded under another ID.
func (m *Metadata) renamed(now *member) *Metadata {
	if m == nil || now.instanceID == nil {
		return nil
	}
	i := slices.IndexFunc(m.Members, func(o Member) bool {
		return o.InstanceID != nil && *o.InstanceID == *now.instanceID && o.MemberID != now.id
	})
	if i < 0 {
		return nil
	}
	out := *m
	out.Members = slices.Clone(m.Members)
	if out.Leader == out.Members[i].MemberID {
		out.Leader = now.id
	}
	out.Members[i].MemberID, out.Members[i].SessionTimeoutMs = now.id, now.sessionMs // it may have been marked as departed
	return &out
}

// without returns a copy that marks the departed members with goneSessionMs, or nil if nothing
// changes.
func (m *Metadata) without(gone func(memberID string) bool) *Metadata {
	var out *Metadata
	for i := range m.Members {
		if m.Members[i].SessionTimeoutMs == goneSessionMs || !gone(m.Members[i].MemberID) {
			continue
		}
		if out == nil {
			out = new(*m)
			out.Members = slices.Clone(m.Members)
		}
		out.Members[i].SessionTimeoutMs = goneSessionMs
	}
	return out
}

// entry is the logged state of one group.
type entry struct {
	meta     *Metadata      // nil: only offsets, a simple group
	consumer *consumerState // set instead of meta for a consumer group
	offsets  map[TopicPartition]Offset
	// pending holds offsets written inside transactions that are still open,
	// by producer id.
	pending map[int64]map[TopicPartition]Offset
}

func (e *entry) empty() bool {
	return e.meta == nil && e.consumer == nil && len(e.offsets) == 0 && len(e.pending) == 0
}

// State is the replicated state of one __consumer_offsets partition. It
// changes only by [State.Replay] and [State.ReplayMarker].
type State struct {
	groups map[string]*entry
	// open names the groups touched by each open transaction.
	open map[int64]map[string]struct{}
	next int64
}

// NewState returns the state of an empty log.
func NewState() *State {
	return &State{groups: map[string]*entry{}, open: map[int64]map[string]struct{}{}}
}

// NextOffset returns the end of what was replayed: the offset of the next
// record.
func (s *State) NextOffset() int64 { return s.next }

// Advance moves NextOffset forward to next, past offsets that have no group record (the rest of a
// batch, or a batch of another kind).
func (s *State) Advance(next int64) { s.next = max(s.next, next) }

// Groups returns the ids of all groups, sorted.
func (s *State) Groups() []string { return slices.Sorted(maps.Keys(s.groups)) }

// Metadata returns a group's last written generation, or nil. The caller must not modify it.
func (s *State) Metadata(group string) *Metadata {
	if e := s.groups[group]; e != nil {
		return e.meta
	}
	return nil
}

// Offset returns a group's committed offset for a partition.
func (s *State) Offset(group string, tp TopicPartition) (Offset, bool) {
	e := s.groups[group]
	if e == nil {
		return Offset{}, false
	}
	o, ok := e.offsets[tp]
	return o, ok
}

// Offsets returns the partitions for which a group has committed offsets,
// sorted.
func (s *State) Offsets(group string) []TopicPartition {
	e := s.groups[group]
	if e == nil {
		return nil
	}
	return slices.SortedFunc(maps.Keys(e.offsets), TopicPartition.Compare)
}

// Unstable reports whether an open transaction has written an offset of the group for the partition
// (KIP-447).
func (s *State) Unstable(group string, tp TopicPartition) bool {
	e := s.groups[group]
	if e == nil {
		return false
	}
	for _, offsets := range e.pending {
		if _, ok := offsets[tp]; ok {
			return true
		}
	}
	return false
}

func (s *State) has(group string) bool { return s.groups[group] != nil }

func (s *State) ensure(group string) *entry {
	e := s.groups[group]
	if e == nil {
		e = &entry{offsets: map[TopicPartition]Offset{}}
		s.groups[group] = e
	}
	return e
}

func (s *State) forgetIfEmpty(group string) {
	if e := s.groups[group]; e != nil && e.empty() {
		delete(s.groups, group)
	}
}

// pendingOffsets returns the partitions that open transactions have written,
// sorted, without those that are committed as well.
func (s *State) pendingOffsets(group string) []TopicPartition {
	e := s.groups[group]
	if e == nil {
		return nil
	}
	seen := map[TopicPartition]struct{}{}
	for _, offsets := range e.pending {
		for tp := range offsets {
			if _, ok := e.offsets[tp]; !ok {
				seen[tp] = struct{}{}
			}
		}
	}
	return slices.SortedFunc(maps.Keys(seen), TopicPartition.Compare)
}
