package why

import (
	"encoding/json"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/groupfsm"
	"chronik/protocol/adminapi"
)

const nowMs = 1_800_000_000_000

var (
	app      = Client{"app", "10.0.0.1"}
	everyone = Viewer{
		Denied: func(kmsg.ACLResourceType, string) bool { return false },
		May:    func(kmsg.ACLOperation, kmsg.ACLResourceType, string) bool { return true },
	}
)

func ago(seconds int64) int64 { return nowMs - 1000*seconds }

// scene is a group whose only member has read the four partitions of "orders" up to their end, 100.
type scene struct{ Facts }

func newScene() *scene {
	s := &scene{}
	m := groupfsm.MemberFacts{
		ID: "m", ClientID: app.ID, ClientHost: "/" + app.Host, Topics: []string{"orders"}, State: groupfsm.MemberStable,
		SinceMs: ago(900), JoinedMs: ago(900), HeardMs: ago(1), SessionTimeoutMs: 45_000, RebalanceTimeoutMs: 300_000,
	}
	s.Group = groupfsm.Inspection{
		Group: "billing", Type: "classic", ProtocolType: "consumer", State: groupfsm.Stable, StateSinceMs: ago(900), WatchedSinceMs: ago(1000), NowMs: nowMs,
	}
	for i := range int32(4) {
		tp := groupfsm.TopicPartition{Topic: "orders", Partition: i}
		m.Owned = append(m.Owned, tp)
		s.Partitions = append(s.Partitions, Partition{TopicPartition: tp, ID: uint64(i), Log: &Log{Stable: 100, End: 100}})
		s.Group.Offsets = append(s.Group.Offsets, groupfsm.OffsetFacts{Commit: groupfsm.Commit{TopicPartition: tp, Offset: 100}, AdvancedMs: ago(2)})
	}
	s.Group.Members = []groupfsm.MemberFacts{m}
	return s
}

func (s *scene) member() *groupfsm.MemberFacts { return &s.Group.Members[0] }

// lags gives the first n partitions 900 unread records, of which the oldest is behind seconds old.
func (s *scene) lags(n int, behind, still int64) *scene {
	for i := range n {
		*s.Partitions[i].Log = Log{Stable: 1000, End: 1000, Unread: true, UnreadMs: ago(behind)}
		s.Group.Offsets[i].AdvancedMs = ago(still)
	}
	return s
}

func (s *scene) stalls(n int, seconds int64) *scene { return s.lags(n, seconds, seconds) }

// changes adds changes of an owner of all partitions, each with its own rebalance of 100 ms.
func (s *scene) changes(reason groupfsm.Reason, secondsAgo ...int64) *scene {
	for _, at := range secondsAgo {
		s.Group.History = append(s.Group.History, groupfsm.Change{
			AtMs: ago(at), Reason: reason, Member: "m", ClientID: app.ID, ClientHost: app.Host, Owned: s.member().Owned, Epoch: int32(len(s.Group.History)), RebalanceMs: 100,
		})
	}
	return s
}

// reads adds connections that have each received offset 100 of every partition some times.
func (s *scene) reads(connections, times int, open bool) *scene {
	for i := range 4 * connections {
		s.Fetches = append(s.Fetches, Fetch{Client: app, User: "alice", Partition: uint64(i % 4), From: 100, Next: 110, Reads: times, Open: open})
	}
	return s
}

func (s *scene) transaction(seconds int64, readCommitted bool) *scene {
	l := s.stalls(1, seconds).Partitions[0].Log
	l.Stable, l.Txn = 100, &Txn{ID: "payments", Producer: 7, AgeMs: 1000 * seconds}
	s.Fetches = append(s.Fetches, Fetch{Client: app, From: 100, Next: 100, Open: true, Committed: readCommitted})
	return s
}

func (s *scene) denied(c Client, kind kmsg.ACLResourceType, name string) *scene {
	s.Denials = append(s.Denials, Denial{Access: Access{c, "alice", kmsg.ACLOperationRead, kind, name}, API: "Fetch", Count: 9, FirstAgeMs: 20_000})
	return s
}

// missing replaces the group with one that does not exist, and denies a client a topic's metadata.
func (s *scene) missing(c Client) *scene {
	*s = scene{Facts{Group: groupfsm.Inspection{Group: "billing"}}}
	s.denied(c, aTopic, "orders").Denials[0].API = "Metadata"
	return s
}

func (s *scene) throttled(user string, share float64) *scene {
	s.Throttles = append(s.Throttles, Throttle{ClientID: app.ID, User: user, Key: "consumer_byte_rate", Entity: "user=" + user, Limit: 1024, Share: share})
	return s.reads(1, 1, true)
}

