package groupfsm

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// NoProducer is the producer id of records outside transactions.
const NoProducer int64 = -1

var errShortKey = errors.New("too short to hold a version")

// Replay applies one record of the partition's log. offset is the record's
// own; producer is the batch's producer id if the batch is transactional,
// else [NoProducer]: such offsets stay pending until [State.ReplayMarker].
// A nil value is a tombstone. key and value may be reused by the caller after
// the call.
//
// Errors are [ErrUnknownRecord] and [*RecordError]; the state is then
// unchanged except for NextOffset, so that all replicas agree on it.
func (s *State) Replay(offset, producer int64, key, value []byte) error {
	s.Advance(offset + 1)
	if len(key) < 2 {
		return &RecordError{Offset: offset, Part: "key", Err: errShortKey}
	}
	switch binary.BigEndian.Uint16(key) {
	case 0, 1:
		return s.replayOffset(offset, producer, key, value)
	case 2:
		return s.replayGroup(offset, key, value)
	default:
		return s.replayConsumer(offset, key, value)
	}
}

func (s *State) replayOffset(offset, producer int64, key, value []byte) error {
	var k kmsg.OffsetCommitKey
	if err := k.ReadFrom(key); err != nil {
		return &RecordError{Offset: offset, Part: "key", Err: err}
	}
	tp := TopicPartition{Topic: k.Topic, Partition: k.Partition}
	if value == nil {
		s.removeOffset(k.Group, tp)
		return nil
	}
	v, err := readOffsetValue(value)
	if err != nil {
		return &RecordError{Offset: offset, Part: "value", Err: err}
	}
	v.RecordOffset = offset
	e := s.ensure(k.Group)
	if producer != NoProducer {
		s.addPending(e, k.Group, producer, tp, v)
		return nil
	}
	e.offsets[tp] = v
	return nil
}

// removeOffset drops a commit, and what open transactions have written for
// the same partition: the tombstone is newer than both.
func (s *State) removeOffset(group string, tp TopicPartition) {
	e := s.groups[group]
	if e == nil {
		return
	}
	delete(e.offsets, tp)
	for producer, offsets := range e.pending {
		delete(offsets, tp)
		if len(offsets) == 0 {
			s.dropPending(e, group, producer)
		}
	}
	s.forgetIfEmpty(group)
}

func (s *State) addPending(e *entry, group string, producer int64, tp TopicPartition, o Offset) {
	if e.pending == nil {
		e.pending = map[int64]map[TopicPartition]Offset{}
	}
	if e.pending[producer] == nil {
		e.pending[producer] = map[TopicPartition]Offset{}
	}
	e.pending[producer][tp] = o
	if s.open[producer] == nil {
		s.open[producer] = map[string]struct{}{}
	}
	s.open[producer][group] = struct{}{}
}

func (s *State) dropPending(e *entry, group string, producer int64) {
	delete(e.pending, producer)
	if len(e.pending) == 0 {
		e.pending = nil
	}
	delete(s.open[producer], group)
	if len(s.open[producer]) == 0 {
		delete(s.open, producer)
	}
}

// ReplayMarker applies a transaction marker found at offset: the producer's
// pending offsets become committed, unless a newer commit is already there,
// or vanish.
func (s *State) ReplayMarker(offset, producer int64, commit bool) {
	s.Advance(offset + 1)
	for group := range s.open[producer] {
		e := s.groups[group]
		if commit {
			for tp, o := range e.pending[producer] {
				if old, ok := e.offsets[tp]; !ok || old.RecordOffset < o.RecordOffset {
					e.offsets[tp] = o
				}
			}
		}
		s.dropPending(e, group, producer)
		s.forgetIfEmpty(group)
	}
}

func (s *State) replayGroup(offset int64, key, value []byte) error {
	var k kmsg.GroupMetadataKey
	if err := k.ReadFrom(key); err != nil {
		return &RecordError{Offset: offset, Part: "key", Err: err}
	}
	if value == nil {
		if e := s.groups[k.Group]; e != nil {
			e.meta = nil
			s.forgetIfEmpty(k.Group)
		}
		return nil
	}
	if err := checkVersion(value, highestGroupValueVersion); err != nil {
		return &RecordError{Offset: offset, Part: "value", Err: err}
	}
	var v kmsg.GroupMetadataValue
	if err := v.ReadFrom(value); err != nil {
		return &RecordError{Offset: offset, Part: "value", Err: err}
	}
	s.ensure(k.Group).meta = metadataFromValue(&v)
	return nil
}

func readOffsetValue(value []byte) (Offset, error) {
	if err := checkVersion(value, highestOffsetValueVersion); err != nil {
		return Offset{}, err
	}
	var v kmsg.OffsetCommitValue
	if err := v.ReadFrom(value); err != nil {
		return Offset{}, err
	}
	o := Offset{
		Offset:            v.Offset,
		LeaderEpoch:       noEpoch,
		Metadata:          v.Metadata,
		CommitTimestampMs: v.CommitTimestamp,
		ExpireTimestampMs: noTimestamp,
		TopicID:           v.TopicID,
	}
	if v.Version >= 3 {
		o.LeaderEpoch = v.LeaderEpoch
	}
	if v.Version == 1 && v.ExpireTimestamp >= 0 {
		o.ExpireTimestampMs = v.ExpireTimestamp
	}
	v.UnknownTags.Each(func(tag uint32, b []byte) {
		if tag == expireTag && len(b) == 8 {
			o.ExpireTimestampMs = max(int64(binary.BigEndian.Uint64(b)), noTimestamp)
		}
	})
	return o, nil
}

func checkVersion(value []byte, highest int16) error {
	if len(value) < 2 {
		return errShortKey
	}
	version := int16(binary.BigEndian.Uint16(value))
	if version < lowestReadableValueVersion || version > highest {
		return fmt.Errorf("version %d is not in [%d, %d]", version, lowestReadableValueVersion, highest)
	}
	return nil
}
