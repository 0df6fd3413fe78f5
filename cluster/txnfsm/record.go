package txnfsm

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/groupfsm"
)

const (
	keyVersion          int16 = 0
	highestValueVersion int16 = 1 // has tagged fields, like everything that Kafka 4 writes
	noTimestamp         int64 = -1
)

// lastEpochTag is Chronik's tag for the epoch of Transaction.Last (2 bytes). Kafka keeps that epoch
// only in memory, so after a failover it does not recognize a producer's retry. Kafka numbers its
// own tags from 0 and ignores this one.
const lastEpochTag = 10_000

func key(id string) []byte {
	k := kmsg.TxnMetadataKey{Version: keyVersion, TransactionalID: id}
	return k.AppendTo(nil)
}

func tombstone(id string) Record { return Record{Key: key(id)} }

func record(id string, t *Transaction) Record {
	v := kmsg.NewTxnMetadataValue()
	v.Version = highestValueVersion
	v.ProducerID, v.ProducerEpoch = t.Producer.ID, t.Producer.Epoch
	v.PreviousProducerID, v.NextProducerID = t.Last.ID, t.NextProducerID
	v.ClientTransactionVersion = t.ClientVersion
	v.TimeoutMillis, v.State = t.TimeoutMs, t.State
	v.LastUpdateTimestamp, v.StartTimestamp = t.UpdateMs, t.StartMs
	if t.State != empty { // Kafka writes null for Empty and only there
		v.Topics = []kmsg.TxnMetadataValueTopic{}
	}
	for _, tp := range t.Partitions {
		if n := len(v.Topics); n == 0 || v.Topics[n-1].Topic != tp.Topic {
			topic := kmsg.NewTxnMetadataValueTopic()
			topic.Topic = tp.Topic
			v.Topics = append(v.Topics, topic)
		}
		topic := &v.Topics[len(v.Topics)-1]
		topic.Partitions = append(topic.Partitions, tp.Partition)
	}
	if t.Last.Epoch != NoProducer {
		v.UnknownTags.Set(lastEpochTag, binary.BigEndian.AppendUint16(nil, uint16(t.Last.Epoch)))
	}
	return Record{Key: key(id), Value: v.AppendTo(nil)}
}

var errShort = errors.New("too short to hold a version")

func readValue(value []byte) (*Transaction, error) {
	if len(value) < 2 {
		return nil, errShort
	}
	if version := int16(binary.BigEndian.Uint16(value)); version < 0 || version > highestValueVersion {
		return nil, fmt.Errorf("version %d is not in [0, %d]", version, highestValueVersion)
	}
	var v kmsg.TxnMetadataValue
	if err := v.ReadFrom(value); err != nil {
		return nil, err
	}
	if v.State < empty || v.State > completeAbort {
		return nil, fmt.Errorf("unknown transaction state %d", v.State)
	}
	if v.ProducerID < 0 || v.ProducerEpoch < 0 {
		return nil, fmt.Errorf("invalid producer ID %d or epoch %d", v.ProducerID, v.ProducerEpoch)
	}
	t := &Transaction{
		State: v.State, Producer: Producer{ID: v.ProducerID, Epoch: v.ProducerEpoch},
		Last:           Producer{ID: v.PreviousProducerID, Epoch: NoProducer},
		NextProducerID: v.NextProducerID, ClientVersion: v.ClientTransactionVersion,
		TimeoutMs: v.TimeoutMillis, UpdateMs: v.LastUpdateTimestamp, StartMs: v.StartTimestamp,
	}
	v.UnknownTags.Each(func(tag uint32, b []byte) {
		if tag == lastEpochTag && len(b) == 2 {
			t.Last.Epoch = max(int16(binary.BigEndian.Uint16(b)), NoProducer)
		}
	})
	if t.resting() {
		return t, nil
	}
	for i := range v.Topics {
		for _, partition := range v.Topics[i].Partitions {
			t.Partitions = append(t.Partitions, TopicPartition{Topic: v.Topics[i].Topic, Partition: partition})
		}
	}
	t.Partitions = sorted(t.Partitions)
	return t, nil
}

// Replay applies one record of the partition's log, in Kafka's own format. A nil value is a
// tombstone. key and value may be reused by the caller after the call.
//
// Errors are [groupfsm.ErrUnknownRecord] and [*RecordError]; the state is then unchanged except for
// NextOffset, so that all replicas agree on it.
func (s *State) Replay(offset int64, key, value []byte) error {
	s.Advance(offset + 1)
	if len(key) < 2 {
		return &RecordError{Offset: offset, Part: "key", Err: errShort}
	}
	if version := int16(binary.BigEndian.Uint16(key)); version != keyVersion {
		return fmt.Errorf("%w %d at offset %d", groupfsm.ErrUnknownRecord, version, offset)
	}
	var k kmsg.TxnMetadataKey
	if err := k.ReadFrom(key); err != nil {
		return &RecordError{Offset: offset, Part: "key", Err: err}
	}
	if value == nil {
		delete(s.txns, k.TransactionalID)
		return nil
	}
	t, err := readValue(value)
	if err != nil {
		return &RecordError{Offset: offset, Part: "value", Err: err}
	}
	if t.ending() {
		t.Ordinal = uint64(offset) + 1
	}
	s.txns[k.TransactionalID] = t
	return nil
}
