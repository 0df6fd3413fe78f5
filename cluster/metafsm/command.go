package metafsm

import (
	"errors"
	"fmt"
)

// Command is one change to the metadata. The set of commands is closed; newCommand lists them. A
// command is a plain value that Encode neither retains nor modifies.
type Command interface {
	record
	kind() Kind
	apply(d *draft) Result
}

// leveled is a command that may need a feature level above 1, depending on its fields. The proposer
// checks the image's level before it sets newer fields.
type leveled interface{ level() uint32 }

// Kind is the number of a command type in the encoding. Numbers are never
// reused.
type Kind uint8

// The kinds of commands.
const (
	KindInitCluster Kind = iota + 1
	KindRegisterBroker
	KindFenceBroker
	KindRemoveBroker
	KindCreateShard
	KindAddReplica
	KindSetReplicaRole
	KindRemoveReplica
	KindRecoverShard
	KindRetireShard
	KindSetShardLevel
	KindCreateTopic
	KindDeleteTopic
	KindCreatePartitions
	KindSetTopicConfig
	KindConfirmClosed
	KindAllocateProducerIDs
	KindSetLevel
	KindSetFeature
	KindBeginMove
	KindAdvanceMove
	KindCancelMove
	KindPreferReplica
	KindRestartMove
	KindCordonBroker    Kind = 40
	KindLabelBroker     Kind = 41
	KindSetBrokerConfig Kind = 42
	KindSetCredentials  Kind = 50
	KindAlterACLs       Kind = 51
	KindRotateSecrets   Kind = 52
	KindSetAccessPolicy Kind = 56
	KindSetFirstUser    Kind = 57
	KindSetConfig       Kind = 58
	KindAlterQuotas     Kind = 59
)

// newCommand returns an empty command of a kind, or nil if there is none.
func newCommand(k Kind) Command { //nolint:funlen // it is a table
	switch k {
	case KindInitCluster:
		return &InitCluster{}
	case KindRegisterBroker:
		return &RegisterBroker{}
	case KindFenceBroker:
		return &FenceBroker{}
	case KindRemoveBroker:
		return &RemoveBroker{}
	case KindCreateShard:
		return &CreateShard{}
	case KindAddReplica:
		return &AddReplica{}
	case KindSetReplicaRole:
		return &SetReplicaRole{}
	case KindRemoveReplica:
		return &RemoveReplica{}
	case KindRecoverShard:
		return &RecoverShard{}
	case KindRetireShard:
		return &RetireShard{}
	case KindSetShardLevel:
		return &SetShardLevel{}
	case KindCreateTopic:
		return &CreateTopic{}
	case KindDeleteTopic:
		return &DeleteTopic{}
	case KindCreatePartitions:
		return &CreatePartitions{}
	case KindSetTopicConfig:
		return &SetTopicConfig{}
	case KindConfirmClosed:
		return &ConfirmClosed{}
	case KindAllocateProducerIDs:
		return &AllocateProducerIDs{}
	case KindSetLevel:
		return &SetLevel{}
	case KindSetFeature:
		return &SetFeature{}
	case KindBeginMove:
		return &BeginMove{}
	case KindAdvanceMove:
		return &AdvanceMove{}
	case KindCancelMove:
		return &CancelMove{}
	case KindRestartMove:
		return &RestartMove{}
	case KindPreferReplica:
		return &PreferReplica{}
	case KindCordonBroker:
		return &CordonBroker{}
	case KindLabelBroker:
		return &LabelBroker{}
	case KindSetBrokerConfig:
		return &SetBrokerConfig{}
	case KindSetCredentials:
		return &SetCredentials{}
	case KindAlterACLs:
		return &AlterACLs{}
	case KindRotateSecrets:
		return &RotateSecrets{}
	case KindSetAccessPolicy:
		return &SetAccessPolicy{}
	case KindSetFirstUser:
		return &SetFirstUser{}
	case KindSetConfig:
		return &SetConfig{}
	case KindAlterQuotas:
		return &AlterQuotas{}
	default:
		return nil
	}
}

