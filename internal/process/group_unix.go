//go:build unix

package process

import "syscall"

// ownGroup puts a node in its own process group, so that Ctrl-C reaches only the launcher.
func ownGroup() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// killGroup also kills the node's children, which would keep its output open.
func (n *Node) killGroup() { _ = syscall.Kill(-n.Pid(), syscall.SIGKILL) } // Wait reports the outcome
