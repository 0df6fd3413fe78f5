package replica

// HaltError is a failure that has permanently blocked one of Raft's workers, so Raft can no longer
// be closed.
type HaltError struct{ Err error }

// Error implements error.
func (e *HaltError) Error() string { return e.Err.Error() }

// Unwrap returns the failure.
func (e *HaltError) Unwrap() error { return e.Err }

// Halt reports a failure that Raft must not continue past, and never returns. If the error were
// returned, Raft would panic before the node's owner could report the cause.
func Halt(fatal func(error), err error) {
	fatal(&HaltError{err})
	select {}
}
