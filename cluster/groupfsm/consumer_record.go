package groupfsm

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"

	"chronik/cluster/assignor"
)

// recordType is the first field of a record's key.
type recordType int16

// The record types of the consumer protocol (KIP-848), in Kafka's formats.
const (
	groupEpochType    recordType = 3
	topicMetadataType recordType = 4 // obsolete in Kafka; never written, and its value is ignored
	memberType        recordType = 5
	targetEpochType   recordType = 6
	targetType        recordType = 7
	currentType       recordType = 8
	regexType         recordType = 16
)

// named reports whether keys of the type have a member ID or an expression after the group.
func (t recordType) named() bool {
	return t == memberType || t == targetType || t == currentType || t == regexType
}

// newValue returns an empty value of the type, or nil if it is no type of the consumer protocol.
func (t recordType) newValue() consumerValue {
	switch t {
	case groupEpochType:
		return new(groupEpochValue)
	case topicMetadataType:
		return new(topicMetadataValue)
	case memberType:
		return new(memberValue)
	case targetEpochType:
		return new(targetEpochValue)
	case targetType:
		return new(targetValue)
	case currentType:
		return new(currentValue)
	case regexType:
		return new(regexValue)
	default:
		return nil
	}
}

// consumerKey is the key of a record of the consumer protocol. Its strings must be [storable].
type consumerKey struct {
	Type  recordType
	Group string
	// Name is the member ID or the regular expression. It is empty for records about the group.
	Name string
}

func (k consumerKey) encode() []byte {
	b := make([]byte, 0, 6+len(k.Group)+len(k.Name))
	b = kbin.AppendString(kbin.AppendInt16(b, int16(k.Type)), k.Group)
	if k.Type.named() {
		b = kbin.AppendString(b, k.Name)
	}
	return b
}

// consumerValue is a pointer to one of the value structs below.
type consumerValue interface {
	recordType() recordType
	appendTo(b []byte) []byte
	readFrom(r *valueReader)
}

const consumerValueVersion int16 = 0

func consumerRecord(group, name string, v consumerValue) Record {
	key := consumerKey{Type: v.recordType(), Group: group, Name: name}
	return Record{Key: key.encode(), Value: v.appendTo(kbin.AppendInt16(nil, consumerValueVersion))}
}

func consumerTombstone(t recordType, group, name string) Record {
	return Record{Key: consumerKey{Type: t, Group: group, Name: name}.encode()}
}

var errMalformed = errors.New("truncated or malformed")

// decodeConsumerRecord decodes the record at offset. The value is nil for a tombstone, and shares
// no memory with the arguments. Partitions are sorted and unique, and empty collections are nil.
// Errors are [ErrUnknownRecord] and [*RecordError].
func decodeConsumerRecord(offset int64, key, value []byte) (consumerKey, consumerValue, error) {
	r := valueReader{kbin.Reader{Src: key}}
	k := consumerKey{Type: recordType(r.Int16())}
	v := k.Type.newValue()
	if v == nil && r.Ok() {
		return k, nil, fmt.Errorf("%w %d at offset %d", ErrUnknownRecord, k.Type, offset)
	}
	k.Group = r.String()
	if k.Type.named() {
		k.Name = r.String()
	}
	if !r.Ok() {
		return k, nil, &RecordError{Offset: offset, Part: "key", Err: errMalformed}
	}
	if value == nil {
		return k, nil, nil
	}
	if err := checkVersion(value, consumerValueVersion); err != nil {
		return k, nil, &RecordError{Offset: offset, Part: "value", Err: err}
	}
	r.Src = value[2:]
	if v.readFrom(&r); !r.Ok() {
		return k, nil, &RecordError{Offset: offset, Part: "value", Err: errMalformed}
	}
	return k, v, nil
}

// groupEpochValue is Kafka's ConsumerGroupMetadataValue.
type groupEpochValue struct {
	Epoch int32
	// MetadataHash identifies the subscribed topics and their partition counts.
	MetadataHash int64
}

