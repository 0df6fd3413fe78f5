package invite

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Goal: a token gets what it stands for once and in time, and nothing else does: neither another
// token, nor who has only seen the exchange.
func TestTokensAreGoodOnce(t *testing.T) {
	t.Parallel()
	var b Book
	now := time.Unix(1, 0)
	issue := func() *Token {
		made, err := b.Issue("host:9192", "[::1]:9193", []byte("the gift"), now, time.Hour)
		require.NoError(t, err)
		text := made.Text()
		read, err := Parse(" " + text[:40] + "\r\n" + text[40:] + "\n")
		require.NoError(t, err)
		require.Equal(t, made, read)
		return read
	}
	first, second := issue(), issue()
	sealed := b.Take(first.name(), now.Add(time.Hour))
	require.NotContains(t, string(sealed), "the gift")
	gift, err := first.open(sealed)
	require.NoError(t, err)
	require.Equal(t, "the gift", string(gift))
	_, err = second.open(sealed)
	require.ErrorIs(t, err, ErrUnknown)
	require.Nil(t, b.Take(first.name(), now))
	require.Nil(t, b.Take(second.name(), now.Add(time.Hour+1)))

	for range openMax {
		issue()
	}
	_, err = b.Issue("a:1", "b:2", nil, now, time.Hour)
	require.ErrorContains(t, err, "unused invitations")
	now = now.Add(2 * time.Hour)
	issue()
}

// Goal: a token that was cut or changed is refused, and not quoted.
func TestDamagedTokensAreRefused(t *testing.T) {
	t.Parallel()
	text := (&Token{Links: "a:1", Gossip: "b:22"}).Text()
	for i := range len(text) {
		_, err := Parse(text[:i])
		require.ErrorIs(t, err, errNoToken)
		_, err = Parse(text[:i] + text[i+1:])
		require.ErrorIs(t, err, errNoToken)
	}
}

func FuzzParse(f *testing.F) {
	f.Add((&Token{Links: "a:1", Gossip: "b:2"}).Text())
	f.Fuzz(func(t *testing.T, text string) {
		if token, err := Parse(text); err == nil {
			again, err := Parse(token.Text())
			require.NoError(t, err)
			require.Equal(t, token, again)
		}
	})
}
