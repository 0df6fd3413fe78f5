//go:build !linux

package start

// RelaxTimers does nothing: only Linux has timer slack.
func RelaxTimers() {}
