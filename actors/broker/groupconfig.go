package broker

import (
	"cmp"
	"fmt"
	"math"
	"time"

	"chronik/cluster/groupfsm"
	"chronik/cluster/metafsm"
	"chronik/cluster/topicconfig"
)

// longestSession is the longest session timeout that JoinGroup can carry.
const longestSession = math.MaxInt32 * time.Millisecond

// groupConfig returns the settings of consumer groups, without their defaults.
func groupConfig(cfg *Config) groupfsm.Config {
	return groupfsm.Config{
		InitialRebalanceDelay: cfg.GroupRebalanceDelay, OffsetsRetention: cfg.OffsetsRetention,
		MinSessionTimeout: cfg.GroupMinSessionTimeout, MaxSessionTimeout: cfg.GroupMaxSessionTimeout,
		Consumer: groupfsm.Settings{
			SessionTimeout: cfg.Consumer.SessionTimeout, HeartbeatInterval: cfg.Consumer.HeartbeatInterval,
			AssignmentInterval: cfg.Consumer.AssignmentInterval, RegexRefresh: cfg.Consumer.RegexRefresh,
		},
	}
}

// dynamicGroupConfig returns the settings of consumer groups, which follow the cluster's metadata.
func (b *Broker) dynamicGroupConfig() groupfsm.Config {
	c := groupConfig(&b.cfg)
	c.Lookup = func(group string, s *groupfsm.Settings) {
		overrideSettings(s, &b.cfg.Consumer, b.node.Image.Load(), group)
	}
	return c
}

// overrideSettings applies the cluster's defaults and a group's configuration. It does not allocate.
func overrideSettings(s *groupfsm.Settings, node *topicconfig.Consumer, image *metafsm.Image, group string) {
	d := image.Defaults()
	t := node.Timers(&d.Group, &image.GroupConfig(group).Values)
	s.SessionTimeout, s.HeartbeatInterval, s.AssignmentInterval = t.SessionTimeout, t.HeartbeatInterval, t.AssignmentInterval
	s.Assignors = d.Assignors.Or(s.Assignors)
	if d.MaxGroupSize.IsSet {
		s.MaxSize = int(d.MaxGroupSize.Value)
	}
	if d.Migration.IsSet {
		s.Migration, _ = groupfsm.ParseMigrationPolicy(d.Migration.Value)
	}
}

// validateGroups returns an error for the first setting of consumer groups that is out of range.
func (c *Config) validateGroups() error {
	g := groupConfig(c)
	g.EnsureDefaults()
	switch {
	case g.OffsetsRetention < time.Minute:
		return fmt.Errorf("offsets-retention %v must be at least 1m", g.OffsetsRetention)
	case g.MinSessionTimeout < time.Millisecond:
		return fmt.Errorf("group-min-session-timeout %v must be at least 1ms", g.MinSessionTimeout)
	case g.MaxSessionTimeout < g.MinSessionTimeout:
		return fmt.Errorf("group-max-session-timeout %v must be at least group-min-session-timeout, which is %v", g.MaxSessionTimeout, g.MinSessionTimeout)
	case g.MaxSessionTimeout > longestSession:
		return fmt.Errorf("group-max-session-timeout %v must be at most %v, the longest that clients can request", g.MaxSessionTimeout, longestSession)
	default:
		return validateConsumer(&c.Consumer)
	}
}

// validateConsumer is validateGroups for the consumer protocol.
func validateConsumer(c *topicconfig.Consumer) error {
	between := func(name string, v, low, high time.Duration) error {
		if low < time.Millisecond || high > longestSession {
			return fmt.Errorf("group-consumer-min-%s and group-consumer-max-%[1]s must be between 1ms and %v", name, longestSession)
		}
		if v < low || v > high {
			return fmt.Errorf("group-consumer-%s %v must be between group-consumer-min-%[1]s and group-consumer-max-%[1]s, which are %[3]v and %v", name, v, low, high)
		}
		return nil
	}
	switch {
	case c.HeartbeatInterval >= c.SessionTimeout:
		return fmt.Errorf("group-consumer-heartbeat-interval %v must be less than group-consumer-session-timeout, which is %v", c.HeartbeatInterval, c.SessionTimeout)
	case c.AssignmentInterval > topicconfig.MaxAssignmentInterval:
		return fmt.Errorf("group-consumer-assignment-interval %v must be at most %v", c.AssignmentInterval, topicconfig.MaxAssignmentInterval)
	case c.RegexRefresh < time.Millisecond:
		return fmt.Errorf("group-consumer-regex-refresh-interval %v must be at least 1ms", c.RegexRefresh)
	}
	return cmp.Or(
		between("session-timeout", c.SessionTimeout, c.MinSessionTimeout, c.MaxSessionTimeout),
		between("heartbeat-interval", c.HeartbeatInterval, c.MinHeartbeatInterval, c.MaxHeartbeatInterval))
}
