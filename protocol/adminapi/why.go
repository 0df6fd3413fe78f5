package adminapi

import (
	"net/url"
	"strings"
	"time"
)

// Kinds of a [Cause].
const (
	CauseMissingACL      = "missing-acl"
	CauseRetention       = "retention"
	CauseOpenTransaction = "open-transaction"
	CauseQuota           = "quota"
	CausePoisonRecord    = "poison-record"
	CauseRebalanceStorm  = "rebalance-storm"
	CauseNoOwner         = "no-owner"
	CauseHotKey          = "hot-key"
)

// Certainties of a [Cause].
const (
	Proven    = "proven"
	Sampled   = "sampled"
	Suspected = "suspected"
)

// GroupSummary describes a consumer group as its coordinator sees it.
type GroupSummary struct {
	// Group is the group id.
	Group string `json:"group"`
	// Type is classic or consumer, and empty if the group does not exist.
	Type string `json:"type"`
	// State is Kafka's name of the group's state, such as Stable or Empty.
	State string `json:"state"`
	// Members is the number of members.
	Members int `json:"members"`
	// Coordinator is the broker id of the group's coordinator.
	Coordinator int32 `json:"coordinator"`
	// WatchedSince is when that node became the coordinator. Earlier changes are unknown.
	WatchedSince time.Time `json:"watched_since"`
}

// GroupDiagnosis explains why a consumer group makes no progress.
type GroupDiagnosis struct {
	GroupSummary
	// Lag is the number of offsets between the committed offsets and the ends of their partitions, in
	// the topics that the caller may describe.
	Lag int64 `json:"lag"`
	// Causes has the most likely cause first. It is empty for a healthy group.
	Causes []Cause `json:"causes"`
	// Partitions lists up to 100 partitions with unread records, stalled ones first.
	Partitions []GroupPartition `json:"partitions"`
	// Notes are observations that do not amount to a cause, and facts that could not be gathered.
	Notes []string `json:"notes"`
}

// Cause is a reason why a group makes no progress or has lost records.
type Cause struct {
	// Kind is missing-acl, retention, open-transaction, quota, poison-record, rebalance-storm,
	// no-owner or hot-key.
	Kind string `json:"kind"`
	// Certainty is proven, sampled or suspected.
	Certainty string `json:"certainty"`
	// Summary is the cause in one sentence.
	Summary string `json:"summary"`
	// Evidence lists the observations that show the cause.
	Evidence []string `json:"evidence"`
	// NextStep is what to do, often with a command.
	NextStep string `json:"next_step"`
	// Topics lists up to 100 affected partitions.
	Topics []TopicPartitions `json:"topics"`
}

// GroupPartition is the progress of a group in one partition.
type GroupPartition struct {
	// Topic is the topic's name.
	Topic string `json:"topic"`
	// Partition is the partition's number.
	Partition int32 `json:"partition"`
	// Committed is null if the group has not committed an offset.
	Committed *int64 `json:"committed"`
	// End is the high watermark.
	End int64 `json:"end"`
	// Lag counts from the log start if there is no committed offset.
	Lag int64 `json:"lag"`
	// StalledSeconds is how long records have waited without the committed offset advancing.
	StalledSeconds float64 `json:"stalled_seconds"`
	// Owner is the id of the member that owns the partition, or empty.
	Owner string `json:"owner"`
}

// GroupHistory lists the recent changes that made a consumer group rebalance.
type GroupHistory struct {
	GroupSummary
	// Changes holds the last 100 changes, oldest first.
	Changes []GroupChange `json:"changes"`
}

// GroupChange is one change to a consumer group.
type GroupChange struct {
	// Time is when the coordinator decided the change.
	Time time.Time `json:"time"`
	// Reason is join, rejoin, leave, session timeout, rebalance timeout, subscription, topics changed,
	// removed by admin or migration.
	Reason string `json:"reason"`
	// Detail is the reason that the client gave, or the direction of a migration.
	Detail string `json:"detail"`
	// Member is empty if no member caused the change.
	Member string `json:"member"`
	// InstanceID is the group.instance.id of a static member.
	InstanceID string `json:"instance_id"`
	// ClientID is the member's client.id.
	ClientID string `json:"client_id"`
	// Host is the member's IP address.
	Host string `json:"host"`
	// Epoch is the generation or group epoch before the change.
	Epoch int32 `json:"epoch"`
	// Owned lists up to 256 partitions that the member owned before the change.
	Owned []TopicPartitions `json:"owned"`
	// RebalanceSeconds is the time until the group was stable or empty again; null if it is not yet.
	RebalanceSeconds *float64 `json:"rebalance_seconds"`
}

// GroupPath returns the path of a group's route, which is why or history. Dots are escaped, because
// servers resolve the segments . and .. before they match a route.
func GroupPath(group, route string) string {
	return "/api/v1/groups/" + strings.ReplaceAll(url.PathEscape(group), ".", "%2E") + "/" + route
}
