//go:build invariants || race

package invariant

import "fmt"

// Enabled reports whether assertions are compiled in. Guard costly checks with it.
const Enabled = true

// Check panics with msg if cond is false.
func Check(cond bool, msg string) {
	if !cond {
		panic("invariant: " + msg)
	}
}

// Checkf panics with the formatted message if cond is false.
func Checkf(cond bool, format string, args ...any) {
	if !cond {
		panic("invariant: " + fmt.Sprintf(format, args...))
	}
}
