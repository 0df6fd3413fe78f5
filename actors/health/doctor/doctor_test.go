package doctor

import (
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/actors/runtime"
	"chronik/actors/serve/conn"
	"chronik/cluster/groupfsm"
	"chronik/protocol"
	"chronik/protocol/adminapi"
)

var noon = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

// shard is one with three voters that this node leads; those in the list do not
// answer.
func shard(away ...int32) Shard {
	sh := Shard{Shard: adminapi.Shard{ID: 5, Kind: "data", Factor: 3, Leader: 1}}
	for node := range int32(3) {
		inSync, lag := true, uint64(0)
		for _, a := range away {
			inSync = inSync && a != node+1
		}
		sh.Replicas = append(sh.Replicas, adminapi.Replica{Node: node + 1, Role: "voter", InSync: &inSync, LagEntries: &lag})
	}
	return sh
}

func request(api protocol.APIKey, waited time.Duration) conn.Unanswered {
	return conn.Unanswered{API: api, Since: noon.Add(-waited), ClientID: "app", Client: &net.TCPAddr{IP: net.IPv4(10, 0, 0, 1), Port: 7}}
}

// Goal: each symptom is told with its name when it has lasted long enough, not
// before, and what is normal is not. Method: facts that stay the same for a while,
// looked at every second.
func TestSymptomsAreToldInTime(t *testing.T) {
	behind := []groupfsm.Commit{{TopicPartition: groupfsm.TopicPartition{Topic: "orders", Partition: 2}, Offset: 7}}
	group := func(s groupfsm.GroupState, behind []groupfsm.Commit) Facts {
		return Facts{Groups: []Group{{Status: groupfsm.Status{Group: "g", State: s}, Behind: behind}}}
	}
	led := func(sh Shard, change func(*Shard)) Facts {
		change(&sh)
		return Facts{Shards: []Shard{sh}}
	}
	actor := func(name string, c runtime.Cause, waited time.Duration) Facts {
		return Facts{Actors: []Actor{{Name: name, Cause: c, Waited: waited}}}
	}
	txn := func(t Transaction) Facts {
		t.Since, t.Partitions = noon.Add(-time.Hour), []adminapi.TopicPartitions{{Topic: "orders", Partitions: []int32{3, 4}}}
		return Facts{Transactions: []Transaction{t}}
	}
	few := shard()
	few.Replicas = few.Replicas[:2]
	unknown := shard(3)
	for i := range unknown.Replicas {
		unknown.Replicas[i].InSync = nil
	}
	same := func(*Shard) {}
	for name, c := range map[string]struct {
		facts Facts
		kind  string // empty: never
		after time.Duration
		says  string
	}{
		"stuck in a turn":     {actor("commit/5.2", runtime.InTurn, 2*time.Second), adminapi.KindStuckActor, 0, "commits the appends of shard 5, is blocked while processing a message"},
		"held by a fault":     {actor("partition/my.orders/2@9.1", runtime.Injected, time.Minute), adminapi.KindStuckActor, 0, "stalled by an injected fault"},
		"waits for restart":   {actor("metadata", runtime.Failed, time.Minute), adminapi.KindStuckActor, 0, "actor metadata has failed"},
		"no worker":           {actor("link/a/b", runtime.NoWorker, time.Minute), adminapi.KindStuckActor, 0, "gets no CPU time"},
		"hot":                 {actor("coordinator/3", runtime.InTurn, 1500*time.Millisecond), adminapi.KindHotMailbox, 5 * time.Second, "is overloaded"},
		"healthy shard":       {led(shard(), same), "", 0, ""},
		"not the leader":      {led(unknown, same), "", 0, ""},
		"replica away":        {led(shard(3), same), adminapi.KindUnderReplicated, 10 * time.Second, "2 of 3 replicas in sync: node 3 does not respond"},
		"replica behind":      {led(shard(2), func(sh *Shard) { *sh.Replicas[1].LagEntries = 1 << 30 }), adminapi.KindUnderReplicated, 10 * time.Second, "node 2 is lagging"},
		"too few":             {led(few, same), adminapi.KindUnderReplicated, 10 * time.Second, "has only 2 of 3 replicas"},
		"leaderless":          {led(unknown, func(sh *Shard) { sh.Leaderless = "shard 5 has no leader" }), adminapi.KindLeaderless, 5 * time.Second, "no leader"},
		"node is down":        {Facts{Node: 2, Unreached: []Peer{{ID: 1, Name: "a"}}}, adminapi.KindCutLink, 3 * time.Second, "node 2 cannot reach node 1 (a): that node is down, or the network"},
		"cut link":            {Facts{Node: 2, Unreached: []Peer{{ID: 1, Name: "a", Via: 3}}}, adminapi.KindCutLink, 3 * time.Second, "the network between node 1 and node 2 has failed: they cannot reach each other, but node 3 reaches both"},
		"damaged":             {led(shard(), func(sh *Shard) { sh.Faults = []string{"files are damaged"} }), adminapi.KindDamaged, 0, "files are damaged"},
		"append waits":        {led(shard(), func(sh *Shard) { sh.Waited = 5 * time.Second }), adminapi.KindLostAppend, 0, "not being committed"},
		"append on its way":   {led(shard(), func(sh *Shard) { sh.Waited = 4 * time.Second }), "", 0, ""},
		"produce waits":       {Facts{Requests: []conn.Unanswered{request(protocol.Produce, 41*time.Second)}}, adminapi.KindLostRequest, 0, `client 10.0.0.1:7 ("app") is still waiting for the response to its Produce request`},
		"fetch waits":         {Facts{Requests: []conn.Unanswered{request(protocol.Fetch, time.Minute)}}, "", 0, ""},
		"fetch is forgotten":  {Facts{Requests: []conn.Unanswered{request(protocol.Fetch, 11*time.Minute)}}, adminapi.KindLostRequest, 0, "Fetch"},
		"join waits":          {Facts{Requests: []conn.Unanswered{request(protocol.JoinGroup, time.Hour)}}, "", 0, ""},
		"credits in use":      {Facts{Credits: Credits{InUse: 10, Held: 10}}, "", 0, ""},
		"credits leaked":      {Facts{Credits: Credits{InUse: 11, Held: 10}}, adminapi.KindCreditLeak, 30 * time.Second, "no request in flight"},
		"fast disk":           {Facts{Disk: Disk{Fsync: 99 * time.Millisecond, Writing: time.Second}}, "", 0, ""},
		"slow disk":           {Facts{Disk: Disk{Fsync: 100 * time.Millisecond}}, adminapi.KindSlowDisk, 5 * time.Second, "fsync"},
		"full disk":           {Facts{Disk: Disk{Full: true}}, adminapi.KindFullDisk, 0, "rejects writes"},
		"hanging disk":        {Facts{Disk: Disk{Writing: 2 * time.Second}}, adminapi.KindSlowDisk, 0, "fsync"},
		"fresh certificate":   {Facts{Certificates: []Certificate{{Expires: noon.Add(31 * 24 * time.Hour)}}}, "", 0, ""},
		"certificate ends":    {Facts{Certificates: []Certificate{{Expires: noon.Add(29 * 24 * time.Hour)}}}, adminapi.KindCertificate, 0, "expires at 2026-01-30 12:00:00"},
		"certificate is over": {Facts{Certificates: []Certificate{{Expires: noon}}}, adminapi.KindCertificate, 0, "expired at"},
		"certificate is bad":  {Facts{Certificates: []Certificate{{Expires: noon.Add(99 * 24 * time.Hour), Problem: "half a file"}}}, adminapi.KindCertificate, 0, "was not loaded: half a file"},
		"transaction hangs":   {txn(Transaction{Producer: 7, Offset: 12}), adminapi.KindHangingTxn, time.Minute, "a transaction of producer 7 is hanging in orders-3"},
		"marker is not taken": {txn(Transaction{ID: "billing", Commit: true}), adminapi.KindHangingTxn, 0, "of billing was committed, but its marker cannot be written to orders-3"},
		"stable group":        {group(groupfsm.Stable, nil), "", 0, ""},
		"endless rebalance":   {group(groupfsm.PreparingRebalance, nil), adminapi.KindStalledGroup, time.Minute, "is stuck rebalancing"},
		"reconciling group":   {group(groupfsm.Reconciling, nil), "", 0, ""},
		"reconciles, stays":   {group(groupfsm.Reconciling, behind), adminapi.KindStalledGroup, 5 * time.Minute, "stays at 7"},
		"member holds up":     {Facts{Groups: []Group{{Status: groupfsm.Status{Group: "g", State: groupfsm.Reconciling, Awaited: "m"}}}}, adminapi.KindStalledGroup, time.Minute, "holds up its rebalance"},
		"group stays":         {group(groupfsm.Stable, behind), adminapi.KindStalledGroup, 5 * time.Minute, "orders-2: its committed offset stays at 7"},
	} {
		t.Run(name, func(t *testing.T) {
			var r Record
			for passed := time.Duration(0); passed <= 10*time.Minute; passed += time.Second {
				c.facts.Now = noon.Add(passed)
				for i := range c.facts.Requests {
					c.facts.Requests[i].Since = c.facts.Requests[i].Since.Add(min(passed, time.Second)) // it waits as long as at first
				}
				got := r.Examine(&c.facts)
				if c.kind == "" || passed < c.after {
					require.Empty(t, got, "after %v", passed)
					continue
				}
				require.Len(t, got, 1, "after %v", passed)
				require.Equal(t, c.kind, got[0].Kind)
				require.Contains(t, got[0].Problem, c.says)
				require.NotEmpty(t, got[0].Advice)
				require.NotEmpty(t, got[0].Subject)
				require.False(t, got[0].Since.IsZero())
				require.False(t, got[0].Since.After(c.facts.Now.Add(-c.after)))
			}
		})
	}
}

