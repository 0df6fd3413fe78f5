package start

import (
	"fmt"
	"io"
	"time"
	"unicode/utf8"

	"github.com/rs/zerolog"

	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/text"
)

// showMessage escapes terminal control characters in a log message. Fields are quoted anyway.
func showMessage(line map[string]any) error {
	if message, ok := line[zerolog.MessageFieldName].(string); ok {
		line[zerolog.MessageFieldName] = text.Show(message)
	}
	return nil
}

func newLogger(level, format string, stream io.Writer) (zerolog.Logger, error) {
	l, err := zerolog.ParseLevel(level)
	if err != nil || l < zerolog.DebugLevel || l > zerolog.ErrorLevel {
		return zerolog.Nop(), cli.Usagef("--log-level %q is not one of debug, info, warn, error", level)
	}
	switch format {
	case "json", "console", "auto":
	default:
		return zerolog.Nop(), cli.Usagef("--log-format %q is not one of auto, console, json", format)
	}
	out := stream
	if format == "console" || format == "auto" && cli.OnTerminal(stream) {
		out = zerolog.ConsoleWriter{Out: stream, TimeFormat: time.TimeOnly, NoColor: !cli.OnTerminal(stream), FormatPrepare: showMessage}
	}
	logger := zerolog.New(shortTexts{out}).Level(l).With().Timestamp().Logger()
	if r, ok := stream.(*relay); ok {
		r.onLoss(func(lost int) {
			logger.Warn().Int("lines", lost).Msg("log lines were dropped because the log's reader was blocked")
		})
	}
	return logger, nil
}

// logTextMax is the maximum size of a string in a log line. Many logged strings come from clients
// and can be megabytes long.
const logTextMax = 16 << 10

// shortTexts truncates long strings in JSON log lines.
type shortTexts struct{ out io.Writer }

// Write implements io.Writer.
func (s shortTexts) Write(line []byte) (int, error) {
	if len(line) <= logTextMax {
		return s.out.Write(line)
	}
	if _, err := s.out.Write(cutTexts(line)); err != nil {
		return 0, err
	}
	return len(line), nil
}

// cutTexts shortens the strings of a JSON value.
func cutTexts(line []byte) []byte {
	var out []byte
	for i := 0; i < len(line); i++ {
		out = append(out, line[i])
		if line[i] != '"' {
			continue
		}
		begin := i + 1
		end, cut := textEnd(line, begin)
		out = append(out, line[begin:cut]...)
		if cut < end {
			out = fmt.Appendf(out, "... and %d bytes more", end-cut)
		}
		if i = end; i < len(line) {
			out = append(out, '"')
		}
	}
	return out
}

// textEnd returns the end of the JSON string that starts at begin, and the character boundary at
// which to truncate it.
func textEnd(line []byte, begin int) (end, cut int) {
	cut = begin
	for end = begin; end < len(line) && line[end] != '"'; {
		switch {
		case line[end] != '\\':
			_, size := utf8.DecodeRune(line[end:])
			end += size
		case end+1 < len(line) && line[end+1] == 'u':
			end += len(`\u0000`)
		default:
			end += len(`\n`)
		}
		end = min(end, len(line))
		if end-begin <= logTextMax {
			cut = end
		}
	}
	return end, cut
}
