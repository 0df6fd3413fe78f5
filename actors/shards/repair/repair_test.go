package repair

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/wal/partlog"
	"chronik/wal/vfs"
)

// A repair whose findings are outdated, because a snapshot has replaced the log since, copies nothing.
func TestReplacedLogIsNotRepaired(t *testing.T) {
	t.Parallel()
	store, err := partlog.Open(partlog.Options{FS: vfs.NewMem(1), Dir: "/d"}, []partlog.Durable{{ID: 1, End: 5, StableEnd: 5}})
	require.NoError(t, err)
	defer store.Close()
	l := store.Log(1)
	found, err := l.Verify(t.Context(), nil)
	require.NoError(t, err)
	require.NotEmpty(t, found.Bad, "its files are missing")
	_, err = store.Replace(1, 5)
	require.NoError(t, err)

	peer := Peer{Name: "peer", Records: func(_ context.Context, _, to int64) (partlog.Chunk, error) {
		return partlog.Chunk{Next: to}, nil
	}}
	_, err = repairFrom(t.Context(), l, found.Bad, []Peer{peer}, nil)
	require.ErrorIs(t, err, partlog.ErrChanged)
	require.Nil(t, l.Damage())
}
