package topicconfig

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestDefaultsAreKafkas(t *testing.T) {
	c, err := Parse(nil)
	require.NoError(t, err)
	require.Equal(t, Default(), c)
	require.True(t, c.Deletes())
	require.False(t, c.Compacts())
	require.EqualValues(t, 1048588, c.MaxMessageBytes)
	require.EqualValues(t, 604800000, c.RetentionMs)
	require.EqualValues(t, Unlimited, c.RetentionBytes)
	require.EqualValues(t, 1<<30, c.SegmentBytes)
	require.EqualValues(t, 604800000, c.SegmentMs)
	require.EqualValues(t, 3600000, c.AfterMaxMs)
	require.Equal(t, CompressionProducer, c.Compression)
	require.Equal(t, CreateTime, c.Timestamp)
	require.InDelta(t, 0.5, c.MinCleanableDirtyRatio, 0)
}

// Goal: every row accepts its own default, is found by Lookup, and says how it
// is honoured. Method: walk the table.
func TestTableIsCompleteAndSorted(t *testing.T) {
	require.True(t, slices.IsSortedFunc(Keys(), func(a, b Key) int {
		if a.Name < b.Name {
			return -1
		}
		return 1
	}))
	for _, k := range Keys() {
		got, ok := Lookup(k.Name)
		require.True(t, ok, k.Name)
		require.Equal(t, k.Name, got.Name)
		require.NotEmpty(t, k.Doc, k.Name)
		require.NotEqual(t, "UNKNOWN", k.Type.String(), k.Name)
		require.NotEqual(t, "unknown", k.Honoured.String(), k.Name)
		c, err := Parse(map[string]*string{k.Name: new(k.Default)})
		require.NoError(t, err, k.Name)
		require.Equal(t, Default(), c, k.Name)
		if k.Synonym != "" {
			require.Contains(t, brokerNames(), k.Synonym)
		}
		require.Equal(t, k.Honoured == NoEffect, strings.HasPrefix(k.Doc, "Has no effect: "), k.Name)
	}
	_, ok := Lookup("no.such.key")
	require.False(t, ok)
	require.Equal(t, "UNKNOWN", Type(0).String())
	require.Equal(t, "unknown", Honour(0).String())
}

func TestParseAcceptsAndRefuses(t *testing.T) {
	for _, c := range []struct {
		key, value string
		ok         bool
		check      func(c Config) bool
	}{
		{"cleanup.policy", "compact", true, func(c Config) bool { return c.Cleanup == CleanupCompact }},
		{"cleanup.policy", "compact, delete", true, func(c Config) bool { return c.Compacts() && c.Deletes() }},
		{"cleanup.policy", "", true, func(c Config) bool { return !c.Compacts() && !c.Deletes() }},
		{"cleanup.policy", "shred", false, nil},
		{"compression.type", "zstd", true, func(c Config) bool { return c.Compression == CompressionZstd }},
		{"compression.type", "uncompressed", true, func(c Config) bool { return c.Compression == CompressionUncompressed }},
		{"compression.type", "brotli", false, nil},
		{"max.message.bytes", "67108864", true, func(c Config) bool { return c.MaxMessageBytes == MaxMessageBytesCap }},
		{"max.message.bytes", "67108865", true, func(c Config) bool { return c.MaxMessageBytes == MaxMessageBytesCap }},
		{"max.message.bytes", "2147483648", false, nil},
		{"max.message.bytes", "-1", false, nil},
		{"max.message.bytes", "many", false, nil},
		{"message.timestamp.type", "LogAppendTime", true, func(c Config) bool { return c.Timestamp == LogAppendTime }},
		{"message.timestamp.type", "logappendtime", false, nil},
		{"retention.ms", "-1", true, func(c Config) bool { return c.RetentionMs == Unlimited }},
		{"retention.ms", "-2", false, nil},
		{"retention.ms", "9223372036854775808", false, nil},
		{"segment.bytes", "1048575", false, nil},
		{"segment.bytes", "52428800", true, func(c Config) bool { return c.SegmentBytes == 52428800 }},
		{"segment.bytes", "2147483648", false, nil},
		{"min.cleanable.dirty.ratio", "0.01", true, func(c Config) bool { return c.MinCleanableDirtyRatio == 0.01 }},
		{"min.cleanable.dirty.ratio", "NaN", false, nil},
		{"min.cleanable.dirty.ratio", "1.1", false, nil},
		{"min.cleanable.dirty.ratio", "half", false, nil},
		{"min.insync.replicas", "0", false, nil},
		{"flush.messages", "10000", true, func(c Config) bool { return c == Default() }},
		{"flush.messages", "0", false, nil},
		{"unclean.leader.election.enable", "False", true, func(c Config) bool { return c == Default() }},
		{"unclean.leader.election.enable", "true", true, func(c Config) bool { return c == Default() }},
		{"unclean.leader.election.enable", "maybe", false, nil},
		{"min.compaction.lag.ms", "5", true, func(c Config) bool { return c.MinCompactionLagMs == 5 }},
		{"retention.bytes", "-7", true, func(c Config) bool { return c.RetentionBytes == Unlimited }},
		{"max.decompressed.message.bytes", "5000", true, func(c Config) bool { return c.MaxDecompressedBytes == 5000 }},
		{"compression.gzip.level", "9", true, func(c Config) bool { return c == Default() }},
		{"compression.gzip.level", "0", false, nil},
		{"compression.lz4.level", "18", false, nil},
		{"preallocate", "TRUE", true, func(c Config) bool { return c == Default() }},
		{"preallocate", "1", false, nil},
		{"remote.storage.enable", "false", true, func(c Config) bool { return c == Default() }},
		{"remote.storage.enable", "true", false, nil},
		{"local.retention.ms", "-3", false, nil},
		{"leader.replication.throttled.replicas", "*", true, func(c Config) bool { return c == Default() }},
		{"leader.replication.throttled.replicas", "0:1, 1:2", true, func(c Config) bool { return c == Default() }},
		{"leader.replication.throttled.replicas", "0:1,*", false, nil},
		{"follower.replication.throttled.replicas", "0", false, nil},
		{"follower.replication.throttled.replicas", "0:-1", false, nil},
		{"no.such.key", "1", false, nil},
		{"Retention.ms", "1", false, nil},
	} {
		got, err := Parse(map[string]*string{c.key: new(c.value)})
		if c.ok {
			require.NoError(t, err, "%s=%s", c.key, c.value)
			require.True(t, c.check(got), "%s=%s: %+v", c.key, c.value, got)
			continue
		}
		var e *Error
		require.ErrorAs(t, err, &e, "%s=%s", c.key, c.value)
		require.Equal(t, c.key, e.Key)
		require.NotEmpty(t, e.Reason)
		require.Contains(t, e.Error(), c.key)
	}
}

