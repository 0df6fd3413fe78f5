package broker

import (
	"sync/atomic"

	"github.com/rs/zerolog"
)

// logLevel is the lowest level that the node logs. It can change while the node runs, unlike the
// level of a zerolog.Logger, which each component has copied.
type logLevel struct {
	level atomic.Int32
	// inner is the caller's logger at the lowest level. zerolog does not expose a logger's sampler, so
	// only a line that is begun here consults it.
	inner zerolog.Logger
}

// control returns a logger that follows l, which starts at the level of logger.
func (l *logLevel) control(logger *zerolog.Logger) zerolog.Logger {
	l.Set(logger.GetLevel())
	if logger.GetLevel() == zerolog.Disabled {
		return *logger
	}
	l.inner = logger.Level(zerolog.TraceLevel)
	return l.inner.Sample(l).Hook(l)
}

// Get implements handlers.LogLevel.
func (l *logLevel) Get() zerolog.Level { return zerolog.Level(l.level.Load()) } //nolint:gosec // Set stored it

// Set implements handlers.LogLevel.
func (l *logLevel) Set(level zerolog.Level) { l.level.Store(int32(level)) }

// Sample implements zerolog.Sampler. It drops a line before it is built, and offers the caller's
// sampler only the lines that pass the level.
func (l *logLevel) Sample(level zerolog.Level) bool {
	return level >= l.Get() && l.inner.WithLevel(level).Enabled() //nolint:zerologlint // the line is never sent
}

// Run implements zerolog.Hook, for the loggers that have replaced the sampler.
func (l *logLevel) Run(e *zerolog.Event, level zerolog.Level, _ string) {
	if level < l.Get() {
		e.Discard()
	}
}
