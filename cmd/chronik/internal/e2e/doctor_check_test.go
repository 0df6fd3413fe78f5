package e2e

import (
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/doctor"
	"chronik/internal/tier"
	"chronik/protocol/adminapi"
)

// Goal: a finding is shown with all that a person needs, and the exit code says that
// there is one. Method: scripted answers.
func TestDoctorCheckShowsFindings(t *testing.T) {
	d := adminapi.Diagnosis{Node: 1, Name: "hash1", Label: "n1", Findings: []adminapi.Finding{{
		Kind: adminapi.KindStuckActor, Subject: "commit/5.1", Nodes: []int32{1}, Since: time.Now(), Problem: "it is stuck", Advice: "free it", Shard: 5,
		Topics: []adminapi.TopicPartitions{{Topic: "orders", Partitions: []int32{0, 1, 2, 7}}}, Groups: []string{"g"},
		Actor: &adminapi.ActorState{Depth: 2, Messages: []adminapi.MailboxMessage{{Type: "*commit.Op", Count: 2, WaitedSeconds: 4}}, Stack: "goroutine 7\nhere"},
	}}}
	fakeAdmin(t, d)
	r := chronik(t, "", "doctor", "check")
	r.fails(t, cli.ExitFailure, "1 problem found")
	for _, s := range []string{"! it is stuck", "reported by node 1 (n1)", "orders (0-2,7), group g", "remedy: free it", "2 *commit.Op, oldest 4s", "    goroutine 7\n    here"} {
		require.Contains(t, r.out, s)
	}
	r = chronik(t, "", "doctor", "check", "--json")
	require.Equal(t, cli.ExitFailure, r.code)
	r.code = 0
	require.Equal(t, "commit/5.1", into[doctor.Checkup](t, r).Findings[0].Subject)

	fakeAdmin(t, adminapi.Diagnosis{Node: 1})
	require.Equal(t, "no problems found on 1 node\n", chronik(t, "", "doctor", "check").ok(t).out)
	// A peer whose admin address leads to another node, and one without any.
	requests := fakeAdmin(t, &d)
	d.Findings, d.Peers = nil, []adminapi.Peer{{ID: 2, Name: "n2", AdminAddr: os.Getenv("CHRONIK_ADMIN")}, {ID: 3, Name: "hash3", Label: "n3"}}
	r = chronik(t, "", "doctor", "check")
	r.fails(t, cli.ExitFailure, "2 problems found")
	require.Contains(t, r.out, "leads to node 1 (n1): list the addresses of all nodes in --admin")
	require.Contains(t, r.out, "node 3 (n3) does not report its health: the address of its admin API is unknown")
	require.Len(t, *requests, 3) // node 1, the address of node 2, and the attempt to relay
	fakeAdmin(t, 503)
	chronik(t, "", "doctor", "check").fails(t, cli.ExitFailure, "the sentence for 503")
	chronik(t, "", "doctor", "check", "--admin", freeAddr(t)).fails(t, cli.ExitFailure, "no node responds at")
}

// keepBusy produces to a topic all the time, with a consumer group behind it, until the
// test ends.
func keepBusy(t *testing.T, n *node, topic string) {
	t.Helper()
	ctx := t.Context()
	producer := newClient(t, n.Fact("kafka"), kgo.DefaultProduceTopic(topic))
	consumer := newClient(t, n.Fact("kafka"), kgo.ConsumeTopics(topic), kgo.ConsumerGroup("readers"))
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	wg.Go(func() {
		for ctx.Err() == nil {
			for range 100 {
				producer.Produce(ctx, &kgo.Record{Value: make([]byte, 1000)}, nil)
			}
			producer.Flush(ctx)
		}
	})
	wg.Go(func() {
		for ctx.Err() == nil {
			consumer.PollFetches(ctx)
		}
	})
}

