package metafsm

import (
	"bytes"
	"encoding/hex"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/vmihailenco/msgpack/v5"

	"chronik/cluster/authz"
	"chronik/cluster/quota"
)

// samples holds one command of every kind with every field set.
func samples() []Command {
	return []Command{
		&InitCluster{ClusterID: "c", MetaShard: 1, Members: []Member{{"n1", 1}, {"n2", 300}}},
		&RegisterBroker{Name: "n1", BootEpoch: 1 << 40, Listeners: []Listener{{"L", "host", 65535}}, Rack: "r", MaxLevel: 1, ID: 7},
		&FenceBroker{ID: 1, BootEpoch: 2, Fenced: true},
		&CordonBroker{ID: 3, Cordoned: true},
		&LabelBroker{ID: 3, Label: "db3"},
		&SetBrokerConfig{ID: 3, Set: []Override{{"a", "b"}}, Unset: []string{"c"}, Replace: true},
		&SetConfig{Resource: GroupResource, Name: "g", Set: []Override{{"a", "b"}}, Unset: []string{"c"}, Replace: true},
		&SetCredentials{
			Set: []Credential{{User: "u", Mechanism: 1, Iterations: 4096, Salt: "s", StoredKey: "k", ServerKey: "\xff"}}, Delete: []CredentialKey{{"v", 2}}, Seed: "x",
		},
		&SetAccessPolicy{Overrides: AccessOverrides{Enforce: SwitchOn, AllowIfNoACL: SwitchOff, Added: []string{"User:a"}, Removed: []string{"User:b"}}, Revision: 1},
		&SetFirstUser{Credentials: []Credential{{User: "u", Salt: "s"}}, Seed: "seed", Secures: true},
		&AlterACLs{Add: []authz.ACL{{Type: 2, Pattern: 3, Name: "t", Principal: "User:u", Host: "*", Operation: 4, Permission: 3}}, Remove: []authz.ACL{{Type: 3}}},
		&AlterQuotas{Changes: []quota.Change{{
			Entry: quota.Entry{Entity: quota.Entity{{Kind: quota.Named, Name: "u"}, {Kind: quota.Default}}, Limits: quota.Limits{1, 2, 0.5}}, Remove: [quota.NumKeys]bool{3: true},
		}}},
		&RotateSecrets{Set: []Credential{{User: "u", Mechanism: 1, Iterations: 4096, Salt: "s"}}, Seed: "x", Former: "y", Members: []int32{1, 2}},
		&RemoveBroker{ID: 1},
		&CreateShard{ID: 2, ShardKind: Data, Factor: 3, Nodes: []int32{1, 2, 3}},
		&AddReplica{Shard: 2, Node: 1},
		&SetReplicaRole{Shard: 2, ReplicaID: 3, Role: Leaving},
		&RemoveReplica{Shard: 2, ReplicaID: 3},
		&RecoverShard{Shard: 2, Nodes: []int32{1}, Raise: 1000, From: 3},
		&RetireShard{Shard: 2},
		&SetShardLevel{Shard: 2, Level: 3},
		&CreateTopic{
			Name: "t", ID: topicID(5), Internal: true, Factor: 3, FollowsTarget: true,
			Shards: []uint64{1, 1 << 33}, Overrides: []Override{{"a", "b"}, {"c", ""}},
			Terms: []ShardTerm{{1, 7}},
		},
		&DeleteTopic{Name: "t", ID: topicID(5), Terms: []ShardTerm{{1, 7}, {2, 8}}},
		&CreatePartitions{Topic: "t", Count: 4, Shards: []uint64{1}, Terms: []ShardTerm{{1, 7}}},
		&SetTopicConfig{Topic: "t", ID: topicID(5), Set: []Override{{"a", "b"}}, Unset: []string{"c"}, Replace: true},
		&ConfirmClosed{Shard: 1, Partitions: []uint64{1, 2}},
		&AllocateProducerIDs{Broker: 1, BootEpoch: 2, Count: 1000},
		&SetLevel{Level: 2},
		&SetFeature{Name: "f", Level: -1},
		&BeginMove{Partition: 1, To: 2, EpochBase: 3},
		&AdvanceMove{Partition: 1, Done: true, EpochBase: 3, NewID: 2},
		&CancelMove{Partition: 1, NewID: 2},
		&RestartMove{Partition: 1, NewID: 2},
		&PreferReplica{Shard: 3, ReplicaID: 2},
	}
}

