//go:build unix

package process

import "syscall"

// Pause stops the process's threads, as a long stall of the machine does.
func (n *Node) Pause() { n.signal(syscall.SIGSTOP) }

// Resume lets a paused process go on.
func (n *Node) Resume() { n.signal(syscall.SIGCONT) }
