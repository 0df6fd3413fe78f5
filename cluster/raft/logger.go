package raft

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/lni/dragonboat/v4/logger"
	"github.com/rs/zerolog"
)

// Dragonboat logs through one process-wide factory that can be set only once,
// so the sink behind it is replaceable: the newest host's logger wins.
var (
	logSink        atomic.Pointer[zerolog.Logger]
	installLogOnce sync.Once
)

func installLogger(l zerolog.Logger) {
	logSink.Store(&l)
	installLogOnce.Do(func() {
		logger.SetLoggerFactory(func(pkg string) logger.ILogger { return &bridge{pkg: pkg} })
	})
}

// bridge writes Dragonboat's lines to zerolog. Its info level reports every
// internal step, so it is our debug level.
type bridge struct{ pkg string }

func (b *bridge) SetLevel(logger.LogLevel) {}

func (b *bridge) event(level zerolog.Level, format string, args []any) {
	l := logSink.Load()
	if l == nil {
		return
	}
	if e := l.WithLevel(level); e.Enabled() {
		e.Str("component", "dragonboat").Str("package", b.pkg).Msg(fmt.Sprintf(format, args...))
	}
}

func (b *bridge) Debugf(format string, args ...any) { b.event(zerolog.TraceLevel, format, args) }

func (b *bridge) Infof(format string, args ...any) { b.event(zerolog.DebugLevel, format, args) }

func (b *bridge) Warningf(format string, args ...any) { b.event(zerolog.DebugLevel, format, args) }

func (b *bridge) Errorf(format string, args ...any) { b.event(zerolog.ErrorLevel, format, args) }

// Panicf must not return: Dragonboat relies on it to stop.
func (b *bridge) Panicf(format string, args ...any) {
	if b.pkg != "transport" { // see takeChunk
		haltFor(args)
	}
	b.event(zerolog.ErrorLevel, format, args)
	panic("dragonboat: " + b.pkg + ": " + fmt.Sprintf(format, args...))
}
