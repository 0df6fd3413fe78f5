package produce

import (
	"encoding/json"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/clitest"
	"chronik/cmd/chronik/internal/consume"
)

// Goal: what consume --json prints is the same record when it is read again. Method: random
// records with everything that is hard to write, printed and read.
func TestRecordsSurviveJSON(t *testing.T) {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	for range 20_000 {
		want := clitest.AnyRecord(rng)
		line, err := json.Marshal(consume.RecordOf(want))
		require.NoError(t, err)
		got, err := recordOf(line)
		require.NoError(t, err, "%s", line)
		requireSameRecord(t, want, got)
	}
}

func requireSameRecord(t *testing.T, want, got *kgo.Record) {
	t.Helper()
	require.Equal(t, want.Key, got.Key)
	require.Equal(t, want.Value, got.Value)
	require.Equal(t, len(want.Headers), len(got.Headers))
	for i := range want.Headers {
		require.Equal(t, want.Headers[i], got.Headers[i])
	}
	require.Equal(t, want.Partition, got.Partition)
	require.Equal(t, want.Timestamp.UnixMilli(), got.Timestamp.UnixMilli())
}

// Goal: people get the record that they have written, or a sentence that says what is wrong.
func TestRecordOfPeople(t *testing.T) {
	r, err := recordOf([]byte(`{"value":{"x": 9007199254740993}}`))
	require.NoError(t, err)
	require.Equal(t, `{"x": 9007199254740993}`, string(r.Value))
	require.Negative(t, r.Partition)
	require.True(t, r.Timestamp.IsZero())
	r, err = recordOf([]byte(`{"value":null,"key":7,"timestamp":1500,"offset":3,"topic":"x"}`))
	require.NoError(t, err)
	require.Nil(t, r.Value)
	require.Equal(t, "7", string(r.Key))
	require.Equal(t, int64(1500), r.Timestamp.UnixMilli())
	r, err = recordOf([]byte(`{"value":"a","headers":{"b":"1","a":null,"b":{"c": 2}}}`))
	require.NoError(t, err)
	require.Equal(t, []kgo.RecordHeader{{Key: "b", Value: []byte("1")}, {Key: "a"}, {Key: "b", Value: []byte(`{"c": 2}`)}}, r.Headers)
	for line, want := range map[string]string{
		`{"value":"a","headers":"b"}`:                "headers cannot be a JSON string",
		`{"value":"a","headers":[{"name":"b"}]}`:     `unknown field "name"`,
		`{"value":"a","headers":{"\ud800":"b"}}`:     "an unpaired surrogate",
		`{"key":"a"}`:                                `write "value":null for a tombstone`,
		`{"user":"a"}`:                               `unknown field "user"; a record is an object like`,
		`"a"`:                                        "the line is a JSON string; a record is an object like",
		`{"value":"a"`:                               "unexpected end of JSON",
		`{"value":"a"} 1`:                            "unexpected data after the record",
		`{"value":"a","partition":"1"}`:              "partition cannot be a JSON string",
		`{"value":"a","partition":-1}`:               "partition -1 is negative",
		`{"value":"a","value_encoding":"hex"}`:       `value_encoding "hex" is unknown`,
		`{"value":"%","value_encoding":"base64"}`:    "value is not valid base64",
		`{"value":1,"value_encoding":"base64"}`:      "value_encoding requires value to be a string",
		`{"value":"\ud800x"}`:                        "an unpaired surrogate",
		`{"value":"\udc00"}`:                         "an unpaired surrogate",
		`{"value":"a","timestamp":"today"}`:          `timestamp "today" is neither a time like`,
		`{"value":"a","timestamp":1767225600000000}`: "up to the year 2262",
		`{"value":"a","headers":[{"value":"b"}]}`:    "header: the key is missing",
		"{\"value\":\"\xfc\"}":                       "invalid UTF-8",
	} {
		_, err := recordOf([]byte(line))
		require.ErrorContains(t, err, want, line)
	}
	r, err = recordOf([]byte(`{"value":"\ud83d\ude00\\ud800"}`))
	require.NoError(t, err)
	require.Equal(t, `😀\ud800`, string(r.Value))
}

// Goal: whatever a line holds, it is a record or an error, and a record is the same when it
// is printed and read again.
func FuzzRecordOf(f *testing.F) {
	f.Add([]byte(`{"key":"a","value":"b","headers":[{"key":"a","value":null}],"timestamp":"2026-01-31T08:00:00Z","partition":1}`))
	f.Add([]byte(`{"value":"AP4=","value_encoding":"base64"}`))
	f.Fuzz(func(t *testing.T, line []byte) {
		r, err := recordOf(line)
		if err != nil {
			return
		}
		if r.Timestamp.IsZero() {
			r.Timestamp = cli.NoTimestamp
		}
		r.Partition = max(r.Partition, 0)
		printed, err := json.Marshal(consume.RecordOf(r))
		require.NoError(t, err)
		again, err := recordOf(printed)
		require.NoError(t, err)
		requireSameRecord(t, r, again)
	})
}

func TestOpenLines(t *testing.T) {
	var o openLines
	a, b, c := o.add(1), o.add(3), o.add(4)
	o.acknowledged(b)
	require.Equal(t, int64(1), o.lines[0])
	o.acknowledged(a)
	require.Equal(t, []int64{4}, o.lines)
	d := o.add(5)
	o.acknowledged(c)
	o.acknowledged(d)
	require.Empty(t, o.lines)
}
