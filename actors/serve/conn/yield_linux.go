package conn

import "syscall"

// yieldProcessor yields this thread's CPU to threads of any process. runtime.Gosched yields only to
// goroutines.
func yieldProcessor() {
	syscall.Syscall(syscall.SYS_SCHED_YIELD, 0, 0, 0) //nolint:errcheck // it cannot fail
}
