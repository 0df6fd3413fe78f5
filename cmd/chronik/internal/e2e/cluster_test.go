package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/cluster"
	"chronik/protocol/adminapi"
)

// fakeAdmin serves the admin API with the given answers, one for each request;
// the last one again for all later ones.
func fakeAdmin(t *testing.T, answers ...any) (requests *[]string) {
	t.Helper()
	requests = new([]string)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var body json.RawMessage
		json.NewDecoder(r.Body).Decode(&body)
		*requests = append(*requests, strings.TrimSpace(r.Method+" "+r.URL.Path+" "+string(body)))
		a := answers[min(len(*requests), len(answers))-1]
		switch a := a.(type) {
		case int:
			w.WriteHeader(a)
			fmt.Fprintf(w, `{"error":"the sentence for %d"}`, a)
		case string:
			fmt.Fprint(w, a)
		default:
			json.NewEncoder(w).Encode(a)
		}
	}))
	t.Cleanup(s.Close)
	t.Setenv("CHRONIK_ADMIN", s.Listener.Addr().String())
	return requests
}

// Goal: a change is asked for until it is done, what happens is told once, and
// refusals end it. Method: scripted answers.
func TestClusterChangesArePursued(t *testing.T) {
	progress := func(done bool, steps, waiting string) adminapi.Progress {
		return adminapi.Progress{Done: done, Steps: strings.Fields(steps), Waiting: strings.Fields(waiting)}
	}
	requests := fakeAdmin(t, progress(false, "one", "w1 w2"), 503, progress(false, "", "w2"), progress(true, "two", ""))
	r := chronik(t, "", "cluster", "remove", "4", "--force").ok(t)
	require.Equal(t, "one\nwaiting: w1\nwaiting: w2\nwaiting: the sentence for 503\ntwo\n", r.out)
	require.Len(t, *requests, 4)
	require.Equal(t, `POST /api/v1/cluster/remove {"shard":0,"node":"4","force":true,"dry_run":false}`, (*requests)[3])

	fakeAdmin(t, progress(false, "one", "w1"), progress(true, "two", ""))
	require.Equal(t, progress(true, "one two", ""), into[adminapi.Progress](t, chronik(t, "", "cluster", "drain", "4", "--json")))
	fakeAdmin(t, 409)
	chronik(t, "", "cluster", "drain", "4").fails(t, cli.ExitFailure, "the sentence for 409")
	requests = fakeAdmin(t, progress(false, "would", "w"))
	require.Equal(t, "would\nwaiting: w\n", chronik(t, "", "cluster", "rebalance", "--dry-run").ok(t).out)
	require.Len(t, *requests, 1)
	requests = fakeAdmin(t, progress(true, "", ""))
	require.Equal(t, "nothing to do\n", chronik(t, "", "cluster", "transfer-leader", "5", "n2").ok(t).out)
	require.Contains(t, (*requests)[0], `transfer-leader {"shard":5,"node":"n2"`)
	chronik(t, "", "cluster", "transfer-leader", "five", "2").fails(t, cli.ExitUsage, `shard "five" is not a number`)
	fakeAdmin(t, "<html>")
	chronik(t, "", "cluster", "drain", "4").fails(t, cli.ExitFailure, "is not the admin API of a Chronik node")
}

