package cli

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/actors/broker"
	"chronik/cluster/replica"
	"chronik/protocol/text"
	"chronik/wal"
)

// Exit codes. A node's storage failure exits with broker.ExitStorage.
const (
	ExitFailure = 1
	ExitUsage   = 2
)

// UsageError is a mistake in the command line, the environment or a configuration file.
type UsageError struct{ Err error }

func (e *UsageError) Error() string { return e.Err.Error() }
func (e *UsageError) Unwrap() error { return e.Err }

// Usagef formats a UsageError.
func Usagef(format string, a ...any) error { return &UsageError{Err: fmt.Errorf(format, a...)} }

// ExitError is an error with a specific exit code.
type ExitError struct {
	Code int
	Err  error
}

func (e *ExitError) Error() string { return e.Err.Error() }
func (e *ExitError) Unwrap() error { return e.Err }

// ExitCode returns the process's exit code for a command's result.
func ExitCode(err error) int {
	var usage *UsageError
	var exit *ExitError
	switch {
	case err == nil:
		return 0
	case errors.As(err, &exit):
		return exit.Code
	case errors.As(err, &usage):
		return ExitUsage
	}
	return ExitFailure
}

// invitationToken matches the token of --secure-token. Usage errors quote a misplaced argument,
// and a service manager logs them.
var invitationToken = regexp.MustCompile(`chronik-invite-[\w-]+`)

// ErrorLine returns err as one line for a terminal, without invitation tokens.
func ErrorLine(err error) string {
	message := invitationToken.ReplaceAllLiteralString(err.Error(), "chronik-invite-(hidden)")
	return text.Show(strings.Join(strings.FieldsFunc(message, func(r rune) bool { return r == '\n' || r == '\r' }), "; "))
}

// KafkaError adds an explanation to a Kafka error code: the broker's message, or the code's
// description if message is empty.
func KafkaError(err error, message string) error {
	var code *kerr.Error
	if _, explained := errors.AsType[*deniedError](err); explained || !errors.As(err, &code) {
		return err
	}
	if message == "" {
		message = strings.TrimSuffix(code.Description, ".")
	}
	return &refusal{code: code, message: message}
}

// refusal is a Kafka error code with its explanation.
type refusal struct {
	code    *kerr.Error
	message string
}

func (e *refusal) Error() string { return fmt.Sprintf("%s (%s)", e.message, e.code.Message) }
func (e *refusal) Unwrap() error { return e.code }

// ErrInterrupted reports that a signal stopped a command that can be resumed.
var ErrInterrupted = errors.New("interrupted; run the command again to continue")

// StorageFailure describes a storage error and, if files are corrupt or missing, the next step.
func StorageFailure(err error) error {
	const rejoin = "if the cluster's other nodes are running, remove this node ('chronik cluster remove NODE'), " +
		"and start it with an empty data directory: it replicates its data from them"
	if _, corrupt := errors.AsType[*wal.CorruptionError](err); corrupt {
		err = fmt.Errorf("%w; %s; on a single node, restore a copy of the data directory, or start with an empty one and run 'chronik restore'", err, rejoin)
	} else if replica.IsCorrupt(err) {
		err = fmt.Errorf("%w; on a single node, run 'chronik doctor repair --data-dir DIRECTORY', which keeps the other shards; %s", err, rejoin)
	}
	return &ExitError{broker.ExitStorage, fmt.Errorf("storage failure: %w", err)}
}

// rootCause reduces a connection failure to its system error, or to the timeout that expired.
func rootCause(err error, timeout time.Duration) error {
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return errno
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("no response within %v", timeout)
	}
	return err
}
