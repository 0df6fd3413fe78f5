package start

import (
	"os"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// timerSlack is how late the system may wake a thread of a node that sleeps for a
	// time. Go's monitor thread (sysmon) looks every 20 µs for threads that wait in system
	// calls, which a node that calls fsync always has. That wakes an idle processor 8,000
	// times a second, and a virtual one is paid for each time. The longer it sleeps, the
	// later goroutines get the place of a thread that waits for the disk.
	timerSlack = 300 * time.Microsecond
	// relaxed is the variable that tells the program that it has been started again.
	relaxed = "TIMERS_RELAXED"
)

// RelaxTimers sets timerSlack for all threads of this process. Threads inherit it, but Go's
// monitor is there before main, and only a privileged process may change other threads. So
// it has the program start again in the same process, which keeps the slack of the thread
// that does so (prctl(2)). Where that is impossible the program goes on as it is.
func RelaxTimers() {
	if os.Getenv(relaxed) != "" {
		_ = os.Unsetenv(relaxed)
		return
	}
	program, err := os.Executable()
	if err != nil {
		return
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(timerSlack.Nanoseconds()), 0, 0, 0) == nil {
		_ = syscall.Exec(program, os.Args, append(os.Environ(), relaxed+"=1"))
	}
}
