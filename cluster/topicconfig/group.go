package topicconfig

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"time"

	"chronik/protocol/text"
)

// Group holds the values of the group keys, for one group or as the cluster's defaults.
type Group struct {
	SessionTimeout, HeartbeatInterval, AssignmentInterval Optional[time.Duration]
}

// GroupKey is a configuration of a group. Its default is the broker key [GroupKey.Synonym].
type GroupKey struct {
	Name    string
	Default string
	Doc     string
	set     func(*Group, string) error
}

// Synonym returns the name of the broker key that gives the default.
func (k *GroupKey) Synonym() string { return "group." + k.Name }

// Names of the group keys.
const (
	assignmentInterval = "consumer.assignment.interval.ms"
	heartbeatInterval  = "consumer.heartbeat.interval.ms"
	sessionTimeout     = "consumer.session.timeout.ms"
)

// groupKeys is sorted by name. All keys have the type INT.
var groupKeys = []GroupKey{
	{
		Name: assignmentInterval, Default: "1000",
		Doc: "The shortest time between two assignments of a group of the consumer protocol; 0 assigns immediately.",
		set: into(func(g *Group) *Optional[time.Duration] { return &g.AssignmentInterval }, millis(0)),
	},
	{
		Name: heartbeatInterval, Default: "5000",
		Doc: "The interval at which the members of a group of the consumer protocol send heartbeats.",
		set: into(func(g *Group) *Optional[time.Duration] { return &g.HeartbeatInterval }, millis(1)),
	},
	{
		Name: sessionTimeout, Default: "45000",
		Doc: "The time without a heartbeat after which a member is removed from a group of the consumer protocol.",
		set: into(func(g *Group) *Optional[time.Duration] { return &g.SessionTimeout }, millis(1)),
	},
}

// GroupKeys returns the table of group keys, sorted by name. The caller must not modify it.
func GroupKeys() []GroupKey { return groupKeys }

// groupDefaultKey returns the row of the broker key that is the default of a group key.
func groupDefaultKey(k *GroupKey) BrokerKey {
	return BrokerKey{
		Name: k.Synonym(), Type: Int, Default: k.Default, Scope: ClusterWide, Doc: "Default of " + k.Name + ". " + k.Doc,
		set: func(d *Dynamic, value string) error { return k.set(&d.Group, value) },
	}
}

func (g *Group) apply(name, value string) error {
	at := slices.IndexFunc(groupKeys, func(k GroupKey) bool { return k.Name == name })
	if at < 0 {
		reason := "unknown group configuration"
		if near := text.Nearest(name, []string{assignmentInterval, heartbeatInterval, sessionTimeout}); near != "" {
			reason += ", did you mean " + near + "?"
		}
		return &Error{Key: name, Reason: reason}
	}
	if err := groupKeys[at].set(g, value); err != nil {
		return &Error{Key: name, Reason: err.Error()}
	}
	return nil
}

// ParseGroup returns the values that this version understands, and an *Error for the first other one.
func ParseGroup(values iter.Seq2[string, string]) (g Group, err error) {
	for name, value := range values {
		err = cmp.Or(err, g.apply(name, value))
	}
	return g, err
}

// MaxAssignmentInterval is group.consumer.max.assignment.interval.ms.
const MaxAssignmentInterval = 15 * time.Second

// Consumer holds a node's own settings for groups of the consumer protocol (KIP-848). Cluster
// defaults and group configurations override the first three, within the bounds.
type Consumer struct {
	// SessionTimeout is group.consumer.session.timeout.ms. Default 45 s.
	SessionTimeout time.Duration
	// HeartbeatInterval is group.consumer.heartbeat.interval.ms. Default 5 s.
	HeartbeatInterval time.Duration
	// AssignmentInterval is group.consumer.assignment.interval.ms. Default 1 s; negative means none.
	AssignmentInterval time.Duration
	// MinSessionTimeout and MaxSessionTimeout bound the session timeout. Defaults: 6 s, 60 s.
	MinSessionTimeout, MaxSessionTimeout time.Duration
	// MinHeartbeatInterval and MaxHeartbeatInterval bound the heartbeat interval. Defaults: 500 ms, 15 s.
	MinHeartbeatInterval, MaxHeartbeatInterval time.Duration
	// RegexRefresh is group.consumer.regex.refresh.interval.ms. Default 10 minutes.
	RegexRefresh time.Duration
}

