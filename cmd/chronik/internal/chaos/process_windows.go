package chaos

import (
	"errors"
	"time"

	"github.com/spf13/cobra"
)

// OwnProcess is for nodes, which do not run here.
type OwnProcess struct{}

func (OwnProcess) Kill() error               { return errors.ErrUnsupported }
func (OwnProcess) Pause(time.Duration) error { return errors.ErrUnsupported }

func newChaosWake() *cobra.Command { return &cobra.Command{Use: "wake", Hidden: true} }
