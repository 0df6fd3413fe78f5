package wallclock

import (
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

var bootID = sync.OnceValue(func() string {
	name, err := unix.Sysctl("kern.bootsessionuuid")
	if err != nil {
		return ""
	}
	return name
})

// MachineBoot implements Options.Boot. On macOS the monotonic clock counts on while the
// machine sleeps, other than that of Go's runtime.
func MachineBoot() (name string, ago time.Duration) {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &t); err != nil {
		return "", 0
	}
	return bootID(), time.Duration(t.Nano())
}
