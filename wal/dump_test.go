package wal

import (
	"errors"
	"testing"

	pb "github.com/lni/dragonboat/v4/raftpb"
	"github.com/stretchr/testify/require"

	"chronik/internal/tier"
)

// Dump shows every record in order with what it holds, and where files end.
func TestDumpShowsEveryRecord(t *testing.T) {
	_, _, mem := sampleFile(t)
	var kinds []string
	var update DumpRecord
	lsn := uint64(0)
	require.NoError(t, Dump(mem, "/data/wal", func(d DumpRecord) error {
		if d.LSN != 0 {
			require.Equal(t, lsn+1, d.LSN)
			lsn = d.LSN
			kinds = append(kinds, d.Kind)
		} else {
			require.Contains(t, []string{DumpEnd, DumpUnused}, d.Kind)
			require.Empty(t, d.Damage)
		}
		if d.Kind == "update" && d.Snapshot != nil {
			update = d
		}
		return nil
	}))
	require.Equal(t, []string{
		"file-start", "bootstrap", "update", "snapshot", "forget", "import", "update", "close",
	}, kinds)
	require.EqualValues(t, 10, update.FirstIndex)
	require.EqualValues(t, 12, update.LastIndex)
	require.Equal(t, []uint64{3, 1, 9, 9}, []uint64{update.Term, update.Vote, update.Commit, update.Snapshot.Index})
	require.Equal(t, DumpEntry{Index: 10, Term: 3, Bytes: entryHeaderBytes + 300, Error: errCompressed.Error()}, update.Entries[0])
	require.EqualValues(t, 11, update.Entries[1].Index)

	stop := errors.New("stop")
	require.ErrorIs(t, Dump(mem, "/data/wal", func(DumpRecord) error { return stop }), stop)
	require.Error(t, Dump(mem, "/nowhere", func(DumpRecord) error { return nil }))
	require.Error(t, Dump(mem, "/data", func(DumpRecord) error { return nil }), "no log files there")
}

// Options that cannot work are refused before anything is touched.
func TestOptionsAreValidated(t *testing.T) {
	for name, change := range map[string]func(*Options){
		"no directory":         func(o *Options) { o.Dir = "" },
		"small files":          func(o *Options) { o.FileBytes = 100 },
		"huge files":           func(o *Options) { o.FileBytes = 1 << 40 },
		"first larger":         func(o *Options) { o.FirstFileBytes = o.FileBytes + 1 },
		"no spares":            func(o *Options) { o.SpareFiles = -1 },
		"negative cache":       func(o *Options) { o.CacheBytes = -1 },
		"negative fsync limit": func(o *Options) { o.FsyncLimit = -1 },
	} {
		mem := newMem(t)
		opts := testOptions(mem)
		change(&opts)
		_, err := Open(opts)
		require.Error(t, err, name)
		names, err := mem.List("/data")
		require.NoError(t, err)
		require.Empty(t, names, name)
	}
	opts := Options{Dir: "x"}
	opts.EnsureDefaults()
	require.NoError(t, opts.Validate())
	require.EqualValues(t, 64<<20, opts.FileBytes)
}

// An update over the record limit is refused as a whole.
func TestOversizeRecordIsRefused(t *testing.T) {
	tier.Integration(t)
	s := mustOpen(t, testOptions(newMem(t)))
	cmd := make([]byte, 260<<20)
	es := make([]pb.Entry, 5)
	for i := range es {
		es[i] = pb.Entry{Index: uint64(i + 1), Cmd: cmd}
	}
	require.ErrorIs(t, s.SaveRaftState([]pb.Update{update(1, 1, pb.State{}, es)}, 1), ErrTooLarge)
	require.Zero(t, s.LastIndex(1, 1))
	save(t, s, update(1, 1, pb.State{}, es[:0]), update(1, 1, pb.State{Term: 1}, entries(1, 1, 1, 9)))
	require.NoError(t, s.Close())
}

// A command is shown as the state machine gets it, and none for Raft's own
// entries.
func TestDumpShowsCommands(t *testing.T) {
	mem := newMem(t)
	s := mustOpen(t, testOptions(mem))
	save(t, s, update(1, 1, pb.State{Term: 1}, []pb.Entry{
		{Index: 1, Term: 1},
		{Index: 2, Term: 1, Type: pb.ConfigChangeEntry, Cmd: []byte("change")},
		{Index: 3, Term: 1, Cmd: []byte("plain")},
		{Index: 4, Term: 1, Type: pb.EncodedEntry, Cmd: []byte("\x00encoded")},
	}))
	require.NoError(t, s.Close())
	var got []string
	require.NoError(t, Dump(mem, "/data/wal", func(d DumpRecord) error {
		for _, e := range d.Entries {
			require.Empty(t, e.Error)
			got = append(got, string(e.Command))
		}
		return nil
	}))
	require.Equal(t, []string{"", "", "plain", "encoded"}, got)
}
