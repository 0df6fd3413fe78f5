package main

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"syscall"

	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/protocol/text"
)

// Exit codes. A storage failure of the node ends with broker.ExitStorage.
const (
	exitFailure = 1
	exitUsage   = 2
)

// usageError is a mistake in the command line, a variable or a config file.
type usageError struct{ err error }

func (e *usageError) Error() string { return e.err.Error() }
func (e *usageError) Unwrap() error { return e.err }

func usagef(format string, a ...any) error { return &usageError{fmt.Errorf(format, a...)} }

// exitError ends the program with a code of its own.
type exitError struct {
	code int
	err  error
}

func (e *exitError) Error() string { return e.err.Error() }
func (e *exitError) Unwrap() error { return e.err }

func exitCode(err error) int {
	var usage *usageError
	var exit *exitError
	switch {
	case err == nil:
		return 0
	case errors.As(err, &exit):
		return exit.code
	case errors.As(err, &usage):
		return exitUsage
	}
	return exitFailure
}

// invitationToken matches the token of --secure-token. Usage errors quote a misplaced argument,
// and a service manager logs them.
var invitationToken = regexp.MustCompile(`chronik-invite-[\w-]+`)

// sentence returns err as one line for a terminal, without invitation tokens.
func sentence(err error) string {
	message := invitationToken.ReplaceAllLiteralString(err.Error(), "chronik-invite-(hidden)")
	return text.Show(strings.Join(strings.FieldsFunc(message, func(r rune) bool { return r == '\n' || r == '\r' }), "; "))
}

// kafkaError returns a broker's error in words. message is what the broker
// said beyond its error code, empty if nothing.
func kafkaError(err error, message string) error {
	var code *kerr.Error
	if _, explained := errors.AsType[*deniedError](err); explained || !errors.As(err, &code) {
		return err
	}
	if message == "" {
		message = strings.TrimSuffix(code.Description, ".")
	}
	return &refusal{code: code, message: message}
}

// refusal is a broker's error with the sentence that explains it.
type refusal struct {
	code    *kerr.Error
	message string
}

func (e *refusal) Error() string { return fmt.Sprintf("%s (%s)", e.message, e.code.Message) }
func (e *refusal) Unwrap() error { return e.code }

// unreachable explains why no broker answered.
func (f *clientFlags) unreachable(bootstrap string, err error) error {
	if why := f.access.refusal(err); why != "" {
		return fmt.Errorf("no broker at %s takes the connection: %s", bootstrap, why)
	}
	var errno syscall.Errno
	switch {
	case errors.As(err, &errno):
		err = errno
	case errors.Is(err, context.DeadlineExceeded):
		err = fmt.Errorf("no answer within %v", connectTimeout)
	}
	return fmt.Errorf("no broker can be reached at %s: %w; is it running, and is --bootstrap right?", bootstrap, err)
}
