package metafsm

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestInitClusterOnce(t *testing.T) {
	r := newRig(t)
	require.Equal(t, kerr.InvalidRequest.Code, r.apply(&SetLevel{Level: 1}).Code, "nothing happens before the cluster is formed")
	for _, bad := range []*InitCluster{
		{},
		{ClusterID: "c", MetaShard: 1},
		{ClusterID: "c", Members: []Member{{"a", 1}}},
		{ClusterID: "c", MetaShard: 1, Members: []Member{{"a", 1}, {"a", 2}}},
		{ClusterID: "c", MetaShard: 1, Members: []Member{{"a", 1}, {"b", 1}}},
		{ClusterID: "c", MetaShard: 1, Members: []Member{{"a", 0}}},
		{ClusterID: "c", MetaShard: 1, Members: []Member{{"", 1}}},
	} {
		require.Equal(t, kerr.InvalidRequest.Code, r.apply(bad).Code, "%+v", bad)
	}
	good := &InitCluster{ClusterID: "c", MetaShard: 10, Members: []Member{{"a", 1}, {"b", 2}}}
	r.must(good)
	i := r.m.Image()
	require.Equal(t, "c", i.ClusterID())
	require.EqualValues(t, 1, i.Level())
	require.Equal(t, []Replica{{1, 1, Voter}, {2, 2, Voter}}, i.Shard(10).Initial)
	require.Equal(t, Meta, i.Shard(10).Kind)
	require.Equal(t, "b", i.Broker(2).Name)
	require.True(t, i.Broker(2).Fenced)
	require.EqualValues(t, 11, i.NextShardID())
	r.must(good)
	require.Equal(t, kerr.InconsistentClusterID.Code, r.apply(&InitCluster{ClusterID: "d"}).Code)
}

func TestRegisterBrokerKeepsTheIDOfAName(t *testing.T) {
	r := formed(t, 2)
	a := Listener{Name: "A", Host: "h", Port: 65535}
	require.EqualValues(t, 3, r.must(&RegisterBroker{Name: "x", MaxLevel: MaxLevel, Listeners: []Listener{a}, Rack: "r1"}).BrokerID)
	require.EqualValues(t, 10, r.must(&RegisterBroker{Name: "y", MaxLevel: MaxLevel, ID: 10}).BrokerID)
	require.EqualValues(t, 11, r.must(&RegisterBroker{Name: "z", MaxLevel: MaxLevel}).BrokerID)
	require.EqualValues(t, 3, r.must(&RegisterBroker{Name: "x", BootEpoch: 5, MaxLevel: MaxLevel}).BrokerID)
	b := r.m.Image().BrokerByName("x")
	require.Equal(t, &Broker{ID: 3, Name: "x", BootEpoch: 5, MaxLevel: MaxLevel}, b, "a registration replaces all")

	for name, c := range map[string]struct {
		cmd  RegisterBroker
		code int16
	}{
		"older boot epoch": {RegisterBroker{Name: "x", BootEpoch: 4, MaxLevel: MaxLevel}, kerr.StaleBrokerEpoch.Code},
		"other id":         {RegisterBroker{Name: "x", BootEpoch: 5, ID: 4, MaxLevel: MaxLevel}, kerr.DuplicateBrokerRegistration.Code},
		"id was taken":     {RegisterBroker{Name: "new", ID: 5, MaxLevel: MaxLevel}, kerr.DuplicateBrokerRegistration.Code},
		"id too large":     {RegisterBroker{Name: "new", ID: math.MaxInt32, MaxLevel: MaxLevel}, kerr.InvalidRegistration.Code},
		"too old":          {RegisterBroker{Name: "new"}, kerr.UnsupportedVersion.Code},
		"no name":          {RegisterBroker{MaxLevel: MaxLevel}, kerr.InvalidRegistration.Code},
		"listener twice":   {RegisterBroker{Name: "new", Listeners: []Listener{a, a}, MaxLevel: MaxLevel}, kerr.InvalidRegistration.Code},
	} {
		require.Equal(t, c.code, r.apply(&c.cmd).Code, name)
	}
}

