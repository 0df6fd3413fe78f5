package groupfsm

import (
	"encoding/binary"
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Versions of the records we write. Kafka 4 reads all of them.
const (
	offsetKeyVersion           int16 = 1
	offsetValueExpireVersion   int16 = 1 // the only one with an expire timestamp
	offsetValueVersion         int16 = 3 // leader epoch (KIP-211, KIP-320)
	offsetValueTopicIDVersion  int16 = 4 // flexible, topic id in a tag
	groupKeyVersion            int16 = 2
	groupValueVersion          int16 = 3 // group.instance.id (KIP-345)
	highestOffsetValueVersion  int16 = 4
	highestGroupValueVersion   int16 = 4
	lowestReadableValueVersion int16 = 0
)

// expireTag is Chronik's tag for the expire timestamp in an offset's value (8 bytes). The versions
// with a topic ID have no field for it. Kafka numbers its own tags from 0 and ignores this one.
const expireTag = 10_000

// maxStringBytes is the longest string that a record can hold: its length has 16 bits.
// Flexible request versions can carry longer ones, so each is checked before it is accepted.
const maxStringBytes = math.MaxInt16

func storable(s string) bool { return len(s) <= maxStringBytes }

// Record is one record for the __consumer_offsets partition.
type Record struct {
	// Key says which group or which group's partition the record is about.
	Key []byte
	// Value is the new content; nil is a tombstone.
	Value []byte
}

func offsetKey(group string, tp TopicPartition) []byte {
	k := kmsg.OffsetCommitKey{Version: offsetKeyVersion, Group: group, Topic: tp.Topic, Partition: tp.Partition}
	return k.AppendTo(nil)
}

func groupKey(group string) []byte {
	k := kmsg.GroupMetadataKey{Version: groupKeyVersion, Group: group}
	return k.AppendTo(nil)
}

// offsetRecord encodes a commit in the lowest version that loses nothing.
func offsetRecord(group string, tp TopicPartition, o Offset) Record {
	v := kmsg.NewOffsetCommitValue()
	v.Version = offsetValueVersion
	switch {
	case o.TopicID != noTopicID:
		v.Version, v.TopicID = offsetValueTopicIDVersion, o.TopicID
		if o.ExpireTimestampMs != noTimestamp {
			v.UnknownTags.Set(expireTag, binary.BigEndian.AppendUint64(nil, uint64(o.ExpireTimestampMs)))
		}
	case o.ExpireTimestampMs != noTimestamp:
		v.Version, v.ExpireTimestamp = offsetValueExpireVersion, o.ExpireTimestampMs
	}
	v.Offset = o.Offset
	v.LeaderEpoch = o.LeaderEpoch
	v.Metadata = o.Metadata
	v.CommitTimestamp = o.CommitTimestampMs
	return Record{Key: offsetKey(group, tp), Value: v.AppendTo(nil)}
}

func offsetTombstone(group string, tp TopicPartition) Record {
	return Record{Key: offsetKey(group, tp)}
}

func groupTombstone(group string) Record { return Record{Key: groupKey(group)} }

func groupRecord(group string, m *Metadata) Record {
	v := kmsg.NewGroupMetadataValue()
	v.Version = groupValueVersion
	v.ProtocolType = m.ProtocolType
	v.Generation = m.Generation
	v.CurrentStateTimestamp = m.StateTimestampMs
	if len(m.Members) > 0 {
		v.Protocol, v.Leader = new(m.Protocol), new(m.Leader)
	}
	for i := range m.Members {
		src := &m.Members[i]
		dst := kmsg.NewGroupMetadataValueMember()
		dst.MemberID = src.MemberID
		dst.InstanceID = src.InstanceID
		dst.ClientID = src.ClientID
		dst.ClientHost = src.ClientHost
		dst.RebalanceTimeoutMillis = src.RebalanceTimeoutMs
		dst.SessionTimeoutMillis = src.SessionTimeoutMs
		dst.Subscription = src.Subscription
		dst.Assignment = src.Assignment
		v.Members = append(v.Members, dst)
	}
	return Record{Key: groupKey(group), Value: v.AppendTo(nil)}
}

func metadataFromValue(v *kmsg.GroupMetadataValue) *Metadata {
	m := &Metadata{
		ProtocolType:     v.ProtocolType,
		Generation:       v.Generation,
		Protocol:         deref(v.Protocol),
		Leader:           deref(v.Leader),
		StateTimestampMs: v.CurrentStateTimestamp,
	}
	for i := range v.Members {
		src := &v.Members[i]
		rebalance := src.RebalanceTimeoutMillis
		if rebalance < 0 { // v0 had no rebalance timeout
			rebalance = src.SessionTimeoutMillis
		}
		m.Members = append(m.Members, Member{
			MemberID:           src.MemberID,
			InstanceID:         src.InstanceID,
			ClientID:           src.ClientID,
			ClientHost:         src.ClientHost,
			RebalanceTimeoutMs: rebalance,
			SessionTimeoutMs:   src.SessionTimeoutMillis,
			Subscription:       own(src.Subscription),
			Assignment:         own(src.Assignment),
		})
	}
	return m
}

// own copies b, because decoders alias the caller's buffer. Empty becomes nil, so that equal states
// compare equal however they were built.
func own(b []byte) []byte {
	return append([]byte(nil), b...)
}

func deref(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

// optional is the inverse of deref.
func optional(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}
