package topicconfig

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Goal: exactly the values that ask for more than is given are named, and all of them parse.
func TestUnmet(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, value string
		factor      int
		want        string
	}{
		{"max.message.bytes", "67108864", 1, ""},
		{"max.message.bytes", " 67108865", 1, "batches are limited to 64 MiB"},
		{"max.message.bytes", "2147483647", 1, "batches are limited to 64 MiB"},
		{"min.insync.replicas", "1", 1, ""},
		{"min.insync.replicas", "2", 1, "writes wait for a majority only, 1 of 1 replicas"},
		{"min.insync.replicas", "2", 3, ""},
		{"min.insync.replicas", "3", 3, "writes wait for a majority only, 2 of 3 replicas"},
		{"min.insync.replicas", "3", 5, ""},
		{"unclean.leader.election.enable", "false", 3, ""},
		{"unclean.leader.election.enable", "True", 3, "a leader always needs a majority"},
		{"retention.ms", "2147483647", 3, ""},
	} {
		require.Equal(t, c.want, Unmet(c.name, c.value, c.factor), "%+v", c)
		config, err := Parse(map[string]*string{c.name: &c.value})
		require.NoError(t, err)
		require.LessOrEqual(t, config.MaxMessageBytes, int64(MaxMessageBytesCap))
	}
}