func TestParseRefusesNullAndContradiction(t *testing.T) {
	_, err := Parse(map[string]*string{"retention.ms": nil})
	require.ErrorContains(t, err, "null")
	_, err = Parse(map[string]*string{"min.compaction.lag.ms": new("10"), "max.compaction.lag.ms": new("9")})
	require.ErrorContains(t, err, "max.compaction.lag.ms")
}

// Goal: which of several bad keys is named does not depend on map order.
func TestParseNamesTheFirstBadKey(t *testing.T) {
	for range 50 {
		_, err := Parse(map[string]*string{"z.bad": new(""), "a.bad": new(""), "m.bad": nil, "retention.ms": new("x")})
		var e *Error
		require.ErrorAs(t, err, &e)
		require.Equal(t, "a.bad", e.Key)
	}
}

func TestResolveSkipsWhatItDoesNotUnderstand(t *testing.T) {
	c := Resolve(maps.All(map[string]string{"retention.ms": "7", "from.the.future": "1", "segment.ms": "soon"}))
	want := Default()
	want.RetentionMs = 7
	require.Equal(t, want, c)
}

func TestAlter(t *testing.T) {
	start := map[string]string{"cleanup.policy": "compact", "retention.ms": "5"}
	for name, c := range map[string]struct {
		ops     []Op
		after   map[string]string
		changed []string
		bad     string
	}{
		"nothing":             {nil, start, nil, ""},
		"set":                 {[]Op{{"retention.ms", OpSet, new("6")}}, map[string]string{"cleanup.policy": "compact", "retention.ms": "6"}, []string{"retention.ms"}, ""},
		"delete":              {[]Op{{"retention.ms", OpDelete, nil}, {"segment.ms", OpDelete, nil}}, map[string]string{"cleanup.policy": "compact"}, []string{"retention.ms", "segment.ms"}, ""},
		"append":              {[]Op{{"cleanup.policy", OpAppend, new("delete,compact")}}, map[string]string{"cleanup.policy": "compact,delete", "retention.ms": "5"}, []string{"cleanup.policy"}, ""},
		"subtract all":        {[]Op{{"cleanup.policy", OpSubtract, new("compact")}}, map[string]string{"cleanup.policy": "", "retention.ms": "5"}, []string{"cleanup.policy"}, ""},
		"subtract absent":     {[]Op{{"cleanup.policy", OpSubtract, new("delete")}}, start, []string{"cleanup.policy"}, ""},
		"append to scalar":    {[]Op{{"retention.ms", OpAppend, new("1")}}, nil, nil, "retention.ms"},
		"set null":            {[]Op{{"retention.ms", OpSet, nil}}, nil, nil, "retention.ms"},
		"unknown key":         {[]Op{{"nope", OpSet, new("1")}}, nil, nil, "nope"},
		"delete unknown key":  {[]Op{{"nope", OpDelete, nil}}, start, []string{"nope"}, ""},
		"unknown operation":   {[]Op{{"retention.ms", 9, new("1")}}, nil, nil, "retention.ms"},
		"twice":               {[]Op{{"retention.ms", OpSet, new("1")}, {"retention.ms", OpDelete, nil}}, nil, nil, "retention.ms"},
		"result out of range": {[]Op{{"retention.ms", OpSet, new("-9")}}, nil, nil, "retention.ms"},
	} {
		t.Run(name, func(t *testing.T) {
			after, changed, err := Alter(start, c.ops)
			require.Equal(t, map[string]string{"cleanup.policy": "compact", "retention.ms": "5"}, start)
			if c.bad != "" {
				var e *Error
				require.ErrorAs(t, err, &e)
				require.Equal(t, c.bad, e.Key)
				return
			}
			require.NoError(t, err)
			require.Equal(t, c.after, after)
			require.Equal(t, c.changed, changed)
		})
	}
	after, _, err := Alter(nil, []Op{{"cleanup.policy", OpAppend, new("compact")}})
	require.NoError(t, err)
	require.Equal(t, map[string]string{"cleanup.policy": "delete,compact"}, after, "appending starts from the default")
}

