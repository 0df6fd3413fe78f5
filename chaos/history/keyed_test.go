package history_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/chaos/history"
)

var keyedPartition = history.Partition{Topic: "keyed"}

// keyedLog is a history under construction. The index of a record is its offset.
type keyedLog struct {
	*history.Keyed
	records []history.Record
}

func newKeyedLog(topic history.KeyedTopic, script string) *keyedLog {
	l := &keyedLog{Keyed: history.NewKeyed(map[history.Partition]history.KeyedTopic{keyedPartition: topic})}
	l.play(script)
	return l
}

// play writes one record per word: "a" is a value of key a and "-a" its tombstone. The suffix "!"
// aborts the record and "?" leaves it in doubt.
func (l *keyedLog) play(script string) {
	for word := range strings.FieldsSeq(script) {
		u := l.Begin()
		l.write(u, strings.Trim(word, "-!?"), word[0] == '-')
		switch word[len(word)-1] {
		case '!':
		case '?':
			u.Ended(history.InDoubt)
		default:
			u.Ended(history.Committed)
		}
	}
}

func (l *keyedLog) write(u *history.Unit, key string, tombstone bool) {
	r := history.Record{Key: key, Tombstone: tombstone, Timestamp: -1, Offset: int64(len(l.records))}
	r.ID = u.Sent(keyedPartition, r)
	l.Acked(r.ID, r.Offset)
	l.records = append(l.records, r)
}

func (l *keyedLog) pick(offsets ...int) (out []history.Record) {
	for _, o := range offsets {
		out = append(out, l.records[o])
	}
	return out
}

func (l *keyedLog) check(start, end int64, records []history.Record) []history.Kind {
	return kindsOfKeyed(l.CheckReplica(keyedPartition, history.Replica{Start: start, End: end, Records: records}))
}

func kindsOfKeyed(violations []history.Violation) (out []history.Kind) {
	for _, v := range violations {
		out = append(out, v.Kind)
	}
	return out
}

func only(k history.Kind) []history.Kind {
	if k == "" {
		return nil
	}
	return []history.Kind{k}
}

func TestReplicaMustBeAValidCompaction(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, script string
		held         []int
		want         history.Kind
	}{
		{"uncompacted", "a b a -b", []int{0, 1, 2, 3}, ""},
		{"compacted", "a b a -b", []int{2, 3}, ""},
		{"tombstone expired", "a b a -b", []int{2}, ""},
		{"old value beside the latest", "a a a", []int{0, 2}, ""},
		{"tombstone gone before its value", "a -a b", []int{0, 2}, history.Resurrected},
		{"second tombstone gone before its value", "a -a a -a", []int{1, 2}, history.Resurrected},
		{"latest value missing", "a b", []int{1}, history.Lost},
		{"stale value", "a a", []int{0}, history.Lost},
		{"value after a tombstone missing", "a -a a", []int{1}, history.Lost},
		{"aborted record", "a a!", []int{0, 1}, history.AbortedRead},
		{"superseded by an aborted value", "a a!", nil, history.Lost},
		{"deleted by an aborted tombstone", "a -a!", nil, history.Lost},
		{"in doubt and aborted", "a a?", []int{0}, ""},
		{"in doubt and committed", "a a?", []int{1}, ""},
		{"tombstone in doubt", "a -a?", nil, ""},
		{"neither outcome of a value in doubt", "a a?", nil, history.Lost},
		{"duplicate", "a", []int{0, 0}, history.Duplicate},
		{"reordered", "a b", []int{1, 0}, history.Reordered},
	} {
		l := newKeyedLog(history.KeyedTopic{Compacted: true}, c.script)
		require.Equal(t, only(c.want), l.check(0, int64(len(l.records)), l.pick(c.held...)), c.name)
	}
}

func TestReplicaIsCheckedWithinItsOffsets(t *testing.T) {
	t.Parallel()
	l := newKeyedLog(history.KeyedTopic{Compacted: true}, "a b a c")
	require.Empty(t, l.check(0, 2, l.pick(1)), "a later write may have superseded a")
	require.Equal(t, only(history.Lost), l.check(0, 2, l.pick(0)))
	require.EqualValues(t, 4, l.End(keyedPartition))

	l = newKeyedLog(history.KeyedTopic{}, "a a a")
	require.Equal(t, only(history.Lost), l.check(0, 3, l.pick(1, 2)), "the topic is not compacted")
	require.Equal(t, only(history.Lost), l.check(1, 3, l.pick(1, 2)), "nobody trimmed the log")
	acked := l.Trim(keyedPartition, 1)
	require.Empty(t, l.check(1, 3, l.pick(1, 2)))
	acked()
	require.Empty(t, l.check(0, 3, l.pick(0, 1, 2)), "a follower may lag")
	l.play("b")
	require.Equal(t, only(history.Resurrected), l.check(0, 4, l.pick(0, 1, 2, 3)))
}