// Goal: in a running cluster under load the doctor finds nothing while all is well,
// names an actor that is stalled and whom that hurts, and sees nodes that die and what
// is missing with them. Method: three processes; faults are injected into one, then two
// are killed. What the machine itself may cause is left out: slow disks and processors.
func TestDoctorNamesTheCulprit(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	c := startTrio(t, "--chaos")
	first := c.nodes[0]
	first.chronik(t, "", "topic", "create", "orders", "-p", "12", "-r", "3").ok(t)
	keepBusy(t, first, "orders")
	check := func() (found []adminapi.Finding) {
		r := first.admin(t, "doctor", "check", "--json")
		code := r.code
		r.code = 0
		all := into[doctor.Checkup](t, r).Findings
		require.Equal(t, min(len(all), 1), code)
		for _, f := range all {
			if f.Kind != adminapi.KindSlowDisk && f.Kind != adminapi.KindHotMailbox && !strings.Contains(f.Problem, "gets no CPU time") {
				found = append(found, f)
			}
		}
		return found
	}
	find := func(kind, subject string) (f adminapi.Finding) {
		eventually(t, fmt.Sprintf("%s of %s is found", kind, subject), func() bool {
			all := check()
			i := slices.IndexFunc(all, func(f adminapi.Finding) bool { return f.Kind == kind && strings.HasPrefix(f.Subject, subject) })
			if i >= 0 {
				f = all[i]
			}
			return i >= 0
		})
		return f
	}
	eventually(t, "nothing is found in a healthy cluster under load, again and again", func() bool {
		for range 6 {
			if len(check()) > 0 {
				return false
			}
		}
		return true
	})

	shards := first.clusterStatus(t).Shards
	i := slices.IndexFunc(shards, func(s adminapi.Shard) bool { return s.Kind == "data" && s.Partitions > 0 && s.Leader >= 0 })
	leader := c.nodes[slices.IndexFunc(c.nodes[:], func(n *node) bool { return n.Fact("node_id") == fmt.Sprint(shards[i].Leader) })]
	commit := fmt.Sprintf("commit/%d", shards[i].ID)
	chaos := func(args ...string) {
		leader.admin(t, append([]string{"chaos"}, args...)...).ok(t)
	}
	began := time.Now()
	chaos("inject", "--target", commit, "--fault", "stall", "--for", "10m")
	f := find(adminapi.KindStuckActor, commit)
	t.Logf("the culprit was named %v after it was stalled", time.Since(began).Round(10*time.Millisecond))
	require.Equal(t, []int32{shards[i].Leader}, f.Nodes)
	require.Equal(t, "orders", f.Topics[0].Topic)
	require.Contains(t, f.Advice, "chaos clear")
	require.NotEmpty(t, f.Actor.Messages)
	chaos("clear")
	eventually(t, "all is well again", func() bool { return len(check()) == 0 })

	began = time.Now()
	chaos("inject", "--target", commit, "--fault", "worker-stall", "--for", "10m")
	f = find(adminapi.KindStuckActor, commit)
	t.Logf("an actor in a turn was named after %v", time.Since(began).Round(10*time.Millisecond))
	require.Contains(t, f.Actor.Stack, "goroutine ")
	chaos("clear")

	require.NoError(t, c.nodes[2].Kill())
	dead := "node " + c.nodes[2].Fact("node_id")
	require.Contains(t, find(adminapi.KindSilentNode, dead).Problem, "connection refused")
	require.Contains(t, find(adminapi.KindUnderReplicated, "shard").Problem, dead)
	require.NoError(t, c.nodes[1].Kill())
	require.Contains(t, find(adminapi.KindLeaderless, "shard").Advice, "stop node "+c.nodes[0].Fact("node_id")+", run chronik doctor recover-shard --all --data-dir /")
}

// Goal: a healthy node whose admin API listens on another machine's loopback interface is no
// finding, unless the first node cannot relay the request.
func TestDoctorCheckRelaysToLoopbackPeers(t *testing.T) {
	first := adminapi.Diagnosis{Node: 1, Peers: []adminapi.Peer{{ID: 2, AdminAddr: freeAddr(t)}}}
	fakeAdmin(t, first, adminapi.Diagnosis{Node: 2})
	require.Equal(t, []int32{1, 2}, into[doctor.Checkup](t, chronik(t, "", "doctor", "check", "--json")).Nodes)

	for _, relayed := range []any{first, http.StatusServiceUnavailable} {
		fakeAdmin(t, first, relayed)
		r := chronik(t, "", "doctor", "check")
		r.fails(t, cli.ExitFailure, "1 problem found")
		require.Contains(t, r.out, "node 2")
	}
}
