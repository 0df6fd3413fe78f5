package metadata_test

import (
	"context"
	"encoding/binary"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/actors/control/metadata"
	"chronik/actors/runtime"
	"chronik/actors/shards/commit"
	"chronik/cluster/metafsm"
	"chronik/cluster/raft"
	"chronik/internal/tier"
)

// scripted is a metadata shard that does what the test says.
type scripted struct {
	sim     *runtime.Sim
	ref     *runtime.Ref
	leading bool
	refuse  error
	onLost  func(uint64)
	tokens  []uint64
	numbers []uint64 // of the proposals
	closed  int
	lonely  int // times that it was told that there is no leader
}

func newScripted(t *testing.T, leading bool) *scripted {
	t.Helper()
	s := &scripted{sim: runtime.NewSim(1, runtime.SimOptions{Policy: runtime.FIFO, TimerRace: -1}), leading: leading}
	var err error
	s.ref, err = s.sim.System().Spawn(runtime.Props{Name: "metadata", New: metadata.Producer(metadata.Options{
		Origin: simOrigin, Leader: func() raft.LeaderInfo { return ledIf(s.leading, 1) },
		Leaderless: func() { s.lonely++ },
		NewProposer: func(onLost func(uint64)) commit.Proposer {
			s.onLost = onLost
			return s
		},
	})})
	require.NoError(t, err)
	return s
}

// Propose implements commit.Proposer.
func (s *scripted) Propose(token uint64, cmd []byte) error {
	if s.refuse != nil {
		return s.refuse
	}
	s.tokens = append(s.tokens, token)
	s.numbers = append(s.numbers, binary.LittleEndian.Uint64(cmd[raft.CommandHeader+8:]))
	return nil
}

// Close implements commit.Proposer.
func (s *scripted) Close() { s.closed++ }

func (s *scripted) ask(patience time.Duration) chan metadata.Reply {
	reply := make(chan metadata.Reply, 1)
	s.ref.Send(&metadata.Propose{
		Command: &metafsm.RegisterBroker{Name: "n"}, Timeout: patience, Reply: reply,
	})
	s.rest()
	return reply
}

// rest lets the actor handle what it was sent; no timer fires.
func (s *scripted) rest() { s.sim.RunFor(time.Microsecond, 1000) }

// passes lets time pass.
func (s *scripted) passes(d time.Duration) { s.sim.RunFor(d, 1000) }

func answer(t *testing.T, c chan metadata.Reply) metadata.Reply {
	t.Helper()
	select {
	case r := <-c:
		return r
	default:
		t.Fatal("no answer")
		return metadata.Reply{}
	}
}

func TestResultReachesWhoAsked(t *testing.T) {
	s := newScripted(t, true)
	a, b := s.ask(time.Minute), s.ask(time.Minute)
	require.Len(t, s.tokens, 2)
	for i := range 2 { // in the other order
		s.ref.Send(&metadata.Applied{Origin: simOrigin, ID: s.numbers[1-i], Result: metafsm.Result{BrokerID: int32(10 + i)}})
	}
	s.rest()
	require.EqualValues(t, 11, answer(t, a).Result.BrokerID)
	require.EqualValues(t, 10, answer(t, b).Result.BrokerID)
	// A second report changes nothing.
	s.ref.Send(&metadata.Applied{Origin: simOrigin, ID: s.numbers[0]})
	s.rest()
	require.Empty(t, a)
}

func TestProposalsWaitForALeader(t *testing.T) {
	s := newScripted(t, false)
	late := s.ask(time.Second)
	patient := s.ask(time.Minute)
	s.passes(2 * time.Second)
	require.ErrorIs(t, answer(t, late).Err, metadata.ErrNotReady)
	require.Empty(t, s.tokens)
	s.ref.Send(raft.LeaderInfo{Term: 2, LeaderID: 1})
	s.rest()
	require.Len(t, s.tokens, 1)
	s.ref.Send(&metadata.Applied{Origin: simOrigin, ID: s.numbers[0]})
	s.rest()
	require.NoError(t, answer(t, patient).Err)
}

// Goal: who must know is told as long as there is no leader, but not of elections.
func TestALackOfLeadersIsTold(t *testing.T) {
	s := newScripted(t, true)
	s.passes(time.Minute)
	for term := range uint64(10) {
		s.ref.Send(raft.LeaderInfo{Term: 2 + term})
		s.passes(time.Second)
		s.ref.Send(raft.LeaderInfo{Term: 2 + term, LeaderID: 1})
		s.passes(time.Second)
	}
	require.Zero(t, s.lonely)
	for term := range uint64(3) { // elections that nobody wins
		s.ref.Send(raft.LeaderInfo{Term: 20 + term})
		s.passes(time.Second)
	}
	require.Equal(t, 1, s.lonely)
	s.passes(4 * time.Second)
	require.Equal(t, 3, s.lonely)
	s.ref.Send(raft.LeaderInfo{Term: 30, LeaderID: 1})
	s.passes(time.Minute)
	require.Equal(t, 3, s.lonely)

	s.ref.Send(metadata.ReplicaRemoved{})
	s.ref.Send(raft.LeaderInfo{Term: 30, LeaderID: 1}) // told late
	s.passes(3 * time.Second)
	require.Equal(t, 4, s.lonely)
}