func TestFenceAndRemoveBroker(t *testing.T) {
	r := formed(t, 3)
	r.must(&RegisterBroker{Name: "x", BootEpoch: 7, MaxLevel: MaxLevel})
	require.Equal(t, 4, r.m.Image().LiveBrokers())
	require.Equal(t, kerr.StaleBrokerEpoch.Code, r.apply(&FenceBroker{ID: 4, BootEpoch: 6, Fenced: true}).Code)
	require.Equal(t, kerr.BrokerIDNotRegistered.Code, r.apply(&FenceBroker{ID: 9}).Code)
	require.Equal(t, kerr.InvalidRequest.Code, r.apply(&RemoveBroker{ID: 4}).Code, "a live broker stays")
	r.must(&FenceBroker{ID: 4, BootEpoch: 7, Fenced: true})
	r.must(&FenceBroker{ID: 4, BootEpoch: 7, Fenced: true})
	require.Equal(t, 3, r.m.Image().LiveBrokers())
	r.must(&RemoveBroker{ID: 4})
	require.Nil(t, r.m.Image().Broker(4))
	require.Equal(t, kerr.BrokerIDNotRegistered.Code, r.apply(&RemoveBroker{ID: 4}).Code)
	require.EqualValues(t, 5, r.must(&RegisterBroker{Name: "x", MaxLevel: MaxLevel}).BrokerID, "an id is not given twice")
	r.must(&FenceBroker{ID: 1, BootEpoch: 1, Fenced: true})
	require.Equal(t, kerr.InvalidRequest.Code, r.apply(&RemoveBroker{ID: 1}).Code, "it has replicas")
}

// R20: replica ids are never reused within a shard.
func TestR20ReplicaIDsAreNotReused(t *testing.T) {
	r := formed(t, 4)
	require.EqualValues(t, 4, r.must(&AddReplica{Shard: 3, Node: 4}).ReplicaID)
	require.EqualValues(t, 4, r.must(&AddReplica{Shard: 3, Node: 4}).ReplicaID, "adding again changes nothing")
	rep, _ := r.m.Image().Shard(3).Replica(4)
	require.Equal(t, NonVoter, rep.Role)
	require.Equal(t, 3, r.m.Image().Shard(3).Voters())
	require.Equal(t, kerr.InvalidRequest.Code, r.apply(&RemoveReplica{Shard: 3, ReplicaID: 4}).Code)
	r.must(&SetReplicaRole{Shard: 3, ReplicaID: 4, Role: Voter})
	r.must(&SetReplicaRole{Shard: 3, ReplicaID: 4, Role: Voter})
	require.Equal(t, kerr.InvalidRequest.Code, r.apply(&SetReplicaRole{Shard: 3, ReplicaID: 4, Role: NonVoter}).Code)
	r.must(&SetReplicaRole{Shard: 3, ReplicaID: 4, Role: Leaving})
	require.Equal(t, kerr.ReassignmentInProgress.Code, r.apply(&AddReplica{Shard: 3, Node: 4}).Code)
	r.must(&RemoveReplica{Shard: 3, ReplicaID: 4})
	r.must(&RemoveReplica{Shard: 3, ReplicaID: 4})
	require.EqualValues(t, 5, r.must(&AddReplica{Shard: 3, Node: 4}).ReplicaID)
	require.Len(t, r.m.Image().Shard(3).Initial, 3, "the initial membership is history")

	require.Equal(t, kerr.ResourceNotFound.Code, r.apply(&AddReplica{Shard: 99, Node: 4}).Code)
	require.Equal(t, kerr.BrokerIDNotRegistered.Code, r.apply(&AddReplica{Shard: 3, Node: 99}).Code)
	require.Equal(t, kerr.ResourceNotFound.Code, r.apply(&SetReplicaRole{Shard: 3, ReplicaID: 99, Role: Voter}).Code)
	require.Equal(t, kerr.ResourceNotFound.Code, r.apply(&RemoveReplica{Shard: 99}).Code)
}

