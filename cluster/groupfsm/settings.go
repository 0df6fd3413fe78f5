package groupfsm

import (
	"cmp"
	"errors"
	"math"
	"strings"
	"time"
)

// MigrationPolicy is group.consumer.migration.policy: the directions in which a group that has
// members may change its protocol.
type MigrationPolicy uint8

// The policies. The zero value is Kafka's default.
const (
	MigrateBidirectional MigrationPolicy = iota
	MigrateUpgrade
	MigrateDowngrade
	MigrateDisabled
)

var migrationPolicies = [...]string{"bidirectional", "upgrade", "downgrade", "disabled"}

// String returns Kafka's name for the policy.
func (p MigrationPolicy) String() string { return migrationPolicies[p] }

// ParseMigrationPolicy returns the policy with a name, ignoring case.
func ParseMigrationPolicy(name string) (MigrationPolicy, bool) {
	for p, known := range migrationPolicies {
		if strings.EqualFold(name, known) {
			return MigrationPolicy(p), true
		}
	}
	return 0, false
}

// Settings configure a group of the consumer protocol (KIP-848). A zero field means Kafka's default.
type Settings struct {
	// SessionTimeout is group.consumer.session.timeout.ms. Default 45 s.
	SessionTimeout time.Duration
	// HeartbeatInterval is group.consumer.heartbeat.interval.ms. Default 5 s.
	HeartbeatInterval time.Duration
	// AssignmentInterval is group.consumer.assignment.interval.ms, the shortest time between two
	// target assignments. Default 1 s; negative means none. [Config.Lookup] may also set 0 for none.
	AssignmentInterval time.Duration
	// MaxSize is group.consumer.max.size, the maximum number of members. Default unlimited.
	MaxSize int
	// Assignors is group.consumer.assignors. The first is the default. Default uniform and range.
	// The slice is never modified.
	Assignors []string
	// Migration is group.consumer.migration.policy.
	Migration MigrationPolicy
	// RegexRefresh is group.consumer.regex.refresh.interval.ms: how often regular expressions are
	// resolved again although no topic has changed, because ACLs may have. Default 10 min.
	RegexRefresh time.Duration
}

// EnsureDefaults replaces zero fields by Kafka's defaults.
func (s *Settings) EnsureDefaults() {
	s.SessionTimeout = cmp.Or(s.SessionTimeout, 45*time.Second)
	s.HeartbeatInterval = cmp.Or(s.HeartbeatInterval, 5*time.Second)
	s.AssignmentInterval = cmp.Or(s.AssignmentInterval, time.Second)
	s.MaxSize = cmp.Or(s.MaxSize, math.MaxInt32)
	s.RegexRefresh = cmp.Or(s.RegexRefresh, 10*time.Minute)
	if len(s.Assignors) == 0 {
		s.Assignors = []string{"uniform", "range"}
	}
}

func (s *Settings) validate() error {
	switch {
	case s.HeartbeatInterval < 0 || s.HeartbeatInterval >= s.SessionTimeout:
		return errors.New("group.consumer.heartbeat.interval.ms: must be positive and below group.consumer.session.timeout.ms")
	case s.MaxSize < 0:
		return errors.New("group.consumer.max.size: must not be negative")
	}
	return nil
}

// settings returns a group's current settings. They are valid until the next call.
func (c *Coordinator) settings(group string) *Settings {
	if c.current = c.cfg.Consumer; c.cfg.Lookup != nil {
		c.cfg.Lookup(group, &c.current)
	}
	return &c.current
}
