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

// showMessage keeps a log line's message from being obeyed; its fields are quoted anyway.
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
			logger.Warn().Int("lines", lost).Msg("log lines were dropped, because nobody read the log")
		})
	}
	return logger, nil
}

// logTextMax is the longest text in a log line, in bytes. Much of what is logged comes from
// clients, whose names may have megabytes.
const logTextMax = 16 << 10

// shortTexts passes on log lines, which are JSON, with long texts cut.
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

// textEnd returns where a JSON string ends that begins at a position, and where to cut it:
// between two characters.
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
