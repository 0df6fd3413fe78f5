package placement

import (
	"fmt"

	"chronik/cluster/metafsm"
)

// evacuateAtOnce is how many shards may be without one of their members at the
// same time because of an evacuation.
const evacuateAtOnce = 4

// Evacuation is the next part of taking a node out of its shards. It is planned
// again on each image until it is done; the nodes that lead the shards do the
// rest in between.
type Evacuation struct {
	// Commands are to be proposed now, in order. What they do is in Steps.
	Commands []metafsm.Command
	Steps    []string
	// Waiting describes what is in progress, one sentence per shard.
	Waiting []string
	// Refused is the reason why the node cannot leave a shard, or empty. If it is set, the caller
	// must propose nothing.
	Refused string
}

// Done reports whether the node has left all of the shards.
func (e *Evacuation) Done() bool {
	return e.Refused == "" && len(e.Commands) == 0 && len(e.Waiting) == 0
}

// Evacuate plans the removal of a node from its shards. If metadata is set, the node also leaves
// the metadata shard. If replace is set, it leaves only shards that can get a replacement member.
// For a live node, set replace and not metadata; otherwise the node would get its replicas back
// (see MissingReplicas).
//
// A member is marked as leaving immediately and stays until its successor votes (see package
// actors/control/membership). A shard's only voter is marked once the shard has another voter.
func Evacuate(i *metafsm.Image, node int32, metadata, replace bool, p Params) Evacuation {
	e := &evacuation{image: i, layout: newLayout(i), node: node, replace: replace, params: p}
	for _, s := range i.Shards() {
		r, member := s.Replica(node)
		if !member || s.Kind == metafsm.Meta && !metadata {
			continue
		}
		if r.Role == metafsm.Leaving {
			e.wait(s)
		}
	}
	later := 0
	for _, s := range i.Shards() {
		r, member := s.Replica(node)
		switch {
		case !member, s.Kind == metafsm.Meta && !metadata, r.Role == metafsm.Leaving:
		case replace && e.stalled: // the node that is away may be the only one that can take the rest
			later++
		case e.refuse(s, r):
			return Evacuation{Refused: e.out.Refused}
		case len(e.out.Waiting)+e.begun >= evacuateAtOnce:
			later++
		default:
			e.begin(s, r)
		}
	}
	if later > 0 {
		e.out.Waiting = append(e.out.Waiting, fmt.Sprintf("%d more shards are queued", later))
	}
	return e.out
}

type evacuation struct {
	image   *metafsm.Image
	layout  *layout
	node    int32
	replace bool
	params  Params
	begun   int
	stalled bool // by a successor that is away
	out     Evacuation
}

func (e *evacuation) wait(s *metafsm.Shard) {
	what := "is being removed"
	if ReplacementComing(e.image, s) {
		what = "is waiting for its replacement to catch up"
	} else if node := AbsentSuccessor(e.image, s); node != 0 {
		e.stalled = true
		what = fmt.Sprintf("is waiting for its replacement on %s, which is unreachable: start or remove that node", e.broker(node))
	}
	e.out.Waiting = append(e.out.Waiting, fmt.Sprintf("shard %d: the replica on %s %s", s.ID, e.broker(e.node), what))
}

// coming returns the live non-voters, which can take the place of the member.
func (e *evacuation) coming(s *metafsm.Shard) int {
	n := 0
	for _, r := range s.Replicas {
		if r.Role == metafsm.NonVoter && r.NodeID != e.node && e.layout.mayGet(r.NodeID) {
			n++
		}
	}
	return n
}

// candidate returns the live node that can take the member's place, nil if
// there is none or none is needed.
func (e *evacuation) candidate(s *metafsm.Shard) *node {
	stay := s.Voters() - 1
	if s.Kind == metafsm.Meta || stay+e.coming(s) >= max(1, WantedVoters(e.image, s, e.params)) {
		return nil
	}
	return e.layout.next(s.Kind, stayingWithout(s, e.node), append(taken(s), e.node), false)
}

// refuse reports whether the member may not leave, and notes why.
func (e *evacuation) refuse(s *metafsm.Shard, r metafsm.Replica) bool {
	if r.Role != metafsm.Voter {
		return false
	}
	var voters, live, others, liveOthers int
	for _, m := range s.Replicas {
		if m.Role == metafsm.NonVoter {
			continue
		}
		up := e.layout.node(m.NodeID) != nil
		voters++
		if up {
			live++
		}
		if m.NodeID != e.node && m.Role == metafsm.Voter {
			others++
			if up {
				liveOthers++
			}
		}
	}
	successors := min(1, e.coming(s))
	if e.candidate(s) != nil {
		successors = 1
	}
	stay := s.Voters() - 1
	promised := stay >= WantedVoters(e.image, s, e.params) || s.Kind == metafsm.Meta
	switch {
	case live <= voters/2:
		e.out.Refused = fmt.Sprintf("shard %d has %d of its %d voters, which is not a majority: its membership cannot change until more voters return", s.ID, live, voters)
	case others == 0 && successors == 0:
		e.out.Refused = fmt.Sprintf("%s has the only replica of shard %d, and no other live broker can take it over", e.broker(e.node), s.ID)
	case liveOthers+successors <= (others+successors)/2:
		e.out.Refused = fmt.Sprintf("shard %d would lose its majority: without %s it would have %d of %d voters", s.ID, e.broker(e.node), liveOthers, others)
	case e.replace && !promised && successors == 0:
		e.out.Refused = fmt.Sprintf("shard %d would be left with %s, and no other live broker can take over the replica of %s", s.ID, replicas(stay), e.broker(e.node))
	}
	return e.out.Refused != ""
}

// broker names a broker in a message, as in "broker 2 (kafka-2)".
func (e *evacuation) broker(id int32) string {
	if b := e.image.Broker(id); b != nil {
		return "broker " + b.Display()
	}
	return fmt.Sprintf("broker %d", id)
}

func replicas(n int) string {
	if n == 1 {
		return "1 replica"
	}
	return fmt.Sprintf("%d replicas", n)
}

// begin has the member leave, after a successor was added where one is needed.
func (e *evacuation) begin(s *metafsm.Shard, r metafsm.Replica) {
	if r.Role == metafsm.Voter {
		if n := e.candidate(s); n != nil {
			n.replicas++
			e.do(&metafsm.AddReplica{Shard: s.ID, Node: n.id}, fmt.Sprintf("shard %d: add a replica on %s", s.ID, e.broker(n.id)))
		}
		if s.Voters() == 1 {
			e.out.Waiting = append(e.out.Waiting, fmt.Sprintf("shard %d: waiting for another replica to catch up", s.ID))
			return
		}
	}
	e.begun++
	e.do(&metafsm.SetReplicaRole{Shard: s.ID, ReplicaID: r.ReplicaID, Role: metafsm.Leaving}, fmt.Sprintf("shard %d: remove the replica on %s", s.ID, e.broker(e.node)))
}

func (e *evacuation) do(c metafsm.Command, step string) {
	e.out.Commands = append(e.out.Commands, c)
	e.out.Steps = append(e.out.Steps, step)
}
