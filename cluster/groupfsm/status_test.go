package groupfsm

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestStatusNamesTheMemberThatMustRevoke(t *testing.T) {
	t.Parallel()
	w := newConsumerWorld(t, Settings{})
	a, _, _ := revoking(w)
	require.Equal(t, a.id, w.c.Statuses(0)[0].Awaited)
	a.beat()
	require.Empty(t, w.c.Statuses(0)[0].Awaited)
}

// Goal: groups with members are told with the commits that are old, of the topics that
// they read. Method: a state with one such group and one without members.
func TestStandingsNameQuietCommits(t *testing.T) {
	sub := kmsg.NewConsumerMemberMetadata()
	sub.Topics = []string{"apples"}
	state := NewState()
	state.groups["empty"] = &entry{meta: &Metadata{ProtocolType: consumerProtocolType}, offsets: map[TopicPartition]Offset{{"apples", 0}: {}}}
	state.groups["g"] = &entry{
		meta: &Metadata{
			ProtocolType: consumerProtocolType, Protocol: "range",
			Members: []Member{{MemberID: "m", SessionTimeoutMs: 6000, Subscription: sub.AppendTo(nil)}},
		},
		offsets: map[TopicPartition]Offset{
			{"apples", 0}:  {Offset: 10, CommitTimestampMs: 100},
			{"apples", 1}:  {Offset: 20, CommitTimestampMs: 101},
			{"bananas", 0}: {Offset: 30, CommitTimestampMs: 1},
		},
	}
	var cfg Config
	cfg.EnsureDefaults()
	c, _ := NewCoordinator(cfg, state, testTopics{"apples": 3, "bananas": 2}, 200)
	require.Equal(t, []Status{{
		Group: "g", State: Stable,
		Quiet: []Commit{{TopicPartition: TopicPartition{"apples", 0}, Offset: 10}},
	}}, c.Statuses(100))
}