func TestTransactionInDoubtHasOneOutcome(t *testing.T) {
	t.Parallel()
	l := newKeyedLog(history.KeyedTopic{Compacted: true}, "")
	u := l.Begin()
	l.write(u, "a", false)
	l.write(u, "b", false)
	u.Ended(history.InDoubt)
	require.Empty(t, l.check(0, 2, nil))
	require.Equal(t, only(history.Lost), l.check(0, 2, l.pick(0)))
	require.Len(t, l.check(0, 2, nil), 2, "another replica has shown that it is committed")
}

func TestKeyedRecordsMustNotChange(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*history.Record){
		"offset":    func(r *history.Record) { r.Offset++ },
		"key":       func(r *history.Record) { r.Key = "b" },
		"tombstone": func(r *history.Record) { r.Tombstone = true },
		"timestamp": func(r *history.Record) { r.Timestamp = 5 },
	} {
		l := newKeyedLog(history.KeyedTopic{}, "a")
		change(&l.records[0])
		require.Equal(t, only(history.Changed), l.check(0, 2, l.records), name)
	}
	l := newKeyedLog(history.KeyedTopic{LogAppendTime: true}, "a")
	require.Equal(t, only(history.Changed), l.check(0, 1, l.records), "the producer's timestamp was kept")
	l.records[0].Timestamp = 5
	require.Empty(t, l.check(0, 1, l.records))
	l.records[0].Timestamp = 6
	require.Equal(t, only(history.Changed), l.check(0, 1, l.records), "replicas disagree")
	require.Equal(t, only(history.Unknown), l.check(0, 0, []history.Record{{ID: history.Value{Producer: 1, Seq: 9}}}))
}

func TestBackupHoldsWhatItClaims(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, before, during, after string
		compacted                   bool
		held                        []int
		want                        history.Kind
	}{
		{"complete", "a b! c", "d", "", false, []int{0, 2}, ""},
		{"with later records", "a", "b", "", false, []int{0, 1}, ""},
		{"ends at an open transaction", "a b! c", "", "", false, []int{0}, history.Lost},
		{"aborted record", "a b!", "", "", false, []int{0, 1}, history.AbortedRead},
		{"committed after the backup", "a", "", "b", false, []int{0, 1}, history.AbortedRead},
		{"superseded meanwhile", "a", "a", "", true, []int{1}, ""},
		{"deleted meanwhile", "a", "-a", "", true, nil, ""},
		{"neither value of a key", "a", "a", "", true, nil, history.Lost},
		{"deleted only afterwards", "a", "", "-a", true, nil, history.Lost},
		{"deleted key", "a -a", "", "", true, []int{0}, history.Resurrected},
	} {
		l := newKeyedLog(history.KeyedTopic{Compacted: c.compacted}, c.before)
		b := history.Backup{Began: l.Now()}
		l.play(c.during)
		b.Ended = l.Now()
		l.play(c.after)
		records := l.pick(c.held...)
		for i := range records {
			records[i].Offset = int64(i)
		}
		b.Records = map[history.Partition][]history.Record{keyedPartition: records}
		require.Equal(t, only(c.want), kindsOfKeyed(l.CheckBackup(b)), c.name)
	}
}

func TestRestoredOffsetsAreNotAheadOfTheData(t *testing.T) {
	t.Parallel()
	entries := []history.Entry{{Offset: 0, Value: history.Value{Producer: 1, Seq: 1}}, {Offset: 1, Value: history.Value{Producer: 1, Seq: 2}}}
	check := func(copied int, offset int64) []history.Kind {
		return kindsOfKeyed(history.CheckProgress(
			map[history.Partition][]history.Entry{keyedPartition: entries},
			map[history.Partition][]history.Entry{{Topic: "copies"}: entries[:copied]},
			map[history.Partition]int64{keyedPartition: offset}))
	}
	require.Empty(t, check(1, 1))
	require.Empty(t, check(2, 1))
	require.Equal(t, only(history.WrongResume), check(1, 2))
	require.Equal(t, only(history.WrongResume), check(2, 3))
}
