package gossip

import (
	"errors"
	"fmt"
	"strings"
)

var (
	// ErrClosed is returned after Shutdown.
	ErrClosed = errors.New("gossip is shut down")
	// ErrForeignCluster is wrapped when a join meets nodes of another cluster.
	ErrForeignCluster = errors.New("another cluster")
	// ErrKeys is wrapped when a peer and this node cannot read each other.
	ErrKeys = errors.New("gossip keys differ")
	// ErrNoAnswer is wrapped when a peer closed the connection without responding.
	ErrNoAnswer = errors.New("no response to the join request")
	// ErrNameTaken is wrapped when another live process uses this node's name. Fatal.
	ErrNameTaken = errors.New("node name is taken")
	// ErrUnconfirmed is wrapped when peers were reached but none shows this
	// process yet, as after a crash and a restart at another address. Retry.
	ErrUnconfirmed = errors.New("join not confirmed by a peer")
)

// JoinFailure is one address that could not be joined.
type JoinFailure struct {
	Addr string // as it was given
	Err  error
}

// JoinError lists the addresses that could not be joined, in the order given.
type JoinError struct{ Failures []JoinFailure }

// Error names all addresses and reasons.
func (e *JoinError) Error() string {
	parts := make([]string, len(e.Failures))
	for i, f := range e.Failures {
		parts[i] = fmt.Sprintf("join %s: %v", f.Addr, f.Err)
	}
	return strings.Join(parts, "; ")
}

// Unwrap returns the reasons.
func (e *JoinError) Unwrap() []error {
	out := make([]error, len(e.Failures))
	for i, f := range e.Failures {
		out[i] = f.Err
	}
	return out
}

// classify maps memberlist's untyped errors to this package's errors by their text.
func classify(err error) error {
	text := err.Error()
	has := func(parts ...string) bool {
		for _, p := range parts {
			if strings.Contains(text, p) {
				return true
			}
		}
		return false
	}
	switch {
	case has(foreignSentence):
		_, reason, _ := strings.Cut(text, foreignSentence)
		return fmt.Errorf("%w: %s", ErrForeignCluster, strings.TrimSpace(reason))
	case has("remote state is encrypted"):
		return fmt.Errorf("%w: the peer encrypts its gossip and this node has no key", ErrKeys)
	case has("encryption is configured but remote state is not encrypted"):
		return fmt.Errorf("%w: this node has a gossip key and the peer has none", ErrKeys)
	case has("could decrypt the message", "no installed keys", "decrypt"):
		return fmt.Errorf("%w: this node and the peer have no key in common that decrypts each other's messages", ErrKeys)
	case has("EOF", "connection reset"):
		return fmt.Errorf("%w: the peer closed the connection; it has another cluster name, or the address is not a gossip port", ErrNoAnswer)
	default:
		return err
	}
}
