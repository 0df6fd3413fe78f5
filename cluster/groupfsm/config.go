package groupfsm

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"time"
)

// Config holds the broker settings that the protocol depends on. The zero
// value of a field means Kafka's default, which EnsureDefaults fills in.
type Config struct {
	// InitialRebalanceDelay is group.initial.rebalance.delay.ms: how long the
	// first rebalance of an empty group waits for more members. Default 3 s;
	// negative means none.
	InitialRebalanceDelay time.Duration
	// MinSessionTimeout is group.min.session.timeout.ms. Default 6 s.
	MinSessionTimeout time.Duration
	// MaxSessionTimeout is group.max.session.timeout.ms. Default 30 min.
	MaxSessionTimeout time.Duration
	// NewMemberJoinTimeout ends the JoinGroup of a member that never got its
	// id, because such a member cannot heartbeat. Default 5 min, as in Kafka.
	NewMemberJoinTimeout time.Duration
	// PersistRetry is the pause before an empty group's record is written again after the log
	// rejected it. Default 1 s.
	PersistRetry time.Duration
	// MaxGroupSize is group.max.size, the maximum number of members. Default unlimited.
	MaxGroupSize int
	// MaxMetadataBytes is offset.metadata.max.bytes, which Kafka compares with the length of a
	// Java string. Default 4096.
	MaxMetadataBytes int
	// OffsetsRetention is offsets.retention.minutes. Default 7 days.
	OffsetsRetention time.Duration
	// Consumer holds the node's settings for groups of the consumer protocol.
	Consumer Settings
	// Lookup, if set, overrides fields of s, a copy of Consumer, with the current configuration of
	// the cluster and of one group. It is called for each request, so it must not allocate or block.
	Lookup func(group string, s *Settings)
}

// EnsureDefaults replaces zero fields by Kafka's defaults.
func (c *Config) EnsureDefaults() {
	c.InitialRebalanceDelay = cmp.Or(c.InitialRebalanceDelay, 3*time.Second)
	c.InitialRebalanceDelay = max(c.InitialRebalanceDelay, 0)
	c.MinSessionTimeout = cmp.Or(c.MinSessionTimeout, 6*time.Second)
	c.MaxSessionTimeout = cmp.Or(c.MaxSessionTimeout, 30*time.Minute)
	c.NewMemberJoinTimeout = cmp.Or(c.NewMemberJoinTimeout, 5*time.Minute)
	c.PersistRetry = cmp.Or(c.PersistRetry, time.Second)
	c.MaxGroupSize = cmp.Or(c.MaxGroupSize, math.MaxInt)
	c.MaxMetadataBytes = cmp.Or(c.MaxMetadataBytes, 4096)
	c.OffsetsRetention = cmp.Or(c.OffsetsRetention, 7*24*time.Hour)
	c.Consumer.EnsureDefaults()
}

var errNegative = errors.New("must not be negative")

// Validate returns an error that names the first setting out of range.
func (c *Config) Validate() error {
	switch {
	case c.MinSessionTimeout < 0:
		return fmt.Errorf("group.min.session.timeout.ms: %w", errNegative)
	case c.MaxSessionTimeout < c.MinSessionTimeout:
		return fmt.Errorf("group.max.session.timeout.ms: %v is below the minimum %v", c.MaxSessionTimeout, c.MinSessionTimeout)
	case c.MaxGroupSize < 0:
		return fmt.Errorf("group.max.size: %w", errNegative)
	case c.MaxMetadataBytes < 0:
		return fmt.Errorf("offset.metadata.max.bytes: %w", errNegative)
	case c.OffsetsRetention < 0:
		return fmt.Errorf("offsets.retention.minutes: %w", errNegative)
	}
	return c.Consumer.validate()
}