func TestLastVoterCannotLeave(t *testing.T) {
	r := formed(t, 1)
	require.Equal(t, kerr.InvalidRequest.Code, r.apply(&SetReplicaRole{Shard: 3, ReplicaID: 1, Role: Leaving}).Code)
}

func TestPreferredReplicaIsTheFirst(t *testing.T) {
	r := formed(t, 4)
	before := r.m.Image().Shard(3)
	r.must(&PreferReplica{Shard: 3, ReplicaID: 3})
	r.must(&PreferReplica{Shard: 3, ReplicaID: 3})
	require.Equal(t, []Replica{{3, 3, Voter}, {1, 1, Voter}, {2, 2, Voter}}, r.m.Image().Shard(3).Replicas)
	require.Equal(t, []Replica{{1, 1, Voter}, {2, 2, Voter}, {3, 3, Voter}}, before.Replicas, "old images do not change")
	require.Equal(t, before.Replicas, r.m.Image().Shard(3).Initial, "nor does the initial membership")
	r.must(&AddReplica{Shard: 3, Node: 4})
	require.Equal(t, kerr.InvalidRequest.Code, r.apply(&PreferReplica{Shard: 3, ReplicaID: 4}).Code, "it does not vote")
	require.Equal(t, kerr.InvalidRequest.Code, r.apply(&PreferReplica{Shard: 1, ReplicaID: 2}).Code, "metadata")
	require.Equal(t, kerr.ResourceNotFound.Code, r.apply(&PreferReplica{Shard: 3, ReplicaID: 9}).Code)
	require.Equal(t, kerr.ResourceNotFound.Code, r.apply(&PreferReplica{Shard: 9, ReplicaID: 1}).Code)
	s := r.m.Image().Shard(3)
	require.False(t, s.Forgotten(4))
	require.False(t, s.Forgotten(5), "not given yet")
	r.must(&SetReplicaRole{Shard: 3, ReplicaID: 4, Role: Leaving})
	r.must(&RemoveReplica{Shard: 3, ReplicaID: 4})
	require.True(t, r.m.Image().Shard(3).Forgotten(4))
}

func TestCreateShardNamesTheNextID(t *testing.T) {
	r := formed(t, 3)
	c := &CreateShard{ID: 5, ShardKind: Data, Factor: 1, Nodes: []int32{2}}
	r.must(c)
	require.EqualValues(t, 5, r.must(c).ShardID, "a repetition is known by its contents")
	require.True(t, r.apply(&CreateShard{ID: 5, ShardKind: Data, Nodes: []int32{3}}).Stale)
	for name, c := range map[string]struct {
		cmd  CreateShard
		code int16
	}{
		"kind":    {CreateShard{ID: 6, ShardKind: Meta, Nodes: []int32{1}}, kerr.InvalidRequest.Code},
		"nobody":  {CreateShard{ID: 6, ShardKind: Data}, kerr.InvalidReplicaAssignment.Code},
		"twice":   {CreateShard{ID: 6, ShardKind: Data, Nodes: []int32{1, 1}}, kerr.InvalidReplicaAssignment.Code},
		"unknown": {CreateShard{ID: 6, ShardKind: Data, Nodes: []int32{8}}, kerr.InvalidReplicaAssignment.Code},
		"factor":  {CreateShard{ID: 6, ShardKind: Data, Factor: -1, Nodes: []int32{1}}, kerr.InvalidReplicationFactor.Code},
	} {
		require.Equal(t, c.code, r.apply(&c.cmd).Code, name)
	}
}

