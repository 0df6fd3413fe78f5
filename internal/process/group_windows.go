package process

import "syscall"

// ownGroup keeps a console's Ctrl-C from a node: who started it ends it when that is due.
func ownGroup() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{CreationFlags: syscall.CREATE_NEW_PROCESS_GROUP}
}

func (n *Node) killGroup() { _ = n.cmd.Process.Kill() } // its exit status tells
