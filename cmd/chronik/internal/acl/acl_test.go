package acl

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Goal: resources are written as they are read.
func TestResourcesAreWords(t *testing.T) {
	t.Parallel()
	for _, s := range []string{"topic:t", "topic:t*", "topic:*", "topic:**", "group:a:b", "transaction:x", "cluster", "token:x", "user:User:x"} {
		r, err := parseResource(s)
		require.NoError(t, err)
		require.Equal(t, s, r.String())
	}
}
