//go:build !invariants && !race

package invariant

// Enabled reports whether assertions are compiled in. Guard costly checks with it.
const Enabled = false

// Check does nothing in this build.
func Check(bool, string) {}

// Checkf does nothing in this build.
func Checkf(bool, string, ...any) {}
