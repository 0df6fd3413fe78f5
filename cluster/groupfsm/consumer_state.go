package groupfsm

import (
	"fmt"
	"maps"
	"slices"
)

// The states of a member, as in currentValue.State. Any other was written by a newer binary.
const (
	stateStable     int8 = 0
	stateUnrevoked  int8 = 1 // the member must confirm that it has revoked partitions
	stateUnreleased int8 = 2 // the member waits for partitions that others still own
)

// Member epochs with a special meaning.
const (
	epochJoin  int32 = 0
	epochLeave int32 = -1
	epochAway  int32 = -2 // a static member has left and may return
)

// These values stand for records that do not exist. Like all record values, they are never modified.
var (
	noGroupEpoch  = &groupEpochValue{Epoch: 1} // so that no member gets epoch 0
	noTargetEpoch = &targetEpochValue{Epoch: 1}
	noMember      = &memberValue{}
	noTarget      = &targetValue{}
	noCurrent     = &currentValue{}
)

// memberRecords are the three records of a consumer group's member. No field is nil.
type memberRecords struct {
	meta    *memberValue
	target  *targetValue
	current *currentValue
}

var noRecords = memberRecords{noMember, noTarget, noCurrent}

func (m *memberRecords) classic() bool { return m.meta.Classic != nil }

func (m *memberRecords) reconciled(targetEpoch int32) bool {
	return m.current.State == stateStable && m.current.Epoch == targetEpoch
}

// consumerState is the logged state of a consumer group (KIP-848): the latest value of each key. It
// has no index, so records of different keys may be replayed in any order, as compaction requires.
type consumerState struct {
	epoch   *groupEpochValue
	target  *targetEpochValue
	members map[string]memberRecords
	regexes map[string]*regexValue
}

func newConsumerState() *consumerState {
	return &consumerState{noGroupEpoch, noTargetEpoch, map[string]memberRecords{}, map[string]*regexValue{}}
}

// consumerGroup returns the logged state of a consumer group, or nil if the group is none.
func (s *State) consumerGroup(group string) *consumerState {
	if e := s.groups[group]; e != nil {
		return e.consumer
	}
	return nil
}

func (s *State) replayConsumer(offset int64, key, value []byte) error {
	k, v, err := decodeConsumerRecord(offset, key, value)
	if err != nil {
		return err
	}
	e := s.ensure(k.Group)
	if e.consumer == nil {
		e.consumer = newConsumerState()
	}
	cs := e.consumer
	cs.set(k, v)
	if cs.epoch == noGroupEpoch && cs.target == noTargetEpoch && len(cs.members)+len(cs.regexes) == 0 {
		e.consumer = nil
		s.forgetIfEmpty(k.Group)
	}
	return nil
}

// set stores a record's value, which is nil for a tombstone.
func (cs *consumerState) set(k consumerKey, v consumerValue) {
	m, ok := cs.members[k.Name]
	if !ok {
		m = noRecords
	}
	switch k.Type {
	case memberType:
		m.meta = valueOr(v, noMember)
	case targetType:
		m.target = valueOr(v, noTarget)
	case currentType:
		m.current = valueOr(v, noCurrent)
	case groupEpochType:
		cs.epoch = valueOr(v, noGroupEpoch)
		return
	case targetEpochType:
		cs.target = valueOr(v, noTargetEpoch)
		return
	case regexType:
		if cs.regexes[k.Name] = valueOr[*regexValue](v, nil); v == nil {
			delete(cs.regexes, k.Name)
		}
		return
	default:
		return
	}
	if cs.members[k.Name] = m; m == noRecords {
		delete(cs.members, k.Name)
	}
}

func valueOr[V consumerValue](v consumerValue, missing V) V {
	if v, ok := v.(V); ok {
		return v
	}
	return missing
}

// phase derives the group's state from its epochs.
func (cs *consumerState) phase() GroupState {
	switch {
	case len(cs.members) == 0:
		return Empty
	case cs.epoch.Epoch > cs.target.Epoch:
		return Assigning
	}
	for _, m := range cs.members {
		if !m.reconciled(cs.target.Epoch) {
			return Reconciling
		}
	}
	return Stable
}

// CheckConsumerGroups returns an error if a partition has two owners in a consumer group (R25), if
// epochs are out of order or if records are missing or left over. It holds after each batch of an
// uncompacted log, and at the end of a compacted one.
func (s *State) CheckConsumerGroups() error {
	for _, id := range s.Groups() {
		e := s.groups[id]
		if e.consumer == nil {
			continue
		}
		if e.meta != nil {
			return fmt.Errorf("group %q is both a classic and a consumer group", id)
		}
		if err := e.consumer.check(); err != nil {
			return fmt.Errorf("group %q: %w", id, err)
		}
	}
	return nil
}

func (cs *consumerState) check() error {
	if cs.target.Epoch > cs.epoch.Epoch {
		return fmt.Errorf("assignment epoch %d is above group epoch %d", cs.target.Epoch, cs.epoch.Epoch)
	}
	owners, instances := map[partitionID]string{}, map[string]string{}
	for _, id := range slices.Sorted(maps.Keys(cs.members)) {
		m := cs.members[id]
		switch other, taken := instances[m.meta.InstanceID]; {
		case m.meta == noMember || m.current == noCurrent:
			return fmt.Errorf("member %q lacks a record", id)
		case m.current.Epoch > cs.target.Epoch:
			return fmt.Errorf("member %q has epoch %d, above assignment epoch %d", id, m.current.Epoch, cs.target.Epoch)
		case taken && m.meta.InstanceID != "":
			return fmt.Errorf("members %q and %q have the same instance ID", other, id)
		}
		instances[m.meta.InstanceID] = id
		for _, p := range slices.SortedFunc(m.current.owned, partitionID.compare) {
			if other, taken := owners[p]; taken {
				return fmt.Errorf("R25: partition %d of topic %x is owned by both %q and %q", p.partition, p.topic, other, id)
			}
			owners[p] = id
		}
	}
	return nil
}
