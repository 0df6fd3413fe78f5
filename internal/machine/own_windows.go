package machine

import "time"

// OwnCPU returns 0: benchmarks do not run on Windows.
func OwnCPU() time.Duration { return 0 }

// Sync does nothing: nodes do not run on Windows.
func Sync() {}
