//go:build integration

package tier

import "time"

const integration = true

// Timeout is how long a test waits for an event before it fails. The integration tier runs
// many clusters at once, also under the race detector, so it waits much longer.
const Timeout = 8 * time.Minute
