package broker

import (
	"sync/atomic"

	"github.com/rs/zerolog"
)

// logLevel is the lowest level that the node logs. It can change while the node runs, unlike the
// level of a zerolog.Logger, which each component has copied.
type logLevel struct{ level atomic.Int32 }

// control returns a logger that follows l, which starts at the level of logger.
func (l *logLevel) control(logger *zerolog.Logger) zerolog.Logger {
	l.Set(logger.GetLevel())
	if logger.GetLevel() == zerolog.Disabled {
		return *logger
	}
	return logger.Level(zerolog.TraceLevel).Sample(l).Hook(l)
}

// Get implements handlers.LogLevel.
func (l *logLevel) Get() zerolog.Level { return zerolog.Level(l.level.Load()) } //nolint:gosec // Set stored it

// Set implements handlers.LogLevel.
func (l *logLevel) Set(level zerolog.Level) { l.level.Store(int32(level)) }

// Sample implements zerolog.Sampler. It drops a line before it is built.
func (l *logLevel) Sample(level zerolog.Level) bool { return level >= l.Get() }

// Run implements zerolog.Hook, for the loggers that have replaced the sampler.
func (l *logLevel) Run(e *zerolog.Event, level zerolog.Level, _ string) {
	if !l.Sample(level) {
		e.Discard()
	}
}