func (s *scene) keyed(withKey int) *scene {
	s.Partitions[0].Log.Sample = &Sample{Records: 900, WithKey: withKey, Key: "customer-7", Offset: 100}
	return s
}

func (s *scene) empty(seconds int64) *scene {
	s.Group.Members, s.Group.State, s.Group.StateSinceMs = nil, groupfsm.Empty, ago(seconds)
	return s
}

func (s *scene) rebalancesFor(ms int64) {
	for i := range s.Group.History {
		s.Group.History[i].RebalanceMs = ms
	}
}

const (
	aTopic, aGroup = kmsg.ACLResourceTypeTopic, kmsg.ACLResourceTypeGroup
	leave, rejoin  = groupfsm.ReasonLeave, groupfsm.ReasonRejoin
	timeout        = groupfsm.ReasonSessionTimeout
)

// scenes are listed under the cause that must come first, or under "" if there must be none.
var scenes = map[string]map[string]func(*scene){
	"": {
		"caught up":                       func(*scene) {},
		"stuck for an unknown reason":     func(s *scene) { s.stalls(4, 600) },
		"young transaction":               func(s *scene) { s.transaction(20, true) },
		"transaction, read_uncommitted":   func(s *scene) { s.transaction(90, false) },
		"only a marker was deleted":       func(s *scene) { s.Partitions[0].Log.Start = 101 },
		"deleted after it was read":       func(s *scene) { s.stalls(1, 3).reads(1, 1, true).Partitions[0].Log.Start = 110 },
		"a stranger is denied":            func(s *scene) { s.denied(Client{"x", "10.0.0.9"}, aGroup, "billing") },
		"no group, a stranger is denied":  func(s *scene) { s.missing(app) },
		"no group, a similar client id":   func(s *scene) { s.missing(Client{ID: "billing-export"}) },
		"denied another topic":            func(s *scene) { s.stalls(4, 40).denied(app, aTopic, "other") },
		"advances in spite of a denial":   func(s *scene) { s.denied(app, aTopic, "orders") },
		"throttled, but keeps up":         func(s *scene) { s.lags(4, 5, 2).throttled("alice", 0.9) },
		"another user is throttled":       func(s *scene) { s.lags(4, 90, 2).throttled("bob", 0.9) },
		"many changes, but keeps up":      func(s *scene) { s.lags(4, 5, 2).changes(leave, 55, 45, 35, 25, 15, 5).rebalancesFor(8000) },
		"changes around one crash":        func(s *scene) { s.stalls(4, 58).changes(rejoin, 56, 54).changes(timeout, 9).changes(leave, 6, 4, 2) },
		"restarts while the topic idled":  func(s *scene) { s.lags(4, 40, 800).changes(timeout, 700, 500, 300).reads(3, 1, false) },
		"losses before any fetch":         func(s *scene) { s.stalls(4, 50).changes(leave, 9, 7, 5).reads(1, 1, false) },
		"one crash, shared client id":     func(s *scene) { s.stalls(4, 50).changes(timeout, 3).reads(5, 1, false) },
		"a storm that has ended":          func(s *scene) { s.stalls(4, 900).changes(leave, 800, 770, 740, 710) },
		"the only member restarts":        func(s *scene) { s.stalls(4, 90).changes(timeout, 50).empty(50) },
		"no members and nothing to read":  func(s *scene) { s.empty(900) },
		"crashed within its session":      func(s *scene) { s.stalls(4, 48).member().HeardMs = ago(44) },
		"a static member restarts":        func(s *scene) { m := s.stalls(4, 48).member(); m.State, m.SinceMs = groupfsm.MemberAway, ago(44) },
		"crash between cooperative steps": func(s *scene) { s.stalls(4, 48).member().Owned, s.Group.StateSinceMs = nil, ago(44) },
		"new coordinator":                 func(s *scene) { s.stalls(4, 600).empty(600).Group.WatchedSinceMs = ago(5) },
		"restart during a failover":       func(s *scene) { s.stalls(4, 50).empty(12).Group.WatchedSinceMs = ago(12) },
		"skew with many keys":             func(s *scene) { s.lags(1, 90, 2).keyed(10) },
		"skew with rare commits":          func(s *scene) { s.lags(1, 55, 50).keyed(800) },
		"skew after a crash":              func(s *scene) { s.lags(1, 50, 1).keyed(800).changes(timeout, 5) },
		"skew at a stuck consumer":        func(s *scene) { s.lags(1, 300, 200).keyed(800) },
	},
	adminapi.CauseOpenTransaction: {
		"blocks a partition":                func(s *scene) { s.transaction(40, true) },
		"holds the offsets, a node is down": func(s *scene) { s.stalls(1, 90).Group.Offsets[0].Pending, s.Gaps = true, []string{"node 3"} },
		"holds the offsets":                 func(s *scene) { s.stalls(1, 90).Group.Offsets[0].Pending = true },
	},
	adminapi.CauseRetention: {
		"stopped group":      func(s *scene) { s.stalls(4, 600).empty(600).Partitions[0].Log.Start = 500 },
		"read, then stopped": func(s *scene) { s.stalls(1, 3).reads(1, 1, false).Partitions[0].Log.Start = 110 },
		"after a reset":      func(s *scene) { s.reads(1, 1, true).Fetches[0].Overtaken = &Overtaken{Offset: 10, Start: 90} },
	},
	adminapi.CauseMissingACL: {
		"topic":            func(s *scene) { s.stalls(4, 25).denied(app, aTopic, "orders") },
		"group":            func(s *scene) { s.stalls(4, 600).empty(600).denied(app, aGroup, "billing") },
		"before it seeks":  func(s *scene) { s.missing(Client{ID: "billing-2"}) },
		"before it exists": func(s *scene) { s.missing(app).Seekers = []Client{app} },
	},
	adminapi.CauseQuota: {
		"also leaves a skew": func(s *scene) { s.lags(1, 90, 2).keyed(800).throttled("alice", 0.9) },
	},
	adminapi.CausePoisonRecord: {
		"crash loop":          func(s *scene) { s.stalls(4, 160).changes(timeout, 110, 60, 10).reads(3, 1, false) },
		"orderly exits":       func(s *scene) { s.stalls(4, 40).changes(leave, 30, 20, 10).reads(3, 1, false) },
		"one partition hangs": func(s *scene) { s.stalls(1, 160).changes(leave, 110, 60, 10).reads(1, 3, true) },
	},
	adminapi.CauseRebalanceStorm: {
		"polls too slow": func(s *scene) { s.stalls(4, 1000).changes(leave, 700, 400, 100).reads(1, 4, true) },
		"late, reconnects": func(s *scene) {
			s.stalls(4, 130).changes(groupfsm.ReasonRebalanceTimeout, 125, 65, 5).reads(3, 1, false)
		},
		"short-lived members": func(s *scene) {
			s.stalls(1, 60).changes(leave, 55, 45, 35, 25, 15, 9).reads(6, 1, false).rebalancesFor(8000)
		},
		"nothing advances":  func(s *scene) { s.stalls(4, 70).changes(rejoin, 55, 45, 35, 25, 15, 5) },
		"no time to work":   func(s *scene) { s.lags(4, 90, 2).changes(rejoin, 55, 45, 35, 25, 15, 9).rebalancesFor(8000) },
		"consumer protocol": func(s *scene) { s.stalls(4, 70).changes(timeout, 65, 45, 25, 5).Group.Type = "consumer" },
	},
	adminapi.CauseNoOwner: {
		"no members":                  func(s *scene) { s.stalls(4, 70).empty(70) },
		"no members since a failover": func(s *scene) { s.stalls(4, 600).empty(12).Group.WatchedSinceMs = ago(12) },
		"unassigned":                  func(s *scene) { s.stalls(1, 70).member().Owned = s.member().Owned[1:] },
		"static left":                 func(s *scene) { s.stalls(4, 70).member().State = groupfsm.MemberAway },
		"silent":                      func(s *scene) { m := s.stalls(4, 70).member(); m.HeardMs, m.SessionTimeoutMs = ago(70), 600_000 },
		"revoking":                    func(s *scene) { s.stalls(4, 70).member().State = groupfsm.MemberRevoking },
	},
	adminapi.CauseHotKey: {
		"one key": func(s *scene) { s.lags(1, 90, 2).keyed(800) },
	},
}