// Goal: every command survives encoding, equal commands have equal bytes, and
// every kind has a sample.
func TestCommandsRoundTrip(t *testing.T) {
	seen := map[Kind]bool{}
	for _, c := range samples() {
		seen[c.kind()] = true
		b, err := Encode(c)
		require.NoError(t, err)
		again, err := Encode(c)
		require.NoError(t, err)
		require.Equal(t, b, again)
		got, err := Decode(b, MaxLevel)
		require.NoError(t, err, "%T", c)
		require.Equal(t, c, got)
		v := reflect.ValueOf(c).Elem()
		for f := range v.NumField() {
			require.False(t, v.Field(f).IsZero(), "%T.%s is not in the sample", c, v.Type().Field(f).Name)
		}
		// The zero command of the kind survives as well.
		zero := newCommand(c.kind())
		b, err = Encode(zero)
		require.NoError(t, err)
		got, err = Decode(b, MaxLevel)
		require.NoError(t, err)
		require.Equal(t, zero, got)
	}
	for k := range Kind(255) {
		if newCommand(k) == nil {
			continue
		}
		require.True(t, seen[k], "kind %d has no sample", k)
		require.Equal(t, k, newCommand(k).kind())
	}
}

// Goal: the bytes on disk do not change unnoticed.
func TestCommandBytesAreStable(t *testing.T) {
	for _, c := range []struct {
		cmd  Command
		want string
	}{
		{&DeleteTopic{Name: "t"}, "9401010d92a174c41000000000000000000000000000000000"},
		{&FenceBroker{ID: 1, BootEpoch: 300, Fenced: true}, "940101039301cd012cc3"},
		{&CreateShard{ID: 2, ShardKind: Data, Factor: 3, Nodes: []int32{1, 200}}, "9401010594020303" + "9201ccc8"},
	} {
		b, err := Encode(c.cmd)
		require.NoError(t, err)
		require.Equal(t, c.want, hex.EncodeToString(b))
	}
}

// raw encodes any value with the library alone, as another version might.
func raw(t testing.TB, v any) []byte {
	var buf bytes.Buffer
	e := msgpack.NewEncoder(&buf)
	e.UseCompactInts(true)
	require.NoError(t, e.Encode(v))
	return buf.Bytes()
}