// EnsureDefaults replaces zero fields by their defaults.
func (c *Consumer) EnsureDefaults() {
	c.SessionTimeout = cmp.Or(c.SessionTimeout, 45*time.Second)
	c.HeartbeatInterval = cmp.Or(c.HeartbeatInterval, 5*time.Second)
	c.AssignmentInterval = cmp.Or(c.AssignmentInterval, time.Second)
	c.MinSessionTimeout = cmp.Or(c.MinSessionTimeout, 6*time.Second)
	c.MaxSessionTimeout = cmp.Or(c.MaxSessionTimeout, time.Minute)
	c.MinHeartbeatInterval = cmp.Or(c.MinHeartbeatInterval, 500*time.Millisecond)
	c.MaxHeartbeatInterval = cmp.Or(c.MaxHeartbeatInterval, 15*time.Second)
	c.RegexRefresh = cmp.Or(c.RegexRefresh, 10*time.Minute)
}

// Timers are the settings that apply to one group.
type Timers struct{ SessionTimeout, HeartbeatInterval, AssignmentInterval time.Duration }

// requested returns the first value that is set: the group's, the cluster's or the node's.
func (c *Consumer) requested(cluster, group *Group) Timers {
	return Timers{
		group.SessionTimeout.Or(cluster.SessionTimeout.Or(c.SessionTimeout)),
		group.HeartbeatInterval.Or(cluster.HeartbeatInterval.Or(c.HeartbeatInterval)),
		group.AssignmentInterval.Or(cluster.AssignmentInterval.Or(max(c.AssignmentInterval, 0))),
	}
}

// Timers returns the settings of a group. Stored values can conflict with this node's bounds, and
// after a deletion or a change of the defaults with each other. They are therefore clamped, and a
// heartbeat interval that would let sessions expire becomes a third of the session timeout.
func (c *Consumer) Timers(cluster, group *Group) Timers {
	t := c.requested(cluster, group)
	t.SessionTimeout = min(max(t.SessionTimeout, c.MinSessionTimeout), c.MaxSessionTimeout)
	t.HeartbeatInterval = min(max(t.HeartbeatInterval, c.MinHeartbeatInterval), c.MaxHeartbeatInterval)
	t.AssignmentInterval = min(t.AssignmentInterval, MaxAssignmentInterval)
	if t.HeartbeatInterval >= t.SessionTimeout {
		t.HeartbeatInterval = t.SessionTimeout / 3
	}
	return t
}

// Check returns an *Error if [Consumer.Timers] would have to adjust a value. prefix precedes the key
// in the error.
func (c *Consumer) Check(cluster, group *Group, prefix string) error {
	t := c.requested(cluster, group)
	outside := func(key string, v, low, high time.Duration) error {
		if v >= low && v <= high {
			return nil
		}
		return &Error{Key: prefix + key, Reason: fmt.Sprintf("value %d must be between %d and %d, the bounds in group.consumer.min.%[4]s and group.consumer.max.%[4]s",
			v.Milliseconds(), low.Milliseconds(), high.Milliseconds(), key[len("consumer."):])}
	}
	err := cmp.Or(
		outside(sessionTimeout, t.SessionTimeout, c.MinSessionTimeout, c.MaxSessionTimeout),
		outside(heartbeatInterval, t.HeartbeatInterval, c.MinHeartbeatInterval, c.MaxHeartbeatInterval),
		outside(assignmentInterval, t.AssignmentInterval, 0, MaxAssignmentInterval))
	if err == nil && t.HeartbeatInterval >= t.SessionTimeout {
		err = &Error{Key: prefix + heartbeatInterval, Reason: fmt.Sprintf("value %d must be less than %s, which is %d",
			t.HeartbeatInterval.Milliseconds(), prefix+sessionTimeout, t.SessionTimeout.Milliseconds())}
	}
	return err
}
