//go:build unix

package process

import "syscall"

// Pause suspends the process with SIGSTOP, which simulates a stalled machine.
func (n *Node) Pause() { n.signal(syscall.SIGSTOP) }

// Resume continues a paused process.
func (n *Node) Resume() { n.signal(syscall.SIGCONT) }