// Goal: the status is a table with the problems on top. Method: a description
// with everything in it.
func TestClusterStatusTable(t *testing.T) {
	lag, yes, no := uint64(17), true, false
	c := &adminapi.Cluster{
		ClusterID: "abc", Node: 1, Controller: 2, Topics: 1, Partitions: 12,
		Nodes: []adminapi.Node{
			{ID: 1, Name: "n1", Gossip: "alive", KafkaAddr: "h:1", RaftAddr: "h:2", LinkUp: true, Leads: 1, Replicas: 2, Version: "1"},
			{ID: 2, Name: "n2", Gossip: "alive", LinkUp: true},
			{ID: 3, Name: "n3", Gossip: "alive"},
			{ID: 4, Name: "n4", Gossip: "left", Fenced: true, Rack: "r"},
		},
		Shards: []adminapi.Shard{
			{ID: 1, Kind: "meta", Leader: 2, Preferred: -1, Term: 7, Replicas: []adminapi.Replica{{Node: 2, Role: "voter", LagEntries: new(uint64), InSync: &yes}, {Node: 1, Role: "non-voter", LagEntries: &lag, InSync: &no}}},
			{ID: 2, Kind: "data", Leader: -1, Preferred: 1, Partitions: 12, Replicas: []adminapi.Replica{{Node: 1, Role: "leaving"}}},
			{ID: 3, Kind: "data", Leader: 1, Preferred: 1, Replicas: []adminapi.Replica{{Node: 1, Role: "voter", Damaged: 2}, {Node: 2, Role: "voter", Diverged: true}}},
		},
		Moves: []adminapi.Move{
			{Topic: "t", Partition: 3, From: 2, To: 5, Phase: "pulling"},
			{
				Topic: "t", Partition: 4, From: 2, To: 5, Phase: "pulling",
				BytesDone: new(int64(3 << 20)), BytesTotal: new(int64(1 << 30)), BytesPerSecond: new(float64(2048)), ETASeconds: new(12.34),
			},
			{Topic: "t", Partition: 5, From: 2, To: 5, Phase: "sealed", Problem: "nobody leads"},
		},
		Problems: []string{"it burns"}, Notes: []string{"node 3 did not tell"},
	}
	requests := fakeAdmin(t, c)
	out := chronik(t, "", "cluster", "status").ok(t).out
	require.Equal(t, []string{"GET /api/v1/cluster"}, *requests)
	for _, line := range []string{
		`^cluster abc, 4 nodes, 3 shards, 1 topic, 12 partitions, controller 2$`,
		`^! it burns$`, `^! node 3 did not tell$`,
		`^ +1 +n1 +up, queried +h:1 +h:2 +1 +2 +- +1$`, `^ +2 +n2 +up +-`, `^ +3 +n3 +up, unreachable`, `^ +4 +n4 +down \(left\) .* r +-$`,
		`^ +1 +meta +2 +- +7 +0 +2 \(0\)  1 \(17, not in sync, non-voter\)$`, `^ +2 +data +- +1 +- +12 +1 \(\?, leaving\)$`,
		`^t +3 +2 +5 +pulling +- +- +-$`, `^t +4 +2 +5 +pulling +3.0MiB of 1.0GiB +2.0KiB/s +12.3s$`, `^t +5 +2 +5 +sealed +- +- +nobody leads$`,
		`^ +3 +data .* 1 \(\?, 2 corrupt\)  2 \(\?, diverged\)$`,
	} {
		require.Regexp(t, "(?m)"+line, out)
	}
	require.Less(t, strings.Index(out, "it burns"), strings.Index(out, "NODE"))
	require.Equal(t, *c, into[adminapi.Cluster](t, chronik(t, "", "cluster", "status", "--json")))
	fakeAdmin(t, &adminapi.Cluster{})
	require.Contains(t, chronik(t, "", "cluster", "status").ok(t).out, "no problems\n")
	fakeAdmin(t, 503)
	chronik(t, "", "cluster", "status").fails(t, cli.ExitFailure, "the sentence for 503")
}

// Goal: the levels are told in words and as JSON, and raised by the same requests
// as other changes.
func TestClusterFeatures(t *testing.T) {
	requests := fakeAdmin(t, &adminapi.Cluster{Level: 1, UpgradeTo: 2, Nodes: []adminapi.Node{{ID: 1, Name: "n1", Version: "v9", MaxLevel: 2}}})
	out := chronik(t, "", "cluster", "features").ok(t).out
	require.Contains(t, out, "level 1 is finalized, all nodes support 2")
	require.Regexp(t, `(?m)^ +1 +n1 +v9 +2$`, out)
	l := into[cluster.Levels](t, chronik(t, "", "cluster", "features", "--json"))
	require.Equal(t, cluster.Levels{Level: 1, UpgradeTo: 2, Nodes: []cluster.NodeLevel{{ID: 1, Name: "n1", Version: "v9", MaxLevel: 2}}}, l)
	require.Len(t, *requests, 2)
	requests = fakeAdmin(t, adminapi.Progress{Steps: []string{"goes"}, Waiting: []string{"w"}}, adminapi.Progress{Done: true, Steps: []string{}, Waiting: []string{}})
	require.Equal(t, "goes\nwaiting: w\n", chronik(t, "", "cluster", "features", "upgrade").ok(t).out)
	require.Contains(t, (*requests)[0], "POST /api/v1/cluster/upgrade")
	fakeAdmin(t, 409)
	chronik(t, "", "cluster", "features", "upgrade").fails(t, cli.ExitFailure, "the sentence for 409")
	chronik(t, "", "cluster", "features", "down").fails(t, cli.ExitUsage, "there is no command")
	requests = fakeAdmin(t, adminapi.Progress{Done: true, Steps: []string{"again"}, Waiting: []string{}})
	require.Equal(t, "again\n", chronik(t, "", "cluster", "undrain", "4").ok(t).out)
	require.Contains(t, (*requests)[0], "POST /api/v1/cluster/undrain")
}