// R18: shards are retired when empty, and only then; their ids do not return.
func TestR18RetireShard(t *testing.T) {
	r := formed(t, 3)
	r.must(topic("t", 1, 4))
	require.Equal(t, kerr.InvalidRequest.Code, r.apply(&RetireShard{Shard: 4}).Code)
	require.Equal(t, kerr.InvalidRequest.Code, r.apply(&RetireShard{Shard: 1}).Code)
	r.must(&DeleteTopic{Name: "t"})
	require.Equal(t, kerr.InvalidRequest.Code, r.apply(&RetireShard{Shard: 4}).Code, "it has a partition to close")
	r.must(&ConfirmClosed{Shard: 4, Partitions: []uint64{1}})
	r.must(&RetireShard{Shard: 4})
	r.must(&RetireShard{Shard: 4})
	require.Nil(t, r.m.Image().Shard(4))
	require.EqualValues(t, 5, r.m.Image().NextShardID())
	require.Equal(t, kerr.ResourceNotFound.Code, r.apply(&ConfirmClosed{Shard: 4}).Code)
}

// R20 and R2: recovery makes new members and raises the epochs of everything in
// the shard and on its way to or from it.
func TestR20RecoverShardRaisesEpochs(t *testing.T) {
	r := formed(t, 4)
	r.must(topic("t", 1, 3, 4, 3))
	r.must(topic("u", 2, 4))
	r.must(&BeginMove{Partition: 2, To: 3, EpochBase: 5})
	before := r.m.Image()
	require.Equal(t, kerr.InvalidRequest.Code, r.apply(&RecoverShard{Shard: 3, Nodes: []int32{4}}).Code)
	require.Equal(t, kerr.ResourceNotFound.Code, r.apply(&RecoverShard{Shard: 99, Nodes: []int32{4}, Raise: 1}).Code)
	require.Equal(t, kerr.InvalidReplicaAssignment.Code, r.apply(&RecoverShard{Shard: 3, Raise: 1}).Code)
	require.Equal(t, kerr.ResourceNotFound.Code, r.apply(&RecoverShard{Shard: 3, Nodes: []int32{4}, Raise: 1, From: 9}).Code)
	require.EqualValues(t, 4, r.must(&RecoverShard{Shard: 3, Nodes: []int32{4}, Raise: 100, From: 2}).ReplicaID)
	require.Equal(t, kerr.ResourceNotFound.Code, r.apply(&RecoverShard{Shard: 3, Nodes: []int32{2}, Raise: 1, From: 2}).Code,
		"of two survivors only one is taken")
	i := r.m.Image()
	require.Equal(t, []Replica{{4, 4, Voter}}, i.Shard(3).Replicas)
	require.Equal(t, i.Shard(3).Replicas, i.Shard(3).Initial)
	var bases []int32
	for _, p := range i.Topic("t").Partitions {
		bases = append(bases, p.EpochBase)
	}
	require.Equal(t, []int32{100, 0, 100}, bases)
	require.EqualValues(t, 105, i.Move(2).EpochBase)
	require.Same(t, before.Topic("u"), i.Topic("u"))
	require.Same(t, i.Topic("t"), i.TopicByID(topicID(1)))
	require.Zero(t, before.Topic("t").Partitions[0].EpochBase, "old images do not change")
	require.Equal(t, kerr.InvalidRequest.Code, r.apply(&RecoverShard{Shard: 3, Nodes: []int32{4}, Raise: math.MaxInt32}).Code)
}

