// Package why explains why a consumer group makes no progress. [Explain] is a pure function from
// [Facts] to ranked causes; package inquiry gathers the facts.
//
// A cause needs a symptom: records have waited for [patience], were deleted unread, or a consumer
// was denied. Members that join, leave or crash are normal as long as offsets advance.
//
// The types of the facts, including groupfsm.Inspection, travel between nodes with their field names
// as keys. Fields may be added, but not renamed.
package why

import (
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/groupfsm"
)

// Facts are what the cluster knows about a group at the time Group.NowMs.
type Facts struct {
	// Group has an empty Type if the group does not exist.
	Group       groupfsm.Inspection
	Coordinator int32
	// Partitions are those of [Topics], in order.
	Partitions []Partition
	Activity
	// Gaps describe the facts that could not be gathered.
	Gaps []string
}

// Partition is a partition that the group reads.
type Partition struct {
	groupfsm.TopicPartition
	ID                          uint64
	RetentionMs, RetentionBytes int64
	// Log is nil if the leader did not respond.
	Log *Log
}

// Log is a partition's log as seen from the group's committed offset.
type Log struct {
	Start, Stable, End int64
	// Unread reports whether a record follows the offset. Markers and aborted records do not count.
	Unread bool
	// UnreadMs is the timestamp of that record.
	UnreadMs int64
	// Txn is the oldest open transaction, or nil.
	Txn *Txn
	// Written counts the records since the first unread one of the topic's [Facts.Skewed] partition.
	Written int64
	// Sample is nil except for that partition.
	Sample *Sample
}

// Txn is an open transaction.
type Txn struct {
	// ID is empty if no coordinator knows the producer.
	ID              string
	Producer, AgeMs int64
}

// Sample describes the most frequent key among the first unread records.
type Sample struct {
	Records, WithKey int
	// Key is cut at 100 bytes.
	Key string
	// Offset is that of the first record with the key.
	Offset int64
}

// Client is how fetches and denials are matched with members, because they name no group.
type Client struct{ ID, Host string }

// ClientOf returns a client with the id cut as in a group's history, and without Kafka's slash
// before the host.
func ClientOf(id, host string) Client {
	const idBytesMax = 255
	if len(id) > idBytesMax {
		id = strings.Clone(strings.ToValidUTF8(id[:idBytesMax], ""))
	}
	return Client{id, strings.TrimPrefix(host, "/")}
}

// Query selects the [Activity] that may concern a group.
type Query struct {
	Group      string
	Partitions []uint64
	// Clients limits the fetches and throttles. If it is empty, all are selected.
	Clients []Client
}

// Activity is what clients did recently. Times are ages, so that clocks need not agree.
type Activity struct {
	Fetches []Fetch
	// Denials holds only those that the current ACLs would repeat.
	Denials []Denial
	// Seekers are the clients that looked up the group's coordinator, where ACLs are enforced.
	Seekers   []Client
	Throttles []Throttle
	// Incomplete reports that a node had no memory left to note fetches.
	Incomplete bool
}

// Add merges the activity of another node.
func (a *Activity) Add(b *Activity) {
	a.Fetches, a.Denials = append(a.Fetches, b.Fetches...), append(a.Denials, b.Denials...)
	a.Seekers, a.Throttles = append(a.Seekers, b.Seekers...), append(a.Throttles, b.Throttles...)
	a.Incomplete = a.Incomplete || b.Incomplete
}

// Fetch is what one connection has read of one partition.
type Fetch struct {
	Client    Client
	User      string
	Partition uint64
	// The connection last read the offsets in [From, Next) in order, and offset From Reads times.
	From, Next int64
	Reads      int
	AgeMs      int64
	Open       bool
	Committed  bool // read_committed
	// Overtaken is the last fetch below the log start, or nil.
	Overtaken *Overtaken
}

// Overtaken is a fetch that failed with OFFSET_OUT_OF_RANGE.
type Overtaken struct{ Offset, Start, AgeMs int64 }

// Access is an operation of a client on a resource.
type Access struct {
	Client    Client
	User      string
	Operation kmsg.ACLOperation
	Type      kmsg.ACLResourceType
	Name      string
}

// Denial is an access that ACLs denied, once or repeatedly.
type Denial struct {
	Access
	// API names the last denied request.
	API               string
	Count             int
	FirstAgeMs, AgeMs int64
	// ByDenyACL is false if an allow ACL is merely missing.
	ByDenyACL bool
}

// Throttle is the throttling of a client on one node by a quota that slows consumers.
type Throttle struct {
	ClientID, User string
	// Key is the quota, such as consumer_byte_rate, and Entity what it is set for.
	Key, Entity string
	Limit       float64
	// Share is the part of the last minute that the client spent throttled, from 0 to 1.
	Share float64
}

// Topics returns the topics that a group reads, sorted: the members' subscriptions, or without
// members, those with offsets or former owners.
func Topics(g *groupfsm.Inspection) []string {
	return slices.Sorted(maps.Keys(usedTopics(g, len(g.Members) == 0)))
}

// usedTopics returns the members' subscriptions, and optionally the topics with offsets or former owners.
func usedTopics(g *groupfsm.Inspection, former bool) map[string]bool {
	names := make(map[string]bool)
	for i := range g.Members {
		for _, t := range g.Members[i].Topics {
			names[t] = true
		}
	}
	if former {
		for _, o := range g.Offsets {
			names[o.Topic] = true
		}
		for i := range g.History {
			for _, tp := range g.History[i].Owned {
				names[tp.Topic] = true
			}
		}
	}
	return names
}

// Clients returns the clients of a group's present and former members.
func Clients(g *groupfsm.Inspection) (out []Client) {
	seen := make(map[Client]bool)
	add := func(id, host string) {
		if c := ClientOf(id, host); host != "" && !seen[c] {
			seen[c], out = true, append(out, c)
		}
	}
	for i := range g.Members {
		add(g.Members[i].ClientID, g.Members[i].ClientHost)
	}
	for i := range g.History {
		add(g.History[i].ClientID, g.History[i].ClientHost)
	}
	return out
}
