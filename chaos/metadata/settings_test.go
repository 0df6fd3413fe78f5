package metadata

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Goal: a setting ends with its last acknowledged value or that of an unanswered change.
func TestSettings(t *testing.T) {
	t.Parallel()
	var s Settings
	s.Change("set", "1", true)
	s.Change("set", "2", false)
	s.Change("set", "3", true)
	s.Change("deleted", "1", true)
	s.Change("deleted", "", true)
	s.Change("unknown", "1", false)
	require.Empty(t, s.Check(map[string]string{"set": "3"}))
	require.Empty(t, s.Check(map[string]string{"set": "2", "unknown": "1"}))
	for want, final := range map[string]map[string]string{
		`set is ""`:      {},
		`set is "1"`:     {"set": "1"},
		`deleted is "1"`: {"set": "3", "deleted": "1"},
		`unknown is "2"`: {"set": "3", "unknown": "2"},
	} {
		wrong := s.Check(final)
		require.Len(t, wrong, 1, want)
		require.Contains(t, wrong[0].Detail, want)
	}
}