const (
	// commandFormat is the version of the envelope below. It changes only if
	// the envelope itself must change.
	commandFormat = 1
	// MaxLevel is the highest feature level that this binary supports (R5). A new kind of command,
	// a new field or any other change to the behaviour of Apply belongs to the next unreleased
	// level. Level 2 adds the epochs of new partitions (epochs.go), broker labels and
	// configurations, users, ACLs, and topics without a cleanup policy. Level 3 adds [RestartMove].
	// Level 4 adds the cluster's security settings. Level 5 adds cluster defaults, group
	// configurations, client quotas and the consumer group protocol.
	MaxLevel uint32 = 5
	// MaxCommandBytes bounds an encoded command. The largest legitimate one
	// creates a topic with MaxPartitions partitions.
	MaxCommandBytes = 4 << 20
)

// ErrMalformed is wrapped by every error of Decode except *LevelError.
var ErrMalformed = errors.New("metadata command is malformed")

// LevelError reports that a command or snapshot needs a higher feature level than the binary or the
// cluster supports.
type LevelError struct{ Needs, Has uint32 }

// Error returns a sentence for logs and clients.
func (e *LevelError) Error() string {
	return fmt.Sprintf("the cluster's data requires feature level %d, but this binary supports levels up to %d: use a newer chronik", e.Needs, e.Has)
}

// envelope is a command on the wire: a msgpack array
//
//	+--------+-------+------+----------------------+
//	| format | level | kind | [ fields of command ]|
//	+--------+-------+------+----------------------+
//	  uint     uint    uint   array
//
// The first three fields keep this meaning indefinitely; the body is looked at only
// if format and level are supported.
type envelope struct {
	format, level uint32
	kind          Kind
	body          Command
	hasLevel      uint32 // reading: bodies above this level are not read
}

func (e *envelope) fields(x *codec) {
	x.u32(&e.format)
	x.u32(&e.level)
	small(x, &e.kind)
	if x.mode == reading {
		if x.err == nil && (e.format != commandFormat || e.level > e.hasLevel) {
			x.fail(&LevelError{Needs: max(e.level, e.hasLevel+1), Has: e.hasLevel})
		}
		if x.err == nil {
			if e.body = newCommand(e.kind); e.body == nil {
				x.fail(fmt.Errorf("unknown kind %d", e.kind))
			}
		}
		if x.err == nil && x.n == 0 {
			x.fail(errors.New("no body"))
		}
		if x.err != nil {
			return
		}
	}
	x.level = e.level
	x.record(e.body)
}

// Encode returns the bytes to propose. Equal commands give equal bytes. The
// error is for commands larger than MaxCommandBytes.
func Encode(c Command) ([]byte, error) {
	x, level := newWriter(), uint32(1)
	if n, ok := c.(leveled); ok {
		level = n.level()
	}
	x.top(&envelope{format: commandFormat, level: level, kind: c.kind(), body: c})
	if x.err != nil {
		return nil, fmt.Errorf("encode command of kind %d: %w", c.kind(), x.err)
	}
	if x.buf.Len() > MaxCommandBytes {
		return nil, fmt.Errorf("encode command of kind %d: %d bytes exceed the limit of %d", c.kind(), x.buf.Len(), MaxCommandBytes)
	}
	return x.buf.Bytes(), nil
}

// Decode returns the command in b, which is not kept. The error is a
// *LevelError if the command needs a level above the given one, otherwise it
// wraps ErrMalformed.
func Decode(b []byte, level uint32) (Command, error) {
	if len(b) > MaxCommandBytes {
		return nil, fmt.Errorf("%w: %d bytes exceed the limit of %d", ErrMalformed, len(b), MaxCommandBytes)
	}
	e := envelope{hasLevel: level}
	x := newReader(b)
	x.top(&e)
	if x.err == nil {
		return e.body, nil
	}
	if le, ok := errors.AsType[*LevelError](x.err); ok {
		return nil, le
	}
	return nil, fmt.Errorf("%w: %w", ErrMalformed, x.err)
}
