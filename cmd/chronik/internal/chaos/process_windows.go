package chaos

import (
	"errors"
	"time"

	"github.com/spf13/cobra"
)

// OwnProcess supports no faults: nodes do not run on Windows.
type OwnProcess struct{}

func (OwnProcess) Kill() error               { return errors.ErrUnsupported }
func (OwnProcess) Pause(time.Duration) error { return errors.ErrUnsupported }

func newChaosWake() *cobra.Command { return &cobra.Command{Use: "wake", Hidden: true} }
