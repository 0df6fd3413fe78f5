package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Goal: a password file loses its byte order mark and line ending and nothing else, or is rejected.
func TestPasswordFilesAreReadUnchanged(t *testing.T) {
	t.Parallel()
	const password = " open\u00a0se\u0301same\t\u00a0"
	for _, content := range []string{password, password + "\n", "\ufeff" + password + "\r\n"} {
		got, err := ReadSecret("-", strings.NewReader(content))
		require.NoError(t, err)
		require.Equal(t, password, got)
	}
	for _, content := range []string{"", "a\nb", "a\rb", "a\x00", "a\xff", strings.Repeat("a", secretFileMax+1)} {
		_, err := ReadSecret("-", strings.NewReader(content))
		require.Error(t, err, "%.20q", content)
	}
}
