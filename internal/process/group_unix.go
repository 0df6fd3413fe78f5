//go:build unix

package process

import "syscall"

// ownGroup keeps a terminal's Ctrl-C from a node: who started it ends it when that is due.
func ownGroup() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// killGroup also ends what the process has started, which would keep its output open.
func (n *Node) killGroup() { _ = syscall.Kill(-n.Pid(), syscall.SIGKILL) } // its exit status tells
