package broker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Goal: settings of groups that cannot work stop the start, and the error names the flag.
func TestGroupSettingsAreValidated(t *testing.T) {
	t.Parallel()
	for want, cfg := range map[string]Config{
		"offsets-retention 59s":            {OffsetsRetention: 59 * time.Second},
		"offsets-retention -1h":            {OffsetsRetention: -time.Hour},
		"group-min-session-timeout -1s":    {GroupMinSessionTimeout: -time.Second},
		"group-max-session-timeout 5s":     {GroupMaxSessionTimeout: 5 * time.Second},
		"group-max-session-timeout 30m0s":  {GroupMinSessionTimeout: time.Hour},
		"group-max-session-timeout 600h0m": {GroupMaxSessionTimeout: 600 * time.Hour},
	} {
		cfg.EnsureDefaults()
		require.ErrorContains(t, cfg.Validate(), want)
	}
}
