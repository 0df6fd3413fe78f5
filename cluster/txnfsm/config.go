package txnfsm

import (
	"cmp"
	"time"
)

// Config holds the broker settings that transactions depend on. The zero value of a field
// means its default, which EnsureDefaults fills in.
type Config struct {
	// MaxTimeout is transaction.max.timeout.ms: how long a producer may let its transactions
	// stay open. Default 15 min.
	MaxTimeout time.Duration
	// IDExpiration is transactional.id.expiration.ms: how long an unused ID is kept. Default 7
	// days.
	IDExpiration time.Duration
	// CleanupInterval is transaction.remove.expired.transaction.cleanup.interval.ms: how often
	// the caller looks for such ids. Default 1 h.
	CleanupInterval time.Duration
	// MarkerPatience is how long requests are held back while the previous transaction's markers
	// are written; see [Coordinator.Busy]. Default 100 ms, the longest backoff of clients. Negative
	// means no wait.
	MarkerPatience time.Duration
	// Retry is the pause before unacknowledged markers and rejected records are retried. Default 1
	// s.
	Retry time.Duration
}

// EnsureDefaults replaces zero fields by their defaults.
func (c *Config) EnsureDefaults() {
	c.MaxTimeout = cmp.Or(c.MaxTimeout, 15*time.Minute)
	c.IDExpiration = cmp.Or(c.IDExpiration, 7*24*time.Hour)
	c.CleanupInterval = cmp.Or(c.CleanupInterval, time.Hour)
	c.MarkerPatience = cmp.Or(c.MarkerPatience, 100*time.Millisecond)
	c.MarkerPatience = max(c.MarkerPatience, 0)
	c.Retry = cmp.Or(c.Retry, time.Second)
}
