package archive

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/wal/vfs"
)

// Goal: as many copies stay as are asked for, however many there are.
func TestTrimKeepsAsManyAsAsked(t *testing.T) {
	a, err := OpenToWrite(vfs.NewMem(1), testDir)
	require.NoError(t, err)
	defer a.Close()
	for day := range int64(5) {
		began := time.Unix(day*86400, 0).UTC()
		name, err := a.Begin(began)
		require.NoError(t, err)
		require.NoError(t, a.Finish(name, &Manifest{Began: began}))
	}
	for keep := 5; keep > 0; keep-- {
		_, err := a.Trim(keep)
		require.NoError(t, err)
		names, err := a.Names()
		require.NoError(t, err)
		require.Len(t, names, keep)
	}
}