func TestAdminAddress(t *testing.T) {
	t.Setenv("CHRONIK_ADMIN", "")
	is := func(want, flag string) {
		t.Helper()
		addr, err := (&cli.AdminFlags{Addr: flag}).Address()
		require.NoError(t, err)
		require.Equal(t, want, addr)
	}
	is(cli.DefaultAdmin, "")
	is("h:9644", "h")
	is("[::1]:9644", "[::1]")
	is("h:1", "http://h:1/")
	t.Setenv("CHRONIK_ADMIN", "v:1\r")
	is("v:1", "")
	is("f:2", "f:2")
	chronik(t, "", "cluster", "status", "--admin", "a,b").fails(t, cli.ExitUsage, "--admin names 2 addresses")
	chronik(t, "", "cluster", "status", "--admin", "127.0.0.1:1").fails(t, cli.ExitFailure, "no node responds at 127.0.0.1:1: connection refused")
}

// Goal: partitions are compared piece by piece until all is read, a difference
// or a replica that was not asked makes the exit code 1, and JSON has all of it.
// Method: scripted answers.
func TestClusterCompare(t *testing.T) {
	topics := []adminapi.Topic{{Name: "a", Partitions: 1}, {Name: "t", Partitions: 2}}
	piece := func(from, to int64, done bool, d ...adminapi.Difference) adminapi.Comparison {
		end := int64(20)
		return adminapi.Comparison{
			Topic: "t", Partition: 1, From: from, To: to, End: end, Done: done,
			Replicas: []adminapi.ComparedReplica{{Node: 1, LogStart: new(int64), End: &end}, {Node: 2, Label: "n2", LogStart: new(int64), End: &end}}, Differences: append([]adminapi.Difference{}, d...),
		}
	}
	requests := fakeAdmin(t, topics, piece(0, 10, false), 503, piece(10, 20, true))
	r := chronik(t, "", "cluster", "compare", "t:1").ok(t)
	require.Regexp(t, `(?m)^t +1 +0-20 +1,2 +equal$`, r.out)
	require.Len(t, *requests, 4)

	differs := adminapi.Difference{From: 3, To: 9, Nodes: []int32{2}, Problems: []string{"node 2: it burns"}}
	fakeAdmin(t, topics, piece(0, 10, false, differs), piece(10, 20, true))
	r = chronik(t, "", "cluster", "compare", "t:1")
	require.Contains(t, r.out, "DIFFERENT on node 2 (n2) in 3-9: node 2: it burns")
	r.fails(t, cli.ExitFailure, "replicas differ, or could not be compared")
	fakeAdmin(t, topics, piece(0, 10, false, differs), piece(10, 20, true))
	r = chronik(t, "", "cluster", "compare", "t:1", "--json")
	require.Equal(t, cli.ExitFailure, r.code)
	var got adminapi.Comparison
	require.NoError(t, json.Unmarshal([]byte(r.out), &got))
	require.Equal(t, piece(0, 20, true, differs), got)

	away := piece(0, 20, true)
	away.Compacted = true
	away.Replicas[1] = adminapi.ComparedReplica{Node: 2, Error: "it is away"}
	fakeAdmin(t, topics, away)
	chronik(t, "", "cluster", "compare", "a").fails(t, cli.ExitFailure, "could not be compared")
	requests = fakeAdmin(t, topics, piece(0, 20, true))
	chronik(t, "", "cluster", "compare").ok(t)
	require.Len(t, *requests, 4, "three partitions")
	fakeAdmin(t, topics)
	chronik(t, "", "cluster", "compare", "t:2").fails(t, cli.ExitFailure, "there is no t:2 in the cluster")
	fakeAdmin(t, []adminapi.Topic{})
	require.Equal(t, "there are no partitions\n", chronik(t, "", "cluster", "compare").ok(t).out)
	fakeAdmin(t, topics, 409)
	chronik(t, "", "cluster", "compare", "t").fails(t, cli.ExitFailure, "t:0: the sentence for 409")
}
