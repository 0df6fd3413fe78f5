package groupfsm

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func (r *reader) classicCode() int16 {
	return r.w.call(r.classicBeat()).(*kmsg.HeartbeatResponse).ErrorCode
}

func TestUpgradeAndDowngrade(t *testing.T) {
	t.Parallel()
	for _, eager := range []bool{true, false} {
		w := newConsumerWorld(t, Settings{})
		old := (&reader{w: w, topics: []string{"apples"}, eager: eager}).rejoin()
		require.Zero(t, old.commit(8, old.epoch, apple0))
		appends := w.appends
		a := w.reader("a", "apples").beat()
		require.Equal(t, appends+1, w.appends)
		require.Empty(t, a.owned)
		require.Equal(t, codeRebalanceInProgress, old.classicCode())
		if old.rejoin(); !eager {
			require.Empty(t, a.beat().owned)
			old.rejoin()
		}
		require.True(t, w.confirmed[w.tokens])
		require.Len(t, requireOneOwner(t, []*reader{old, a.beat()}), 3)
		require.Zero(t, old.classicCode())
		require.Equal(t, codeIllegalGeneration, old.commit(9, old.epoch-1, a.owned[0]))

		w.advance(testSession - time.Second)
		old.classicCode()
		w.advance(time.Second)
		require.Nil(t, w.state.consumerGroup("g"))
		require.Equal(t, codeUnknownMemberID, a.send(nil).ErrorCode, "it must rejoin, not stop")
		require.Equal(t, codeRebalanceInProgress, old.classicCode())
		require.Len(t, old.rejoin().owned, 3)
		require.Len(t, w.state.Offsets("g"), 1)
	}
}

func TestR25DowngradeKeepsPendingRevocations(t *testing.T) {
	t.Parallel()
	w := newConsumerWorld(t, Settings{})
	old := w.reader("", "apples").rejoin()
	a := w.reader("a", "apples").beat()
	old.join()
	a.leave(epochLeave)
	require.Len(t, w.c.groups["g"].owned(w.c.groups["g"].member(old.id)), 3)
	require.Empty(t, w.reader("b", "apples").beat().beat().owned)
}

func TestR25UpgradeKeepsPendingRevocations(t *testing.T) {
	t.Parallel()
	w := newConsumerWorld(t, Settings{})
	old := w.reader("", "apples").rejoin()
	sync := old.syncRequest(old.join())
	sync.GroupAssignment[0].MemberAssignment = nil // it must revoke everything
	w.call(sync)
	a := w.reader("a", "apples").beat()
	require.Empty(t, a.beat().owned)
	old.owned = nil
	require.Len(t, requireOneOwner(t, []*reader{old.rejoin(), a.beat()}), 3)
}

func TestRejectedUpgrades(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		policy     MigrationPolicy
		typ        string
		assignment []byte
	}{
		"disabled":  {MigrateDisabled, "consumer", nil},
		"downgrade": {MigrateDowngrade, "consumer", nil},
		"connect":   {MigrateUpgrade, "connect", nil},
		"malformed": {MigrateUpgrade, "consumer", []byte{0}},
		"user data": {MigrateUpgrade, "consumer", (&kmsg.ConsumerMemberAssignment{UserData: []byte{1}}).AppendTo(nil)},
	} {
		w := newConsumerWorld(t, Settings{Migration: c.policy})
		old := &reader{w: w, instance: "i", topics: []string{"apples"}}
		join := old.joinRequest()
		join.ProtocolType = c.typ
		sync := old.syncRequest(w.call(join).(*kmsg.JoinGroupResponse))
		sync.GroupAssignment[0].MemberAssignment = c.assignment
		w.call(sync)
		records := len(w.log)
		require.Equal(t, codeGroupIDNotFound, w.reader("a", "apples").send(nil).ErrorCode, name)
		require.Len(t, w.log, records, name)
	}
}

func TestClassicJoinsToConsumerGroups(t *testing.T) {
	t.Parallel()
	w := newConsumerWorld(t, Settings{Migration: MigrateDisabled})
	a := w.reader("a", "apples").beat()
	require.Equal(t, codeInconsistentProtocol, w.reader("", "apples").join().ErrorCode)
	a.leave(epochLeave)
	require.Len(t, w.reader("", "apples").rejoin().owned, 3, "an empty group can always change its type")

	w = newConsumerWorld(t, Settings{})
	w.reader("a", "apples").beat()
	old := w.reader("", "apples").rejoin()
	other := w.reader("", "apples").joinRequest()
	other.Protocols[0].Name = "other"
	require.Equal(t, codeInconsistentProtocol, w.call(other).(*kmsg.JoinGroupResponse).ErrorCode)
	old.join()
	w.advance(testRebalance)
	require.Equal(t, codeUnknownMemberID, old.classicCode(), "it did not sync")
}

func TestStaticMemberChangesProtocol(t *testing.T) {
	t.Parallel()
	w := newConsumerWorld(t, Settings{})
	static := func(id string) *reader { return &reader{w: w, id: id, instance: "i", topics: []string{"apples"}} }
	static("").rejoin()
	w.topics["apples"] = 4 // the classic leader has not noticed
	require.Len(t, static("a").beat().owned, 4)
	old := static("").rejoin()
	require.Nil(t, w.state.consumerGroup("g"))
	require.Len(t, old.owned, 4)
	require.Zero(t, old.classicCode(), "no rebalance")
}