// R5: a command of a newer level or format is refused by name, whatever its
// body; missing trailing fields are zero; surplus ones are malformed.
func TestR5DecodeKnowsItsLevel(t *testing.T) {
	var le *LevelError
	_, err := Decode(raw(t, []any{1, 9, 3, "anything"}), 1)
	require.ErrorAs(t, err, &le)
	require.Equal(t, LevelError{Needs: 9, Has: 1}, *le)
	require.Contains(t, le.Error(), "9")
	_, err = Decode(raw(t, []any{2, 1, 3, []any{1}}), 1)
	require.ErrorAs(t, err, &le)

	got, err := Decode(raw(t, []any{1, 1, int(KindFenceBroker), []any{5}}), 1)
	require.NoError(t, err)
	require.Equal(t, &FenceBroker{ID: 5}, got, "an older writer knew fewer fields")

	for name, v := range map[string]any{
		"surplus field":    []any{1, 1, int(KindFenceBroker), []any{5, 1, true, 0}},
		"surplus envelope": []any{1, 1, int(KindFenceBroker), []any{5}, 0},
		"no body":          []any{1, 1, int(KindFenceBroker)},
		"no kind":          []any{1, 1},
		"kind 0":           []any{1, 1, 0, []any{}},
		"kind 255":         []any{1, 1, 255, []any{}},
		"kind 259":         []any{1, 1, 256 + int(KindFenceBroker), []any{}},
		"wrong type":       []any{1, 1, int(KindFenceBroker), []any{"five"}},
		"out of range":     []any{1, 1, int(KindFenceBroker), []any{1 << 40}},
		"null body":        []any{1, 1, int(KindFenceBroker), nil},
		"short id":         []any{1, 1, int(KindDeleteTopic), []any{"t", []byte{1}}},
		"not an array":     map[string]int{"a": 1},
	} {
		_, err := Decode(raw(t, v), 1)
		require.ErrorIs(t, err, ErrMalformed, name)
	}
	for name, b := range map[string][]byte{
		"empty":       nil,
		"huge array":  {0xdd, 0xff, 0xff, 0xff, 0xff},
		"huge list":   {0x94, 1, 1, byte(KindRecoverShard), 0x92, 1, 0xdd, 0x7f, 0xff, 0xff, 0xff, 1},
		"huge string": {0x94, 1, 1, byte(KindDeleteTopic), 0x91, 0xdb, 0x7f, 0xff, 0xff, 0xff, 'x'},
		"trailing":    append(raw(t, []any{1, 1, int(KindRemoveBroker), []any{5}}), 0),
		"too large":   make([]byte, MaxCommandBytes+1),
	} {
		_, err := Decode(b, 1)
		require.ErrorIs(t, err, ErrMalformed, name)
	}
}

func TestEncodeRefusesOversizeCommands(t *testing.T) {
	_, err := Encode(&DeleteTopic{Name: string(make([]byte, MaxCommandBytes))})
	require.Error(t, err)
	b, err := Encode(&CreateTopic{Shards: make([]uint64, MaxPartitions)})
	require.NoError(t, err)
	require.Less(t, len(b), MaxCommandBytes)
}

// Goal: bytes that cannot be decoded have a deterministic outcome and move the
// version; an index that was applied is not applied again.
func TestApplyRefusesGarbageAndOldIndexes(t *testing.T) {
	r := formed(t, 1)
	before := r.m.Image()
	res := r.m.Apply(before.Version()+5, []byte("garbage"))
	require.Equal(t, kerr.InvalidRequest.Code, res.Code)
	require.False(t, res.OK())
	require.Equal(t, before.Version()+5, r.m.Image().Version())
	res = r.m.Apply(before.Version()+6, raw(t, []any{1, 2, 1, nil}))
	require.Equal(t, kerr.UnsupportedVersion.Code, res.Code)
	require.Equal(t, "the change requires feature level 2, but the cluster is at level 1: run 'chronik cluster features upgrade'", res.Message)
	require.Error(t, r.m.Apply(before.Version()+6, nil).Err)
}

func FuzzDecodeCommand(f *testing.F) {
	for _, c := range samples() {
		b, err := Encode(c)
		require.NoError(f, err)
		f.Add(b)
	}
	f.Add([]byte{0x94, 1, 1, byte(KindRecoverShard), 0x92, 1, 0xdd, 0x7f, 0xff, 0xff, 0xff, 1})
	r := formed(f, 3)
	r.must(topic("t", 1, 3, 4))
	r.must(&BeginMove{Partition: 1, To: 4})
	snap := r.m.Image().AppendSnapshot(nil)
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := Decode(b, MaxLevel)
		if err == nil {
			again, err := Encode(c)
			require.NoError(t, err)
			back, err := Decode(again, MaxLevel)
			require.NoError(t, err)
			require.Equal(t, c, back)
		}
		// Whatever the bytes are, the machine stays one that can be restored.
		m := New()
		require.NoError(t, m.Restore(snap))
		m.Apply(m.Image().Version()+1, b)
		require.NoError(t, New().Restore(m.Image().AppendSnapshot(nil)))
	})
}