// R17: the way of a move; the partition has a new id in its new shard, and the
// old shard is asked to close the old one.
func TestR17MoveFlipsShardIDAndEpoch(t *testing.T) {
	r := formed(t, 3)
	r.must(topic("t", 1, 3, 3))
	m := r.must(&BeginMove{Partition: 2, To: 4, EpochBase: 7}).Move
	require.Equal(t, &Move{Partition: 2, NewID: 3, Topic: topicID(1), Index: 1, From: 3, To: 4, EpochBase: 7, Phase: MovePulling}, m)
	require.Same(t, m, r.must(&BeginMove{Partition: 2, To: 4, EpochBase: 9}).Move)
	require.Equal(t, kerr.InvalidRequest.Code, r.apply(&AdvanceMove{Partition: 2, NewID: 3, Done: true}).Code, "not sealed yet")
	require.Equal(t, kerr.InvalidRequest.Code, r.apply(&AdvanceMove{Partition: 2, NewID: 3, EpochBase: 6}).Code)
	require.Equal(t, MoveSealed, r.must(&AdvanceMove{Partition: 2, NewID: 3}).Move.Phase)
	require.EqualValues(t, 8, r.must(&AdvanceMove{Partition: 2, NewID: 3, EpochBase: 8}).Move.EpochBase)
	require.Equal(t, kerr.InvalidRequest.Code, r.apply(&RetireShard{Shard: 4}).Code, "a partition is on its way there")
	before := r.m.Image()
	r.must(&AdvanceMove{Partition: 2, NewID: 3, Done: true})
	i := r.m.Image()
	require.Equal(t, Partition{ID: 3, Shard: 4, Index: 1, EpochBase: 8}, i.Topic("t").Partitions[1])
	require.True(t, i.Shard(3).IsClosing(2))
	require.False(t, i.Shard(3).HasPartition(2))
	require.True(t, i.Shard(4).HasPartition(3))
	require.Empty(t, i.Moves())
	_, _, ok := i.Partition(2)
	require.False(t, ok)
	require.Equal(t, []PartitionChange{
		{ID: 2, Before: Partition{ID: 2, Shard: 3, Index: 1}},
		{ID: 3, After: Partition{ID: 3, Shard: 4, Index: 1, EpochBase: 8}},
	}, Diff(before, i).Partitions)

	for name, c := range map[string]struct {
		cmd  Command
		code int16
	}{
		"unknown":       {&BeginMove{Partition: 2, To: 4}, kerr.UnknownTopicOrPartition.Code},
		"same shard":    {&BeginMove{Partition: 3, To: 4, EpochBase: 8}, kerr.InvalidReplicaAssignment.Code},
		"other kind":    {&BeginMove{Partition: 3, To: 2, EpochBase: 8}, kerr.InvalidReplicaAssignment.Code},
		"no shard":      {&BeginMove{Partition: 3, To: 99, EpochBase: 8}, kerr.ResourceNotFound.Code},
		"epoch falls":   {&BeginMove{Partition: 3, To: 3, EpochBase: 7}, kerr.InvalidRequest.Code},
		"not moving":    {&AdvanceMove{Partition: 3}, kerr.NoReassignmentInProgress.Code},
		"not to cancel": {&CancelMove{Partition: 3}, kerr.NoReassignmentInProgress.Code},
	} {
		require.Equal(t, c.code, r.apply(c.cmd).Code, name)
	}
}

// R17: a move can be cancelled before it is done; deleting the topic does so.
func TestR17CancelledMoveClosesTheNewID(t *testing.T) {
	r := formed(t, 3)
	r.must(topic("t", 1, 3))
	r.must(&BeginMove{Partition: 1, To: 4})
	require.Equal(t, kerr.ReassignmentInProgress.Code, r.apply(&BeginMove{Partition: 1, To: 5}).Code)
	require.False(t, r.m.Image().MoveAborted(1, 2))
	require.Equal(t, kerr.NoReassignmentInProgress.Code, r.apply(&CancelMove{Partition: 1, NewID: 3}).Code, "another move")
	r.must(&CancelMove{Partition: 1, NewID: 2})
	i := r.m.Image()
	require.True(t, i.MoveAborted(1, 2))
	require.False(t, i.MoveAborted(1, 3), "not begun yet")
	require.True(t, i.Shard(4).IsClosing(2))
	require.True(t, i.Shard(3).HasPartition(1))
	r.must(&BeginMove{Partition: 1, To: 4})
	r.must(&DeleteTopic{Name: "t"})
	i = r.m.Image()
	require.Empty(t, i.Moves())
	require.True(t, i.Shard(3).IsClosing(1))
	require.True(t, i.Shard(4).IsClosing(3))
}