// Goal: a symptom that was gone in between, or has become another, starts anew; that
// is what keeps a busy healthy node quiet.
func TestSymptomsThatPassAreNotTold(t *testing.T) {
	leak, home := &Facts{Credits: Credits{InUse: 9, Held: 4}}, &Facts{Credits: Credits{InUse: 4, Held: 9}}
	var r Record
	for i := range 1000 {
		f := leak
		if i%20 == 0 {
			f = home
		}
		f.Now = noon.Add(time.Duration(i) * time.Second)
		require.Empty(t, r.Examine(f))
	}
	slow := &Facts{Groups: []Group{{Status: groupfsm.Status{Group: "g", State: groupfsm.Stable}, Behind: make([]groupfsm.Commit, 1)}}}
	for i := range 1000 {
		slow.Groups[0].Behind[0].Offset = int64(i / 100)
		slow.Now = noon.Add(time.Duration(i) * time.Second)
		require.Empty(t, r.Examine(slow), "it gets on, slowly")
	}
}

// Goal: a finding says whom it hurts, from the name of the actor alone.
func TestActorsHurtTheirPartitions(t *testing.T) {
	hurt := func(name string) adminapi.Finding {
		var r Record
		return r.Examine(&Facts{Now: noon, Actors: []Actor{{Name: name, Waited: time.Minute}}})[0]
	}
	require.EqualValues(t, 12, hurt("commit/12.3").Shard)
	require.Equal(t, []adminapi.TopicPartitions{{Topic: "my.orders", Partitions: []int32{2}}}, hurt("partition/my.orders/2@9.1").Topics)
	require.Equal(t, []adminapi.TopicPartitions{{Topic: "__consumer_offsets", Partitions: []int32{3}}}, hurt("coordinator/3.1").Topics)
	require.Empty(t, hurt("metadata").Topics)
}

