package start

import (
	"os"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// timerSlack is how late the kernel may wake a sleeping thread. Go's monitor thread (sysmon)
	// polls every 20 µs while threads are in system calls, which is always the case with fsync.
	// That wakes an idle CPU 8,000 times a second, which is costly on a virtual machine. More slack
	// delays the handoff of goroutines from a thread that waits for the disk.
	timerSlack = 300 * time.Microsecond
	// relaxed is the environment variable that marks the re-executed process.
	relaxed = "TIMERS_RELAXED"
)

// RelaxTimers sets timerSlack for all threads of this process. Threads inherit the slack, but
// sysmon starts before main, and only a privileged process may change other threads. So it
// re-executes the binary, which keeps the calling thread's slack (prctl(2)). If that fails, the
// process continues unchanged.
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