func eachScene(visit func(kind, name string, s *scene)) {
	for kind, all := range scenes {
		for name, build := range all {
			s := newScene()
			build(s)
			visit(kind, name, s)
		}
	}
}

func kinds(d *adminapi.GroupDiagnosis) (out []string) {
	for _, c := range d.Causes {
		out = append(out, c.Kind)
	}
	return out
}

func asJSON(t *testing.T, v any) string {
	raw, err := json.Marshal(v)
	require.NoError(t, err)
	return string(raw)
}

func TestFirstCause(t *testing.T) {
	t.Parallel()
	eachScene(func(kind, name string, s *scene) {
		d := Explain(&s.Facts, everyone)
		require.Equal(t, kind, append(kinds(d), "")[0], "%s: %+v", name, d)
		require.NotContains(t, asJSON(t, d), "%!", name)
		for _, c := range d.Causes {
			require.NotEmpty(t, c.Evidence, name)
			require.NotEmpty(t, c.NextStep, name)
		}
	})
}

// Goal: a caller who may see nothing gets the same causes, without names, offsets, users or keys.
func TestViewerSeesOnlyWhatIsAllowed(t *testing.T) {
	t.Parallel()
	hiding := func(hidden string) Viewer {
		return Viewer{Denied: everyone.Denied, May: func(op kmsg.ACLOperation, _ kmsg.ACLResourceType, name string) bool {
			return op == kmsg.ACLOperationDescribe && name != hidden
		}}
	}
	eachScene(func(_, name string, s *scene) {
		for i := range s.Group.History {
			s.Group.History[i].Detail = "lost orders-3."
		}
		d := Explain(&s.Facts, hiding("orders"))
		require.Equal(t, kinds(Explain(&s.Facts, everyone)), kinds(d), name)
		require.NotRegexp(t, `orders|offset \d|customer|"lag":[1-9]`, asJSON(t, d)+asJSON(t, History(&s.Facts, hiding("orders"))), name)
		require.NotRegexp(t, `payments|alice|customer|1024`, asJSON(t, Explain(&s.Facts, hiding("payments"))), name)
	})
	require.Contains(t, Explain(&newScene().lags(1, 90, 2).keyed(800).Facts, everyone).Causes[0].Summary, `"customer-7"`)
	denying := Viewer{May: everyone.May, Denied: func(_ kmsg.ACLResourceType, name string) bool { return name == "former" }}
	require.Equal(t, hiddenName, denying.detail("unsubscribed from former", nil))
	require.Equal(t, "closing", hiding("closing").detail("closing", nil), "not every word is a topic")
}

