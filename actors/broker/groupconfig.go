package broker

import (
	"fmt"
	"math"
	"time"

	"chronik/cluster/groupfsm"
)

// longestSession is the longest session timeout that JoinGroup can carry.
const longestSession = math.MaxInt32 * time.Millisecond

// groupConfig returns the settings of consumer groups, without their defaults.
func groupConfig(cfg *Config) groupfsm.Config {
	return groupfsm.Config{
		InitialRebalanceDelay: cfg.GroupRebalanceDelay, OffsetsRetention: cfg.OffsetsRetention,
		MinSessionTimeout: cfg.GroupMinSessionTimeout, MaxSessionTimeout: cfg.GroupMaxSessionTimeout,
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
		return nil
	}
}
