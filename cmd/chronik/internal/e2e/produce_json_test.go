package e2e

import (
	"encoding/json"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/clitest"
	"chronik/cmd/chronik/internal/consume"
	"chronik/cmd/chronik/internal/produce"
)

// Goal: a topic that is printed as JSON and written to another one is there again, record for
// record, also with old and future timestamps.
func TestTopicGoesBackInUnchanged(t *testing.T) {
	c := fake(t, "from", "to")
	rng := rand.New(rand.NewPCG(1, 2))
	var records []*kgo.Record
	for range 500 {
		r := clitest.AnyRecord(rng)
		r.Topic = "from"
		records = append(records, r)
	}
	produceRecords(t, c, records...)
	out := chronik(t, "", "consume", "from", "--until-end", "--json").ok(t).out
	chronik(t, out, "produce", "to", "--input", "json").ok(t)
	read := func(topic string) []consume.Record {
		all := jsonLines[consume.Record](t, chronik(t, "", "consume", topic, "--until-end", "--json").ok(t).out)
		for i := range all {
			all[i].Topic = ""
		}
		slices.SortFunc(all, func(a, b consume.Record) int {
			return int(a.Partition-b.Partition)*1000 + int(a.Offset-b.Offset)
		})
		return all
	}
	require.Len(t, read("to"), 500)
	require.Equal(t, read("from"), read("to"))
}

// Goal: who has to stop knows at which line to go on. Method: a line that is no record, and
// records that name a partition which is not there.
func TestProduceSaysWhereToGoOn(t *testing.T) {
	fake(t, "t")
	in := `{"value":"a"}` + "\r\n\r\n" + `{"value":"b"}` + "\n"
	r := chronik(t, in+"hello\n", "produce", "t", "--input", "json")
	r.fails(t, cli.ExitFailure, "line 4: invalid character 'h'")
	require.Contains(t, r.err, "all lines before line 4 are acknowledged: resume with 'tail -n +4 FILE'")
	r = chronik(t, in+`{"value":"c","partition":7}`, "produce", "t", "--input", "json", "--json")
	r.fails(t, cli.ExitFailure, "because of line 4: topic \"t\": there is no partition 7, the topic has 2 partitions")
	var sum produce.Summary
	require.NoError(t, json.Unmarshal([]byte(r.out), &sum))
	require.Equal(t, int64(4), *sum.NextLine)
	require.Nil(t, into[produce.Summary](t, chronik(t, in, "produce", "t", "--input", "json", "--json")).NextLine)
	chronik(t, strings.Repeat("x", 300)+"\n", "produce", "t", "--max-record-bytes", "100").fails(t, cli.ExitFailure, "line 1 is longer")
	long := `{"value":"` + strings.Repeat("x", 300) + `"}`
	chronik(t, long, "produce", "t", "-i", "json", "--max-record-bytes", "100").fails(t, cli.ExitFailure, "line 1 is a record with more than 100 bytes")
}
