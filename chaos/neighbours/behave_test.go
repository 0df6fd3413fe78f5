package neighbours

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// silentNode takes connections, and says nothing.
func silentNode(t *testing.T) *node {
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	return &node{kafka: l.Addr().String()}
}

// Goal: the end of a run is not taken for a failure of the node. Method: runs that end about when
// their client dials.
func TestEndOfARunFailsNobody(t *testing.T) {
	t.Parallel()
	n, c := silentNode(t), client{fresh: true, ask: func(*peer) error { return nil }}
	for i := range 200 {
		ctx, cancel := during(t.Context(), time.Duration(i)*time.Microsecond/2)
		_, err := c.run(ctx, n)
		cancel()
		require.NoError(t, err)
	}
}

// Goal: a request that is never answered counts as a wait.
func TestUnansweredRequestIsAWait(t *testing.T) {
	t.Parallel()
	const silence = 20 * time.Millisecond
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	c := client{ask: func(p *peer) error {
		time.AfterFunc(silence, cancel)
		_, err := p.Read(make([]byte, 1))
		return err
	}}
	longest, err := c.run(ctx, silentNode(t))
	require.NoError(t, err)
	require.GreaterOrEqual(t, longest, silence)
}
