package groupfsm

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// process is a reader with at most one request in flight.
type process struct {
	*reader

	classic bool
	token   uint64
	next    kmsg.Request // a classic member's next request, or nil for JoinGroup
	pauseMs int64        // it does nothing until then
}

// consumerHistory runs processes of both protocols against a coordinator with faults.
type consumerHistory struct {
	*world

	rng       *rand.Rand
	processes []*process
	names     int
	faults    bool
}

func (h *consumerHistory) chance(n int) bool { return h.faults && h.rng.IntN(n) == 0 }

func (h *consumerHistory) start(instance string, classic bool) *process {
	h.names++
	p := &process{reader: h.reader(fmt.Sprint("m", h.names), "apples"), classic: classic}
	if p.instance, p.eager = instance, h.chance(2); classic {
		p.id = ""
	}
	return p
}

// known reports whether the coordinator still counts a process as a member. One that it has removed
// is fenced, and its partitions no longer count.
func (h *consumerHistory) known(p *process) bool {
	if logged := h.state.consumerGroup("g"); logged != nil {
		_, ok := logged.members[p.id]
		return ok
	}
	g := h.c.groups["g"]
	return g != nil && p.classic && g.member(p.id) != nil
}

func (h *consumerHistory) owners() (out []*reader) {
	for _, p := range h.processes {
		if h.known(p) {
			out = append(out, p.reader)
		}
	}
	return out
}

func (h *consumerHistory) act(p *process) {
	switch resp, answered := h.answers[p.token]; {
	case h.nowMs < p.pauseMs || p.token != 0 && !answered:
	case p.token != 0 && h.chance(10):
		p.token, p.full = 0, true
	case p.token != 0:
		p.token = 0
		h.receive(p, resp)
	case !p.classic:
		p.token = h.ask("client", p.request())
	case p.next == nil:
		p.token = h.ask("client", p.joinRequest())
	default:
		p.token = h.ask("client", p.next)
	}
}

func (h *consumerHistory) receive(p *process, resp kmsg.Response) {
	var code int16
	switch r := resp.(type) {
	case *heartbeatResp:
		if code = r.ErrorCode; code == codeNone {
			p.learn(r)
		}
	case *kmsg.JoinGroupResponse:
		if code = r.ErrorCode; code == codeNone {
			p.next = p.syncRequest(r)
		} else if code == codeMemberIDRequired {
			p.id = r.MemberID
		}
	case *kmsg.SyncGroupResponse:
		if code, p.next = r.ErrorCode, nil; code == codeNone && !p.synced(r) {
			p.next = p.classicBeat()
		}
	case *kmsg.HeartbeatResponse:
		if code = r.ErrorCode; code != codeNone {
			p.next = nil
		}
	}
	switch code {
	case codeNone, codeMemberIDRequired, codeRebalanceInProgress:
	case codeNotCoordinator, codeCoordinatorNotAvailable, codeUnreleasedInstanceID:
		p.full = true
	case codeUnknownMemberID, codeFencedMemberEpoch, codeIllegalGeneration, codeFencedInstanceID:
		if p.owned, p.epoch, p.next = nil, 0, nil; p.classic && code != codeIllegalGeneration {
			p.id = ""
		}
	default:
		require.Failf(h.t, "fatal error", "%s got %d in %T", p.id, code, resp)
	}
}

// commit sends a commit with an old epoch, which only the partition's owner may get through.
func (h *consumerHistory) commit(p *process) {
	logged, tp := h.state.consumerGroup("g"), TopicPartition{"apples", h.rng.Int32N(h.topics["apples"])}
	if logged == nil || !h.known(p) || h.c.Busy("g") || logged.members[p.id].current.Epoch < 2 {
		return
	}
	now := logged.members[p.id].current
	h.ask("client", p.commitRequest(9, now.Epoch-1, tp, 1))
	if h.c.Busy("g") {
		require.Contains(h.t, slices.Collect(now.owned), partitionID{topicID(tp.Topic), tp.Partition})
	}
}

func (h *consumerHistory) step() {
	i := h.rng.IntN(len(h.processes))
	switch p := h.processes[i]; {
	case h.chance(60): // a restart, clean or not, with either protocol
		if !p.classic && p.token == 0 && h.chance(2) {
			q := p.request()
			if q.MemberEpoch = epochLeave; p.instance != "" {
				q.MemberEpoch = epochAway
			}
			h.ask("client", q)
		}
		h.processes[i] = h.start(p.instance, h.chance(2))
	case h.chance(200):
		pauseMs := h.rng.Int64N(60_000)
		if p.classic && p.instance != "" { // a classic group rebalances without it, but does not remove it (KIP-345)
			pauseMs /= 12
		}
		p.pauseMs = h.nowMs + pauseMs
	case h.chance(150):
		h.failoverCompacted(h.chance(2), func() bool { return h.chance(2) })
	case h.chance(300):
		h.topics["apples"]++
	case h.chance(10):
		h.commit(p)
	case h.c.Busy("g") && h.chance(40):
		h.settle("g", codeRequestTimedOut)
	case h.c.Busy("g") && h.rng.IntN(2) == 0:
		h.settle("g", codeNone)
	default:
		h.act(p)
	}
	h.advance(time.Duration(h.rng.IntN(300)) * time.Millisecond)
	for _, p := range h.processes { // a client whose session has ended has lost its partitions
		if !h.known(p) {
			p.owned = nil
			if h.fenced(p) {
				p.token, p.full = 0, true
			}
		}
	}
	requireOneOwner(h.t, h.owners())
}

// fenced reports whether a removed process has yet to read an assignment that predates its removal.
func (h *consumerHistory) fenced(p *process) bool {
	switch r := h.answers[p.token].(type) {
	case *heartbeatResp:
		return r.ErrorCode == codeNone
	case *kmsg.SyncGroupResponse:
		return r.ErrorCode == codeNone
	}
	return false
}

// TestR25ConsumerHistories checks after every step that no two clients own a partition, and after
// every append that the log agrees. Once the faults end, every partition must get an owner.
func TestR25ConsumerHistories(t *testing.T) {
	t.Parallel()
	for seed := range uint64(40) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := newConsumerWorld(t, Settings{AssignmentInterval: time.Duration(seed%2) * time.Second})
			w.hold, w.topics["apples"] = true, 6
			h := &consumerHistory{world: w, rng: rand.New(rand.NewPCG(seed, 848)), faults: true}
			for _, instance := range []string{"", "", "i", "j"}[seed%3:] {
				h.processes = append(h.processes, h.start(instance, h.chance(2)))
			}
			for range 1500 {
				h.step()
			}
			h.faults = false
			h.processes = append(h.processes, h.start("", false)) // the model's classic leader ignores new partitions
			for range 1200 {
				h.step()
			}
			require.Len(t, requireOneOwner(t, h.owners()), int(w.topics["apples"]))
			require.Len(t, h.owners(), len(h.processes))
			require.Equal(t, Stable, w.c.groups["g"].state)
		})
	}
}