func TestNotesDescribeAStallWithoutCause(t *testing.T) {
	t.Parallel()
	s := newScene().stalls(1, 600)
	require.Contains(t, Explain(&s.Facts, everyone).Notes[0], "does not fetch")
	require.Contains(t, Explain(&s.reads(1, 1, true).Facts, everyone).Notes[0], "may be stuck")
	s.Group.WatchedSinceMs = ago(7)
	require.Contains(t, Explain(&s.Facts, everyone).Notes[0], "the coordinator changed 7s ago")
}

// Goal: a denied client that nothing links to a missing group is a hint, if it keeps trying.
func TestStrangersAreOnlyNoted(t *testing.T) {
	t.Parallel()
	s := newScene().missing(app)
	require.Contains(t, Explain(&s.Facts, everyone).Notes[0], `client "app"`)
	s.Denials[0].Count = 1
	require.Empty(t, Explain(&s.Facts, everyone).Notes)
	require.Equal(t, adminapi.Suspected, Explain(&s.missing(Client{ID: "billing"}).Facts, everyone).Causes[0].Certainty)
}

// Goal: however many members come and go, and whichever fetches share their client id, one wait for a
// crashed member yields no cause.
func TestChurnAroundACrashHasNoCause(t *testing.T) {
	t.Parallel()
	reasons := []groupfsm.Reason{groupfsm.ReasonJoin, rejoin, leave, groupfsm.ReasonSubscription}
	for seed := range uint64(2000) {
		r, s := rand.New(rand.NewPCG(seed, 0)), newScene()
		after := r.Int64N(15) // since the session timeout
		wait := after + 45 + r.Int64N(10)
		for at := int64(600); at > 0; at -= 1 + r.Int64N(8) {
			if at > after && at < after+45 { // the rebalance waits for the crashed member
				at = after
				s.changes(timeout, at)
			} else {
				s.changes(reasons[r.IntN(len(reasons))], at)
			}
		}
		s.stalls(1+r.IntN(4), wait).keyed(800).reads(1, 1, false).reads(1, 1, true)
		require.Empty(t, Explain(&s.Facts, everyone).Causes, "seed %d", seed)
	}
}

func TestCommandsQuoteNames(t *testing.T) {
	t.Parallel()
	s := newScene().stalls(4, 600).empty(600)
	s.Group.Group, s.Partitions[0].Log.Start = "a'; b", 500
	require.Contains(t, Explain(&s.Facts, everyone).Causes[0].NextStep, `chronik group reset 'a'\''; b' --topic orders`)
}

// Goal: facts come from peers, and no combination of them makes the diagnosis panic.
func FuzzExplain(f *testing.F) {
	eachScene(func(_, _ string, s *scene) {
		raw, _ := json.Marshal(s.Facts)
		f.Add(raw)
	})
	f.Fuzz(func(t *testing.T, raw []byte) {
		var facts Facts
		if json.Unmarshal(raw, &facts) == nil {
			require.Equal(t, Explain(&facts, everyone), Explain(&facts, everyone))
			require.Len(t, History(&facts, everyone).Changes, len(facts.Group.History))
		}
	})
}