func TestAllocateProducerIDs(t *testing.T) {
	r := formed(t, 1)
	res := r.must(&AllocateProducerIDs{Broker: 1, BootEpoch: 1, Count: ProducerIDBlock})
	require.EqualValues(t, 0, res.FirstID)
	require.EqualValues(t, 1000, res.Count)
	require.EqualValues(t, 1000, r.must(&AllocateProducerIDs{Broker: 1, BootEpoch: 1, Count: 5}).FirstID)
	require.EqualValues(t, 1005, r.m.Image().NextProducerID())
	require.Equal(t, kerr.StaleBrokerEpoch.Code, r.apply(&AllocateProducerIDs{Broker: 1, BootEpoch: 2, Count: 5}).Code)
	require.Equal(t, kerr.BrokerIDNotRegistered.Code, r.apply(&AllocateProducerIDs{Broker: 2, Count: 5}).Code)
	require.Equal(t, kerr.InvalidRequest.Code, r.apply(&AllocateProducerIDs{Broker: 1, BootEpoch: 1}).Code)
}

func TestFeatures(t *testing.T) {
	r := formed(t, 1)
	r.must(&SetFeature{Name: "transaction.version", Level: 2})
	r.must(&SetFeature{Name: "group.version", Level: 1})
	require.Equal(t, []Feature{{"group.version", 1}, {"transaction.version", 2}}, r.m.Image().Features())
	require.EqualValues(t, 2, r.m.Image().Feature("transaction.version"))
	r.must(&SetFeature{Name: "transaction.version", Level: 1})
	r.must(&SetFeature{Name: "group.version"})
	r.must(&SetFeature{Name: "group.version"})
	require.Equal(t, []Feature{{"transaction.version", 1}}, r.m.Image().Features())
	require.Zero(t, r.m.Image().Feature("group.version"))
	require.Equal(t, kerr.InvalidRequest.Code, r.apply(&SetFeature{Level: 1}).Code)
}

// R5: the level rises only when every broker supports it; a program that does
// not support it stops instead of diverging.
func TestR5LevelGatesBehaviour(t *testing.T) {
	r := formed(t, 2)
	require.Equal(t, kerr.FeatureUpdateFailed.Code, r.apply(&SetLevel{Level: MaxLevel + 1}).Code)
	require.Equal(t, kerr.InvalidUpdateVersion.Code, r.apply(&SetLevel{Level: 0}).Code)
	r.must(&SetLevel{Level: MaxLevel})
	for n, name := range []string{"n1", "n2"} {
		require.EqualValues(t, n+1, r.must(&RegisterBroker{Name: name, BootEpoch: 2, MaxLevel: MaxLevel + 1}).BrokerID)
	}
	b, err := Encode(&SetLevel{Level: MaxLevel + 1})
	require.NoError(t, err)
	i := r.m.Image()
	res := r.m.Apply(i.Version()+1, b)
	var le *LevelError
	require.ErrorAs(t, res.Err, &le)
	require.Zero(t, res.Code, "the outcome is that of the other replicas")
	snap := r.m.Image().AppendSnapshot(nil)
	require.ErrorAs(t, r.m.Apply(i.Version()+2, b).Err, &le, "nothing is applied after it")
	require.ErrorAs(t, New().Restore(snap), &le)

	r = formed(t, 1)
	r.must(&SetShardLevel{Shard: 3, Level: 4})
	r.must(&SetShardLevel{Shard: 3, Level: 4})
	require.EqualValues(t, 4, r.m.Image().Shard(3).Level)
	require.Equal(t, kerr.InvalidUpdateVersion.Code, r.apply(&SetShardLevel{Shard: 3, Level: 3}).Code)
	require.Equal(t, kerr.ResourceNotFound.Code, r.apply(&SetShardLevel{Shard: 99, Level: 3}).Code)
}
