// Package conformance compares Chronik's responses with Apache Kafka's, for every version of every
// API, with fields that are empty, null, repeated, unknown, negative or very long. The script
// ./record writes Kafka's responses to testdata.
package conformance

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/actors/serve/handlers"
	"chronik/internal/tier"
	"chronik/wal/vfs"
)

const recorded = "testdata/kafka.txt"

var (
	kafka   = flag.String("kafka", "", "record the answers of the Apache Kafka at this address")
	version = flag.String("kafka-version", "", "its version")
	answers = flag.String("answers", "", "write this broker's answers to a file, too")
)

func TestRecord(t *testing.T) {
	if *kafka == "" {
		t.Skip("started by ./record")
	}
	all, err := run(*kafka, 10*time.Second)
	require.NoError(t, err)
	head := fmt.Sprintf("# Answers of Apache Kafka %s, written by chaos/conformance/record.\n", *version)
	require.NoError(t, os.WriteFile(recorded, []byte(head+format(all)), 0o644))
}

func TestAnswersAreKafkas(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t, brokertest.OnFS(vfs.NewMem(1)), func(cfg *broker.Config) {
		cfg.NoAutoCreateTopics, cfg.OffsetsPartitions, cfg.GroupRebalanceDelay = true, 3, -1
	})
	got, err := run(b.Addrs().Kafka, tier.Timeout)
	require.NoError(t, err)
	if *answers != "" {
		require.NoError(t, os.WriteFile(*answers, []byte(format(got)), 0o644))
	}
	file, err := os.ReadFile(recorded)
	require.NoError(t, err)
	want, err := parse(string(file))
	require.NoError(t, err)
	for _, served := range handlers.Table() {
		recorded := !slices.Contains(unrecorded, served.Key)
		require.Equal(t, recorded, slices.ContainsFunc(apis, func(a api) bool { return int16(a.key) == int16(served.Key) }), "no case for %v", served.Key)
	}
	for _, d := range compare(want, got) {
		t.Error(d)
	}
}

// compare returns what is not as recorded and no known difference, and known
// differences that are none.
func compare(want, got map[question]string) (wrong []string) {
	met := map[*difference]bool{}
	for _, q := range slices.SortedFunc(maps.Keys(got), func(a, b question) int {
		return cmp.Or(cmp.Compare(a.api, b.api), cmp.Compare(a.variant, b.variant), cmp.Compare(a.version, b.version))
	}) {
		if got[q] == want[q] || hasNoSay(want[q]) && got[q] != closed && got[q] != silent {
			continue
		}
		i := slices.IndexFunc(differences, func(d *difference) bool { return d.questions.MatchString(q.api + " " + q.variant) })
		if i >= 0 && got[q] != closed && got[q] != silent {
			met[differences[i]] = true
			continue
		}
		wrong = append(wrong, fmt.Sprintf("%s v%d, %s:\n  Kafka: %s\n  here:  %s", q.api, q.version, q.variant, cmp.Or(want[q], "not recorded"), got[q]))
	}
	for q := range want {
		if _, asked := got[q]; !asked {
			wrong = append(wrong, fmt.Sprintf("%s v%d, %s: recorded and not asked", q.api, q.version, q.variant))
		}
	}
	for _, d := range differences {
		if !met[d] {
			wrong = append(wrong, "no longer a difference: "+d.questions.String())
		}
	}
	return wrong
}
