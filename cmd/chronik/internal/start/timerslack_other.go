//go:build !linux

package start

func RelaxTimers() {}
