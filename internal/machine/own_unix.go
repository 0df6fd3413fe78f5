//go:build unix

package machine

import (
	"syscall"
	"time"
)

// OwnCPU returns this process's user and system time.
func OwnCPU() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// Sync makes durable what was written to all file systems.
func Sync() { syscall.Sync() }
