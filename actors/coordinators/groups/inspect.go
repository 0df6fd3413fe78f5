package groups

import (
	"errors"

	"chronik/actors/runtime"
	"chronik/cluster/groupfsm"
)

// errNotLeader is the error of an inspection on a coordinator that does not serve as the leader.
var errNotLeader = errors.New("the node is not the group's coordinator, or is still loading it")

// inspect requests the facts about a group.
type inspect struct {
	group string
	reply func(groupfsm.Inspection, error)
}

// Fail implements runtime.Failer.
func (m *inspect) Fail(err error) { m.reply(groupfsm.Inspection{}, err) }

// Inspect requests the facts about a group from the coordinator of its partition. A group that does
// not exist has an empty Type. reply must not block, and must ignore a second call.
func (s *Service) Inspect(partition int32, group string, reply func(groupfsm.Inspection, error)) {
	m := &inspect{group, reply}
	if ref := s.Ref(partition); ref != nil {
		ref.Send(m)
	} else {
		m.Fail(errNotLeader)
	}
}

func (c *coordinator) inspect(ctx *runtime.Context, m *inspect) {
	if c.groups == nil {
		m.Fail(errNotLeader)
		return
	}
	facts, _ := c.groups.Inspect(m.group, c.NowMs(ctx))
	m.reply(facts, nil)
}