// What may be lost is proposed again under its number: after a drop, with the
// next leader, and if no result comes.
func TestLostProposalsAreRepeated(t *testing.T) {
	for how, lose := range map[string]func(s *scripted){
		"dropped":    func(s *scripted) { s.onLost(s.tokens[0]) },
		"silent":     func(*scripted) {},
		"new leader": func(s *scripted) { s.ref.Send(raft.LeaderInfo{Term: 2, LeaderID: 1}) },
	} {
		t.Run(how, func(t *testing.T) {
			s := newScripted(t, true)
			reply := s.ask(time.Minute)
			lose(s)
			s.passes(1500 * time.Millisecond)
			times := len(s.tokens)
			require.Greater(t, times, 1)
			require.NotEqual(t, s.tokens[0], s.tokens[1])
			require.Equal(t, s.numbers[0], s.numbers[1])
			s.onLost(s.tokens[0]) // an old report
			s.ref.Send(&metadata.Applied{Origin: simOrigin, ID: s.numbers[0], Result: metafsm.Result{BrokerID: 5}})
			s.rest()
			require.EqualValues(t, 5, answer(t, reply).Result.BrokerID)
			s.passes(5 * time.Second)
			require.Len(t, s.tokens, times)
		})
	}
}

func TestDeadlineOfWhatIsProposed(t *testing.T) {
	s := newScripted(t, true)
	reply := s.ask(time.Second)
	s.passes(2 * time.Second)
	require.ErrorIs(t, answer(t, reply).Err, metadata.ErrUnknownOutcome)
	s.ref.Send(&metadata.Applied{Origin: simOrigin, ID: s.numbers[0]}) // too late
	s.rest()
	require.Empty(t, reply)
}

// A busy shard is asked again; a command that it never takes is refused and
// holds up nobody.
// Goal: how long a proposal may take does not hang on the time of day, which can be set
// meanwhile and differs from what the machine's clock shows.
func TestTimeOfDayEndsNoProposal(t *testing.T) {
	for _, off := range []time.Duration{-time.Hour, time.Hour} {
		s := newScripted(t, true)
		short, long := s.ask(2*time.Second), s.ask(time.Minute)
		s.sim.SetClock(s.sim.System(), off)
		s.passes(time.Second)
		require.Empty(t, short)
		s.passes(2 * time.Second)
		require.ErrorIs(t, answer(t, short).Err, metadata.ErrUnknownOutcome)
		require.Empty(t, long)
	}
}

func TestRefusalsOfRaft(t *testing.T) {
	s := newScripted(t, true)
	s.refuse = raft.ErrNotReady
	reply := s.ask(time.Minute)
	require.Empty(t, reply)
	s.refuse = nil
	s.passes(time.Second)
	require.Len(t, s.tokens, 1)
	s.refuse = raft.ErrTooLarge
	require.ErrorIs(t, answer(t, s.ask(time.Minute)).Err, raft.ErrTooLarge)
}

func TestStopAnswersEverybody(t *testing.T) {
	s := newScripted(t, true)
	proposed := s.ask(time.Minute)
	s.refuse = raft.ErrNotReady
	waiting := s.ask(time.Minute)
	s.ref.Stop()
	s.rest()
	require.ErrorIs(t, answer(t, proposed).Err, metadata.ErrUnknownOutcome)
	require.ErrorIs(t, answer(t, waiting).Err, metadata.ErrClosing)
	require.ErrorIs(t, answer(t, s.ask(time.Minute)).Err, metadata.ErrClosing)
	require.Equal(t, 1, s.closed)
}

func TestClientBringsTheResult(t *testing.T) {
	system := runtime.NewSystem(runtime.Options{})
	defer func() { require.NoError(t, system.Shutdown(context.Background())) }()
	var ref *runtime.Ref
	ref, err := system.Spawn(runtime.Props{Name: "metadata", New: metadata.Producer(metadata.Options{
		Origin: simOrigin, Leader: func() raft.LeaderInfo { return raft.LeaderInfo{Term: 1, LeaderID: 1} },
		NewProposer: func(func(uint64)) commit.Proposer {
			return instantly(func(number uint64) {
				ref.Send(&metadata.Applied{Origin: simOrigin, ID: number, Result: metafsm.Result{BrokerID: 7}})
			})
		},
	})})
	require.NoError(t, err)
	client := metadata.NewClient(ref, runtime.Goroutines{})
	_, err = client.Propose(context.Background(), &metafsm.RegisterBroker{})
	require.ErrorContains(t, err, "deadline")
	ctx, cancel := context.WithTimeout(t.Context(), tier.Timeout)
	defer cancel()
	res, err := client.Propose(ctx, &metafsm.RegisterBroker{Name: "n"})
	require.NoError(t, err)
	require.EqualValues(t, 7, res.BrokerID)
	cancel()
	_, err = client.Propose(ctx, &metafsm.RegisterBroker{Name: "n"})
	if err != nil { // it may still be answered
		require.ErrorIs(t, err, metadata.ErrUnknownOutcome)
		require.ErrorIs(t, err, context.Canceled)
	}
}

// instantly is a proposer whose proposals are applied at once.
type instantly func(number uint64)

// Propose implements commit.Proposer.
func (f instantly) Propose(_ uint64, cmd []byte) error {
	f(binary.LittleEndian.Uint64(cmd[raft.CommandHeader+8:]))
	return nil
}

// Close implements commit.Proposer.
func (instantly) Close() {}

// ledIf returns who leads in a term, if anybody does.
func ledIf(known bool, term uint64) raft.LeaderInfo {
	info := raft.LeaderInfo{Term: term}
	if known {
		info.LeaderID = 1
	}
	return info
}
