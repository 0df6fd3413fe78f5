package broker

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBasicLoginsWithColons(t *testing.T) {
	t.Parallel()
	exists := func(user string) bool {
		return slices.Contains([]string{"alice", "alice:ops", "team:a:bob", ":x"}, user)
	}
	for header, want := range map[string][]basicLogin{
		"alice:pw":         {{"alice", "pw"}},
		"alice:p:w":        {{"alice", "p:w"}},
		"alice:ops":        {{"alice", "ops"}},
		"alice:ops:pw":     {{"alice", "ops:pw"}, {"alice:ops", "pw"}},
		"team:a:bob:p:w":   {{"team:a:bob", "p:w"}},
		":x:pw":            {{":x", "pw"}},
		"stranger:some:pw": {{"stranger", "some:pw"}},
	} {
		user, password, _ := strings.Cut(header, ":")
		require.Equal(t, want, basicLogins(user, password, exists), header)
	}
	require.Len(t, basicLogins("a", strings.Repeat(":", 1000), func(string) bool { return true }), basicColonsMax+1)
}
