//go:build unix

package chaos

import (
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"chronik/cmd/chronik/internal/cli"
)

// OwnProcess injects faults into the current process.
type OwnProcess struct{}

// Kill implements chaos.Process.
func (OwnProcess) Kill() error { return syscall.Kill(os.Getpid(), syscall.SIGKILL) }

// Pause implements chaos.Process. A stopped process cannot resume itself, so it first starts a
// child that sends SIGCONT.
func (OwnProcess) Pause(d time.Duration) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	wake := exec.Command(self, "chaos", "wake", strconv.Itoa(os.Getpid()), d.String())
	wake.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := wake.Start(); err != nil {
		return err
	}
	if err := syscall.Kill(os.Getpid(), syscall.SIGSTOP); err != nil {
		return err
	}
	return wake.Wait()
}

// newChaosWake returns the hidden command that Pause starts to resume its parent.
func newChaosWake() *cobra.Command {
	return &cobra.Command{
		Use: "wake PID DURATION", Hidden: true, Args: cli.Args(cobra.ExactArgs(2)), Short: "Wake the paused parent process", Example: "  chronik chaos wake 4711 5s",
		RunE: func(cmd *cobra.Command, a []string) error {
			pid, err := strconv.Atoi(a[0])
			if err != nil {
				return cli.WithHint(cmd, fmt.Errorf("pid %q is not a number", a[0]))
			}
			d, err := time.ParseDuration(a[1])
			if err != nil {
				return cli.WithHint(cmd, err)
			}
			time.Sleep(d)
			if os.Getppid() != pid {
				return nil // the parent has exited, and its PID may have been reused
			}
			return syscall.Kill(pid, syscall.SIGCONT)
		},
	}
}
