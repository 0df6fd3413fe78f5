package replica

// HaltError is a failure that has cost Raft one of its workers: Raft cannot be closed any more.
type HaltError struct{ Err error }

// Error implements error.
func (e *HaltError) Error() string { return e.Err.Error() }

// Unwrap returns the failure.
func (e *HaltError) Unwrap() error { return e.Err }

// Halt reports a failure that Raft must not get past, and never returns. Given an error, Raft would
// end the process with a panic of its own before the owner of the node could say why.
func Halt(fatal func(error), err error) {
	fatal(&HaltError{err})
	select {}
}