// Goal: who has a shard whose voters are there is not told to recover it.
func TestOnlyLostShardsAreToBeRecovered(t *testing.T) {
	advice := func(lost bool) string {
		var r Record
		f := &Facts{Now: noon, WithoutThem: "run recover-shard", Shards: []Shard{{Leaderless: "no leader", Lost: lost}}}
		r.Examine(f)
		f.Now = noon.Add(time.Minute)
		return r.Examine(f)[0].Advice
	}
	require.Contains(t, advice(true), "recover-shard")
	require.NotContains(t, advice(false), "recover-shard")
}

// Goal: what several nodes see is told once, with the earliest time; what each has of its
// own is told for each; causes come first.
func TestMerge(t *testing.T) {
	node := func(id int32) *adminapi.Diagnosis {
		since := noon.Add(-time.Duration(id) * time.Second)
		return &adminapi.Diagnosis{Node: id, Findings: []adminapi.Finding{
			{Kind: adminapi.KindLeaderless, Subject: "shard 5", Shard: 5, Nodes: []int32{id}, Since: since},
			{Kind: adminapi.KindSlowDisk, Subject: "disk", Nodes: []int32{id}, Since: since},
			{Kind: adminapi.KindCutLink, Subject: "link 1-2", Nodes: []int32{id}, Since: since},
			{Kind: adminapi.KindCutLink, Subject: "node 3", Nodes: []int32{id}, Since: since},
		}}
	}
	kinds := func(found []adminapi.Finding) (out []string) {
		for _, f := range found {
			out = append(out, f.Kind)
		}
		return out
	}
	got := Merge([]*adminapi.Diagnosis{node(1), node(2), {}})
	require.Equal(t, []string{adminapi.KindCutLink, adminapi.KindCutLink, adminapi.KindSlowDisk, adminapi.KindSlowDisk, adminapi.KindLeaderless}, kinds(got))
	for _, i := range []int{0, 1, 4} {
		require.Equal(t, []int32{1, 2}, got[i].Nodes)
		require.Equal(t, noon.Add(-2*time.Second), got[i].Since)
	}
	require.Equal(t, []int32{2}, got[2].Nodes)
	require.Equal(t, []int32{1}, got[3].Nodes)
	got = Merge([]*adminapi.Diagnosis{node(1), node(2), {Findings: []adminapi.Finding{{Kind: adminapi.KindSilentNode, Subject: "node 3"}}}})
	require.Equal(t, []string{adminapi.KindSilentNode, adminapi.KindCutLink, adminapi.KindSlowDisk, adminapi.KindSlowDisk, adminapi.KindLeaderless}, kinds(got), "that node 3 is not reached says no more")
	require.NotNil(t, Merge(nil), "JSON has an empty list")
}

