package lifecycle

import (
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/node/datadir"
	"chronik/wal/vfs"
)

// Goal: a node of which one peer knows that it has lost its memory exchanges nothing of Raft with
// the others any more, from that moment on. Method: one other has answered before.
func TestWhoHasForgottenSpeaksToNobody(t *testing.T) {
	t.Parallel()
	l := newManager(nil)
	var ended error
	l.Ended = func(err error) { ended = err }
	dir, err := datadir.Open(datadir.Options{FS: vfs.NewMem(1), Path: "/data", Random: func([]byte) {}})
	require.NoError(t, err)
	l.Dir = dir
	l.stale.heard.Store("n2", true)
	require.True(t, l.Cleared("n2"))
	l.markStateLost("it had more")
	require.False(t, l.Cleared("n2"))
	require.True(t, isLostState(ended))
}

// Goal: nobody goes on asking a peer that is gone, and it is asked again when it is back.
func TestWhoIsGoneIsAskedLater(t *testing.T) {
	t.Parallel()
	l := newManager(nil)
	l.stale.heard.Store("n2", false)
	l.SetLinked("n2", true)
	require.False(t, l.dropIfUnlinked("n2"))
	_, asked := l.stale.heard.Load("n2")
	require.True(t, asked)
	l.SetLinked("n2", false)
	require.True(t, l.dropIfUnlinked("n2"))
	_, asked = l.stale.heard.Load("n2")
	require.False(t, asked)
}
