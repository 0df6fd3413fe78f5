package wallclock

import "time"

// MachineBoot is for nodes, which do not run here.
func MachineBoot() (name string, ago time.Duration) { return "", 0 }