// Goal: a node that is away is one finding, however many shards have a replica there and
// however many nodes notice; shards without a majority are one more.
func TestOneCauseIsOneFinding(t *testing.T) {
	look := func(f Facts) []adminapi.Finding {
		var r Record
		f.Now = noon
		r.Examine(&f)
		f.Now = noon.Add(time.Minute)
		return r.Examine(&f)
	}
	shards := func(n int, away ...int32) (out []Shard) {
		for i := range n {
			sh := shard(away...)
			sh.ID = uint64(i + 1)
			out = append(out, sh)
		}
		return out
	}
	one := Facts{Node: 1, Unreached: []Peer{{ID: 3, Name: "c"}}, Shards: shards(8, 3)}
	found := look(one)
	require.Len(t, found, 1)
	require.Equal(t, adminapi.KindCutLink, found[0].Kind)
	require.Len(t, found[0].Shards, 8)
	two := Facts{Node: 2, Unreached: []Peer{{ID: 3, Name: "c"}}}
	all := Merge([]*adminapi.Diagnosis{{Findings: found}, {Findings: look(two)}, {Findings: []adminapi.Finding{Silence(3, "c", "connection refused")}}})
	require.Len(t, all, 1)
	require.Equal(t, adminapi.KindSilentNode, all[0].Kind)
	require.Len(t, all[0].Shards, 8)
	require.Equal(t, noon, all[0].Since)

	// What the node that is away does not explain is told.
	behind := shards(8, 3)
	*behind[7].Replicas[1].InSync, *behind[7].Replicas[1].LagEntries = false, 1<<30
	require.Len(t, look(Facts{Node: 1, Unreached: one.Unreached, Shards: behind}), 2)
	require.Len(t, look(Facts{Node: 1, Shards: shards(8, 3)}), 8, "its link is up")

	lost := shards(8)
	for i := range lost {
		lost[i].Leaderless, lost[i].Lost, lost[i].Away = "shard has no leader", true, []int32{2, 3}
	}
	found = look(Facts{Node: 1, Unreached: []Peer{{ID: 2, Name: "b"}, {ID: 3, Name: "c"}}, Shards: lost})
	require.Len(t, found, 3)
	require.Equal(t, "8 shards have no leader: they have no quorum without nodes 2, 3", found[2].Problem)
	require.Len(t, found[2].Shards, 8)
}

// Goal: a group that always waits for some member is healthy as long as each wait is short.
func TestGroupThatKeepsReconcilingIsHealthy(t *testing.T) {
	t.Parallel()
	var r Record
	for second := range int64(600) {
		s := groupfsm.Status{Group: "g", State: groupfsm.Reconciling, Awaited: "m", DeadlineMs: second / 50}
		require.Empty(t, r.Examine(&Facts{Now: noon.Add(time.Duration(second) * time.Second), Groups: []Group{{Status: s}}}))
	}
}