func TestBrokerTableIsSortedWithoutRepetition(t *testing.T) {
	last := ""
	for _, k := range BrokerKeys() {
		require.Greater(t, k.Name, last)
		require.NotEmpty(t, k.Doc)
		last = k.Name
	}
	require.Subset(t, brokerNames(),
		[]string{"num.partitions", "default.replication.factor", "auto.create.topics.enable", "message.max.bytes", "log.retention.ms"})
	require.NotContains(t, brokerNames(), "zookeeper.connect")
}

func brokerNames() []string {
	var names []string
	for _, k := range BrokerKeys() {
		names = append(names, k.Name)
	}
	return names
}

// Goal: no input makes Parse panic, and what Parse accepts Resolve gives back.
func TestParseAndResolveAgree(t *testing.T) {
	names := []string{"nope"}
	for _, k := range Keys() {
		names = append(names, k.Name)
	}
	value := rapid.OneOf(rapid.String(), rapid.SampledFrom([]string{"-1", "0", "1", "0.3", "compact,delete", "zstd", "LogAppendTime", "false", "2000000"}))
	rapid.Check(t, func(t *rapid.T) {
		m := rapid.MapOf(rapid.SampledFrom(names), value).Draw(t, "overrides")
		in := map[string]*string{}
		for k, v := range m {
			in[k] = &v
		}
		c, err := Parse(in)
		if err != nil {
			return
		}
		if got := Resolve(maps.All(m)); got != c {
			t.Fatalf("parse %+v, resolve %+v", c, got)
		}
	})
}

// Goal: topics can be copied from Kafka 4.4 with all that they are configured with.
func TestTableHasKafkasKeys(t *testing.T) {
	var names []string
	for _, k := range Keys() {
		names = append(names, k.Name)
	}
	require.Equal(t, strings.Fields(`
		cleanup.policy compression.gzip.level compression.lz4.level compression.type compression.zstd.level
		delete.retention.ms errors.deadletterqueue.group.enable file.delete.delay.ms flush.messages flush.ms
		follower.replication.throttled.replicas index.interval.bytes leader.replication.throttled.replicas
		local.retention.bytes local.retention.ms max.compaction.lag.ms max.decompressed.message.bytes max.message.bytes
		message.timestamp.after.max.ms message.timestamp.before.max.ms message.timestamp.type
		min.cleanable.dirty.ratio min.compaction.lag.ms min.insync.replicas preallocate
		remote.copy.lag.bytes remote.copy.lag.ms remote.log.copy.disable remote.log.delete.on.disable remote.storage.enable
		retention.bytes retention.ms segment.bytes segment.index.bytes segment.jitter.ms segment.ms
		unclean.leader.election.enable`), names)
}

func TestThrottles(t *testing.T) {
	for _, c := range []struct {
		list              string
		partition, broker int32
		want              bool
	}{
		{"", 0, 1, false}, {"*", 7, 8, true}, {"0:1,1:2", 1, 2, true}, {"0:1,1:2", 0, 2, false}, {"0:1, 10:2", 10, 2, true}, {"junk", 0, 0, false},
	} {
		require.Equal(t, c.want, Throttles(c.list, c.partition, c.broker), "%+v", c)
	}
}

// Goal: who has mistyped a key is told the one that was meant.
func TestUnknownKeysNameTheNearest(t *testing.T) {
	for name, want := range map[string]string{
		"retention.msec": "unknown topic configuration, did you mean retention.ms?",
		"cleanup-policy": "unknown topic configuration, did you mean cleanup.policy?",
		"no.such.key":    "unknown topic configuration",
	} {
		_, err := Parse(map[string]*string{name: new("1")})
		var e *Error
		require.ErrorAs(t, err, &e)
		require.Equal(t, want, e.Reason)
		_, _, err = Alter(nil, []Op{{Key: name, Value: new("1")}})
		require.ErrorAs(t, err, &e)
		require.Equal(t, want, e.Reason)
	}
}
