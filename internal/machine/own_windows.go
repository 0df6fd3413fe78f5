package machine

import "time"

// OwnCPU is not known here, where nothing is measured.
func OwnCPU() time.Duration { return 0 }

// Sync is for nodes, which do not run here.
func Sync() {}
