package access

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Goal: a no-break space separates like a space in a properties file, but stays in a password.
func TestPasswordsInFilesAreUnchanged(t *testing.T) {
	t.Parallel()
	noBreak := strings.NewReplacer("~", "\u00a0").Replace
	for _, content := range []string{
		"sasl.username~=~alice~\nsasl.password~=~open~sesame\n",
		"sasl.password: open~sesame\r\nsasl.username~alice\r\n",
		`sasl.jaas.config=ScramLoginModule~required~password="open~sesame"~username="alice";`,
		`sasl.jaas.config=ScramLoginModule~required~username='alice'~password='open~sesame';`,
	} {
		path := filepath.Join(t.TempDir(), "client.properties")
		require.NoError(t, os.WriteFile(path, []byte(noBreak(content)), 0o600))
		s, err := ReadFile(path)
		require.NoError(t, err, content)
		require.Equal(t, []string{"alice", noBreak("open~sesame")}, []string{s[User], s[Password]}, content)
	}
}
