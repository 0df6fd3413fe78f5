//go:build !integration

package tier

import "time"

const integration = false

// Timeout is how long a test waits for an event before it fails. In the quick tier a failure
// is reported within a minute.
const Timeout = 50 * time.Second