func (*groupEpochValue) recordType() recordType { return groupEpochType }

func (v *groupEpochValue) appendTo(b []byte) []byte {
	return appendInt64Tag(kbin.AppendInt32(b, v.Epoch), v.MetadataHash)
}

func (v *groupEpochValue) readFrom(r *valueReader) {
	v.Epoch = r.Int32()
	r.tags(func() { v.MetadataHash = r.Int64() })
}

// topicMetadataValue stands for Kafka's ConsumerGroupPartitionMetadataValue.
type topicMetadataValue struct{}

func (*topicMetadataValue) recordType() recordType   { return topicMetadataType }
func (*topicMetadataValue) appendTo(b []byte) []byte { return append(appendLen(b, 0), noTags) }
func (*topicMetadataValue) readFrom(*valueReader)    {}

// memberValue is Kafka's ConsumerGroupMemberMetadataValue.
type memberValue struct {
	// InstanceID, RackID and Assignor are null in the record if they are empty.
	InstanceID, RackID   string
	ClientID, ClientHost string
	Topics               []string
	// Regex is empty if the member has no regular expression.
	Regex              string
	RebalanceTimeoutMs int32
	Assignor           string
	// Classic is set if the member uses the classic protocol.
	Classic *classicValue
}

type classicValue struct {
	SessionTimeoutMs int32
	Protocols        []classicProtocol
}

type classicProtocol struct {
	Name     string
	Metadata []byte
}

func (*memberValue) recordType() recordType { return memberType }

func (v *memberValue) appendTo(b []byte) []byte {
	b = appendOptional(appendOptional(b, v.InstanceID), v.RackID)
	b = kbin.AppendCompactString(kbin.AppendCompactString(b, v.ClientID), v.ClientHost)
	b = appendArray(b, v.Topics, kbin.AppendCompactString)
	b = kbin.AppendCompactString(b, v.Regex) // like Kafka, which writes "" and not null
	b = appendOptional(kbin.AppendInt32(b, v.RebalanceTimeoutMs), v.Assignor)
	if v.Classic == nil {
		return append(b, noTags)
	}
	classic := kbin.AppendInt32([]byte{structPresent}, v.Classic.SessionTimeoutMs)
	classic = appendArray(classic, v.Classic.Protocols, func(b []byte, p classicProtocol) []byte {
		return append(kbin.AppendCompactBytes(kbin.AppendCompactString(b, p.Name), p.Metadata), noTags)
	})
	return appendTag(b, append(classic, noTags))
}

func (v *memberValue) readFrom(r *valueReader) {
	v.InstanceID, v.RackID = r.optional(), r.optional()
	v.ClientID, v.ClientHost = r.CompactString(), r.CompactString()
	v.Topics = readArray(r, r.CompactString)
	v.Regex, v.RebalanceTimeoutMs, v.Assignor = r.optional(), r.Int32(), r.optional()
	r.tags(func() {
		if r.Uvarint() == 0 { // null
			return
		}
		v.Classic = &classicValue{SessionTimeoutMs: r.Int32()}
		v.Classic.Protocols = readArray(r, func() classicProtocol {
			p := classicProtocol{Name: r.CompactString(), Metadata: own(r.CompactBytes())}
			r.tags(nil)
			return p
		})
		r.tags(nil)
	})
}

// targetEpochValue is Kafka's ConsumerGroupTargetAssignmentMetadataValue.
type targetEpochValue struct {
	Epoch int32
	// TimestampMs is when the target was computed, or 0 if that is unknown.
	TimestampMs int64
}

func (*targetEpochValue) recordType() recordType { return targetEpochType }

func (v *targetEpochValue) appendTo(b []byte) []byte {
	return appendInt64Tag(kbin.AppendInt32(b, v.Epoch), v.TimestampMs)
}

