package handlers

import (
	"slices"
	"strings"

	"github.com/rs/zerolog"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/topicconfig"
)

// LogLevel is the lowest level that a node logs. It is safe for concurrent use.
type LogLevel interface {
	Get() zerolog.Level
	Set(zerolog.Level)
}

// rootLogger is the only logger of a broker logger resource (KIP-412).
const rootLogger = "root"

// logLevels has Kafka's names for the levels from zerolog.TraceLevel upwards.
var logLevels = []string{"TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL"}

// describeLogger lists the node's log level.
func (h *Handler) describeLogger(names []string) []configEntry {
	if h.opts.LogLevel == nil || !isRequested(names, rootLogger) {
		return nil
	}
	level := logLevels[min(max(int(h.opts.LogLevel.Get()-zerolog.TraceLevel), 0), len(logLevels)-1)]
	c := newConfigEntry(rootLogger, topicconfig.String, "The lowest level that the node logs, until it restarts.",
		[]configSynonym{synonym(rootLogger, level, kmsg.ConfigSourceDynamicBrokerLoggerConfig)})
	c.ConfigSynonyms = nil
	return []configEntry{c}
}

// alterLogger changes the log level of this node until it restarts. It needs no quorum.
func (h *Handler) alterLogger(validateOnly bool, a *alteration) itemResult {
	if a.replace {
		return rejection(kerr.InvalidRequest, "Log levels can be changed only with IncrementalAlterConfigs.")
	}
	if res := h.checkOwnID(a.name); res.err != nil {
		return res
	}
	at := -1
	for _, op := range a.ops {
		switch {
		case op.Kind != topicconfig.OpSet && op.Kind != topicconfig.OpDelete:
			return rejection(kerr.InvalidRequest, "A log level can only be set.")
		case op.Key != rootLogger || h.opts.LogLevel == nil:
			return rejection(kerr.InvalidConfig, "Logger %s does not exist. A node has only the logger %s.", op.Key, rootLogger)
		case op.Kind == topicconfig.OpDelete:
			return rejection(kerr.InvalidRequest, "The level of the %s logger cannot be removed. Set it to INFO instead.", rootLogger)
		}
		if at = slices.Index(logLevels, *op.Value); at < 0 {
			return rejection(kerr.InvalidConfig, "Log level %q is not one of %s.", *op.Value, strings.Join(logLevels, ", "))
		}
	}
	if at >= 0 && !validateOnly {
		h.opts.Logger.Warn().Str("log_level", logLevels[at]).Msg("changing the log level")
		h.opts.LogLevel.Set(zerolog.TraceLevel + zerolog.Level(at)) //nolint:gosec // a small index
	}
	return itemResult{}
}
