package process

import "syscall"

// ownGroup puts a node in its own process group, so that Ctrl-C reaches only the launcher.
func ownGroup() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{CreationFlags: syscall.CREATE_NEW_PROCESS_GROUP}
}

func (n *Node) killGroup() { _ = n.cmd.Process.Kill() } // Wait reports the outcome