func (v *targetEpochValue) readFrom(r *valueReader) {
	v.Epoch = r.Int32()
	r.tags(func() { v.TimestampMs = r.Int64() })
}

// targetValue is Kafka's ConsumerGroupTargetAssignmentMemberValue.
type targetValue struct {
	Partitions assignor.Assignment
}

func (*targetValue) recordType() recordType { return targetType }

func (v *targetValue) appendTo(b []byte) []byte {
	b = appendTopics(b, v.Partitions, func(b []byte, partitions []int32) []byte {
		return append(appendArray(b, partitions, kbin.AppendInt32), noTags)
	})
	return append(b, noTags)
}

func (v *targetValue) readFrom(r *valueReader) {
	v.Partitions = readTopics(r, cmp.Compare[int32], func() []int32 {
		partitions := readArray(r, r.Int32)
		r.tags(nil)
		return partitions
	})
	r.tags(nil)
}

// currentValue is Kafka's ConsumerGroupCurrentMemberAssignmentValue.
type currentValue struct {
	Epoch, PreviousEpoch int32
	// State is 0 (stable), 1 (unrevoked partitions) or 2 (unreleased partitions).
	State              int8
	Assigned, Revoking ownedPartitions
}

// ownedPartitions holds partitions by topic ID, sorted by partition.
type ownedPartitions map[[16]byte][]ownedPartition

type ownedPartition struct {
	Partition int32
	// Epoch is the member epoch at which the partition was assigned (KIP-1251).
	Epoch int32
}

func (*currentValue) recordType() recordType { return currentType }

func (v *currentValue) appendTo(b []byte) []byte {
	b = kbin.AppendInt8(kbin.AppendInt32(kbin.AppendInt32(b, v.Epoch), v.PreviousEpoch), v.State)
	return append(appendTopics(appendTopics(b, v.Assigned, appendOwned), v.Revoking, appendOwned), noTags)
}

func appendOwned(b []byte, owned []ownedPartition) []byte {
	b = appendArray(b, owned, func(b []byte, o ownedPartition) []byte { return kbin.AppendInt32(b, o.Partition) })
	return appendTag(b, appendArray(nil, owned, func(b []byte, o ownedPartition) []byte { return kbin.AppendInt32(b, o.Epoch) }))
}

func (v *currentValue) readFrom(r *valueReader) {
	v.Epoch, v.PreviousEpoch, v.State = r.Int32(), r.Int32(), r.Int8()
	byPartition := func(a, b ownedPartition) int { return cmp.Compare(a.Partition, b.Partition) }
	readOwned := func() []ownedPartition {
		// Before Kafka 4.3, records had no assignment epochs. The member epoch replaces them.
		owned := readArray(r, func() ownedPartition { return ownedPartition{r.Int32(), max(v.Epoch, 0)} })
		r.tags(func() {
			if epochs := readArray(r, r.Int32); len(epochs) == len(owned) {
				for i, epoch := range epochs {
					owned[i].Epoch = epoch
				}
			}
		})
		return owned
	}
	v.Assigned, v.Revoking = readTopics(r, byPartition, readOwned), readTopics(r, byPartition, readOwned)
	r.tags(nil)
}

// regexValue is Kafka's ConsumerGroupRegularExpressionValue.
type regexValue struct {
	Topics []string
	// Version is the version of the metadata that the expression was resolved against.
	Version     int64
	TimestampMs int64
}

func (*regexValue) recordType() recordType { return regexType }

func (v *regexValue) appendTo(b []byte) []byte {
	b = appendArray(b, v.Topics, kbin.AppendCompactString)
	return append(kbin.AppendInt64(kbin.AppendInt64(b, v.Version), v.TimestampMs), noTags)
}

func (v *regexValue) readFrom(r *valueReader) {
	v.Topics, v.Version, v.TimestampMs = readArray(r, r.CompactString), r.Int64(), r.Int64()
	r.tags(nil)
}
