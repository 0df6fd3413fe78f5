package gossip

import (
	"strings"
	"time"

	"github.com/rs/zerolog"
)

// logWriter takes memberlist's lines, like "[WARN] memberlist: Refuting a
// suspect message (from: n2)". Errors and warnings are warnings of ours, each
// kind at most once in a while; the rest is for debugging.
type logWriter struct {
	log    zerolog.Logger
	recent *limiter
}

// kindBytes is the length of the prefix that identifies a log line's kind, before any values.
const kindBytes = 28

func newLogWriter(log zerolog.Logger) *logWriter {
	return &logWriter{log: log, recent: newLimiter(10 * time.Second)}
}

// Write takes one line; any goroutine may call it.
func (w *logWriter) Write(line []byte) (int, error) {
	text := strings.TrimSpace(string(line))
	level, rest, ok := strings.Cut(strings.TrimPrefix(text, "["), "] ")
	if !ok {
		level, rest = "", text
	}
	rest = strings.TrimPrefix(rest, "memberlist: ")
	switch level {
	case "ERR", "ERROR", "WARN":
		if w.recent.allow(rest[:min(len(rest), kindBytes)]) {
			w.log.Warn().Str("detail", rest).Msg("gossip library warning")
		}
	default:
		w.log.Debug().Str("detail", rest).Msg("gossip")
	}
	return len(line), nil
}
