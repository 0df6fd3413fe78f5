package checkpoint

import (
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"chronik/internal/tier"
	"chronik/wal/vfs"
)

const testDir = "/data/s1/r1"

// put and del make records for tests.
func put(key uint64, value string) Record { return Record{Key: key, Value: []byte(value)} }
func del(key uint64) Record               { return Record{Key: key, Deleted: true} }

func list(records ...Record) iter.Seq[Record] { return slices.Values(records) }

// model is an image with comparable values.
type model struct {
	index   uint64
	records map[uint64]string
}

func (m model) apply(index uint64, full bool, records []Record) model {
	next := model{index: index, records: make(map[uint64]string)}
	if !full {
		maps.Copy(next.records, m.records)
	}
	for _, r := range records {
		switch {
		case !r.Deleted:
			next.records[r.Key] = string(r.Value)
		case !full:
			delete(next.records, r.Key)
		}
	}
	return next
}

func modelOf(image *Image) model {
	m := model{index: image.Index, records: make(map[uint64]string)}
	for key, value := range image.Records {
		m.records[key] = string(value)
	}
	return m
}

func open(t require.TestingT, fsys vfs.FS) (*Store, model) {
	s, image, err := Open(fsys, testDir)
	require.NoError(t, err)
	require.Equal(t, image.Index, s.Index())
	return s, modelOf(image)
}

func names(t require.TestingT, fsys vfs.FS) []string {
	found, err := fsys.List(testDir)
	require.NoError(t, err)
	return found
}

func TestEmptyDirectoryIsIndexZero(t *testing.T) {
	mem := vfs.NewMem(1)
	s, image := open(t, mem)
	require.Equal(t, model{records: map[uint64]string{}}, image)
	require.True(t, s.WantFull())
	mem.Crash()
	_, err := mem.List(testDir)
	require.NoError(t, err, "the directory is durable")
}

func TestFullAndDeltasMakeTheImage(t *testing.T) {
	mem := vfs.NewMem(1)
	s, _ := open(t, mem)
	require.NoError(t, s.Save(10, true, list(put(0, "shard"), put(1, "one"), put(2, "two"))))
	require.NoError(t, s.Save(20, false, list(put(0, ""), del(1), put(3, "three"))))
	require.NoError(t, s.Save(20, false, list(del(9))))
	require.EqualValues(t, 20, s.Index())
	_, image := open(t, mem)
	require.Equal(t, model{20, map[uint64]string{0: "", 2: "two", 3: "three"}}, image)

	s, _ = open(t, mem)
	require.NoError(t, s.Save(30, true, list(put(5, "five"), del(7))))
	_, image = open(t, mem)
	require.Equal(t, model{30, map[uint64]string{5: "five"}}, image)
}

// A caller that forgets that a delta needs a base loses nothing.
func TestFirstCheckpointIsFull(t *testing.T) {
	mem := vfs.NewMem(1)
	s, _ := open(t, mem)
	require.NoError(t, s.Save(1, false, list(put(1, "a"), del(2))))
	require.Equal(t, []string{"00000000000000000001.full"}, names(t, mem))
	_, image := open(t, mem)
	require.Equal(t, model{1, map[uint64]string{1: "a"}}, image)
}

func TestR10OldFilesGoAfterTheNewFullIsDurable(t *testing.T) {
	mem := vfs.NewMem(1)
	s, _ := open(t, mem)
	require.NoError(t, s.Save(1, true, list(put(1, "a"))))
	require.NoError(t, s.Save(2, false, list(put(1, "b"))))
	require.Len(t, names(t, mem), 2)
	require.NoError(t, s.Save(3, true, list(put(1, "c"))))
	require.Equal(t, []string{"00000000000000000003.full"}, names(t, mem))
	// The removal was not synced, so a crash brings the old files back.
	mem.Crash()
	require.Len(t, names(t, mem), 3)
	_, image := open(t, mem)
	require.Equal(t, model{3, map[uint64]string{1: "c"}}, image)
	require.Equal(t, []string{"00000000000000000003.full"}, names(t, mem))
}

func TestOpenRemovesTemporaryFilesAndKeepsForeignOnes(t *testing.T) {
	mem := vfs.NewMem(1)
	s, _ := open(t, mem)
	require.NoError(t, s.Save(1, true, list(put(1, "a"))))
	for _, name := range []string{"00000000000000000002.delta.tmp", "notes.txt", "2.delta", "00000000000000000000.full"} {
		f, err := mem.Create(testDir + "/" + name)
		require.NoError(t, err)
		require.NoError(t, f.Close())
	}
	_, image := open(t, mem)
	require.Equal(t, model{1, map[uint64]string{1: "a"}}, image)
	require.Equal(t, []string{"00000000000000000000.full", "00000000000000000001.full", "2.delta", "notes.txt"}, names(t, mem))
}

func TestWantFullFollowsBytesAndCount(t *testing.T) {
	mem := vfs.NewMem(1)
	s, _ := open(t, mem)
	big := strings.Repeat("x", 10_000)
	require.NoError(t, s.Save(1, true, list(put(1, big))))
	require.False(t, s.WantFull())
	require.NoError(t, s.Save(2, false, list(put(2, big[:5000]))))
	require.False(t, s.WantFull())
	require.NoError(t, s.Save(3, false, list(put(3, big[:5000]))))
	require.True(t, s.WantFull(), "by bytes")
	again, _ := open(t, mem)
	require.True(t, again.WantFull(), "also after a restart")
	require.NoError(t, s.Save(4, true, list(put(1, big))))
	require.False(t, s.WantFull())
	for i := range maxDeltas {
		require.False(t, s.WantFull(), "after %d deltas", i)
		require.NoError(t, s.Save(5, false, list()))
	}
	require.True(t, s.WantFull(), "by count")
}

func TestSaveRefusesAnIndexBehind(t *testing.T) {
	s, _ := open(t, vfs.NewMem(1))
	require.NoError(t, s.Save(5, true, list()))
	require.ErrorIs(t, s.Save(4, true, list()), ErrIndexBehind)
	require.NoError(t, s.Save(5, false, list()), "the same index is fine")
}

func TestSaveDoesNotKeepValues(t *testing.T) {
	mem := vfs.NewMem(1)
	s, _ := open(t, mem)
	scratch := make([]byte, 100_000) // more than the buffer
	require.NoError(t, s.Save(1, true, func(yield func(Record) bool) {
		for key := range uint64(3) {
			for i := range scratch {
				scratch[i] = byte('a' + key)
			}
			if !yield(Record{Key: key, Value: scratch}) {
				return
			}
		}
	}))
	_, image := open(t, mem)
	require.Equal(t, strings.Repeat("b", len(scratch)), image.records[1])
}

// A full disk is no reason to stop, whenever it shows: what was saved stands, nothing is
// left behind, and the next Save works once there is space.
func TestFullDiskIsNotFatal(t *testing.T) {
	for _, op := range []vfs.Op{vfs.OpCreate, vfs.OpWrite, vfs.OpSync, vfs.OpRename} {
		for _, reason := range []error{syscall.ENOSPC, syscall.EDQUOT} {
			t.Run(fmt.Sprintf("op=%x/%v", op, reason), func(t *testing.T) {
				mem := vfs.NewMem(1)
				fault := vfs.NewFault(mem)
				s, _ := open(t, fault)
				require.NoError(t, s.Save(1, true, list(put(1, "a"))))
				full := fault.Inject(vfs.Rule{Ops: op, Err: reason, Torn: true, DropDirty: true})
				big := list(put(2, strings.Repeat("x", 1<<20)))
				for range 2 {
					err := s.Save(2, false, big)
					require.ErrorIs(t, err, reason)
					require.NotErrorAs(t, err, new(*SyncError))
				}
				require.Len(t, names(t, mem), 1)
				require.EqualValues(t, 1, s.Index())
				full.Remove()
				require.NoError(t, s.Save(3, false, big))
				mem.Crash()
				_, image := open(t, mem)
				require.EqualValues(t, 3, image.index)
				require.Len(t, image.records, 2)
			})
		}
	}
}

// R12: whatever fails from the first fsync on is fatal and stays fatal,
// although the disk works again, and no later crash shows half of it.
func TestR12SyncErrorIsSticky(t *testing.T) {
	for _, op := range []vfs.Op{vfs.OpSync, vfs.OpRename, vfs.OpSyncDir} {
		for _, full := range []bool{false, true} {
			t.Run(fmt.Sprintf("op=%x/full=%v", op, full), func(t *testing.T) {
				mem := vfs.NewMem(1)
				fault := vfs.NewFault(mem)
				s, _ := open(t, fault)
				require.NoError(t, s.Save(1, true, list(put(1, "a"))))
				rule := fault.Inject(vfs.Rule{Ops: op, Times: 1, Err: syscall.EIO, DropDirty: true})
				err := s.Save(2, full, list(put(1, "b")))
				require.ErrorIs(t, err, syscall.EIO)
				require.ErrorAs(t, err, new(*SyncError))
				require.Equal(t, 1, rule.Fired())
				before := fault.Count(vfs.OpMutating)
				require.Equal(t, err, s.Save(3, true, list(put(1, "c"))))
				require.Equal(t, before, fault.Count(vfs.OpMutating), "a failed store leaves the disk alone")
				require.EqualValues(t, 1, s.Index())

				mem.Crash()
				_, image := open(t, mem)
				require.Equal(t, model{1, map[uint64]string{1: "a"}}, image)
			})
		}
	}
}

func TestR12SyncErrorAtOpenIsReported(t *testing.T) {
	fault := vfs.NewFault(vfs.NewMem(1))
	s, _ := open(t, fault)
	require.NoError(t, s.Save(1, true, list(put(1, "a"))))
	fault.Inject(vfs.Rule{Ops: vfs.OpSyncDir, Path: "r1", Err: syscall.EIO})
	_, _, err := Open(fault, testDir)
	require.ErrorAs(t, err, new(*SyncError))
	require.ErrorIs(t, err, syscall.EIO)
}

// Each other operation of Open and Save can fail without harm: the error is
// returned, and the image is still the old one.
func TestErrorsAreReturnedAndHarmless(t *testing.T) {
	errBroken := errors.New("broken")
	base := vfs.NewMem(1)
	s, _ := open(t, base)
	require.NoError(t, s.Save(1, true, list(put(1, "a"))))
	require.NoError(t, s.Save(2, false, list(put(2, "b"))))
	for _, op := range []vfs.Op{vfs.OpOpen, vfs.OpList, vfs.OpRead, vfs.OpStat} {
		fault := vfs.NewFault(base.Clone())
		fault.Inject(vfs.Rule{Ops: op, Err: errBroken})
		_, _, err := Open(fault, testDir)
		require.ErrorIs(t, err, errBroken, "%x", op)
		require.NotErrorAs(t, err, new(*CorruptionError))
	}
	fault := vfs.NewFault(vfs.NewMem(1))
	fault.Inject(vfs.Rule{Ops: vfs.OpMkdir, Err: errBroken})
	_, _, err := Open(fault, testDir)
	require.ErrorIs(t, err, errBroken)
	for _, op := range []vfs.Op{vfs.OpCreate, vfs.OpWrite} {
		mem := base.Clone()
		fault := vfs.NewFault(mem)
		s, _ := open(t, fault)
		rule := fault.Inject(vfs.Rule{Ops: op, Err: errBroken, Torn: true})
		require.ErrorIs(t, s.Save(3, true, list(put(1, "c"))), errBroken, "%x", op)
		rule.Remove()
		_, image := open(t, mem)
		require.Equal(t, model{2, map[uint64]string{1: "a", 2: "b"}}, image)
		require.NoError(t, s.Save(3, true, list(put(1, "c"))))
	}
	// A file that cannot be removed is tried again.
	fault = vfs.NewFault(base)
	s, _ = open(t, fault)
	fault.Inject(vfs.Rule{Ops: vfs.OpRemove, Times: 2, Err: errBroken})
	require.NoError(t, s.Save(3, true, list(put(1, "c"))))
	require.Len(t, names(t, base), 3)
	require.NoError(t, s.Save(4, false, list()))
	require.Equal(t, []string{"00000000000000000003.full", "00000000000000000004.delta"}, names(t, base))
}

func TestSaveRefusesATooLargeRecord(t *testing.T) {
	tier.Integration(t)
	mem := vfs.NewMem(1)
	s, _ := open(t, mem)
	huge := Record{Key: 1, Value: make([]byte, MaxValueBytes+1)} // never touched
	require.ErrorIs(t, s.Save(1, true, list(put(2, "x"), huge)), ErrTooLarge)
	require.Empty(t, names(t, mem))
	require.NoError(t, s.Save(1, true, list(put(2, "x"))))
}

// A disk that does not read is not damage: the error stays what it is,
// wherever it strikes.
func TestReadErrorIsNotCorruption(t *testing.T) {
	mem := vfs.NewMem(1)
	s, _ := open(t, mem)
	require.NoError(t, s.Save(1, true, list(put(1, strings.Repeat("a", 3*bufferBytes)), put(2, "b"))))
	require.NoError(t, s.Save(2, false, list(put(2, "c"))))
	for nth := 1; ; nth++ {
		fault := vfs.NewFault(mem)
		rule := fault.Inject(vfs.Rule{Ops: vfs.OpRead, Nth: nth, Times: 1, Err: syscall.EIO})
		_, _, err := Open(fault, testDir)
		if rule.Fired() == 0 {
			require.NoError(t, err)
			require.Greater(t, nth, 4)
			return
		}
		require.ErrorIs(t, err, syscall.EIO, "read %d", nth)
		require.NotErrorAs(t, err, new(*CorruptionError), "read %d", nth)
	}
}

func TestErrorsSayWhatAnOperatorNeeds(t *testing.T) {
	cause := errors.New("cause")
	for want, err := range map[string]error{
		"checkpoint /d/1.full is corrupt at byte 7: cause":                                             &CorruptionError{Path: "/d/1.full", Offset: 7, Err: cause},
		"checkpoint /d/1.full may not be durable: cause":                                               &SyncError{Path: "/d/1.full", Err: cause},
		"checkpoint /d/1.full has format version 2, this binary supports up to 1: use a newer chronik": &VersionError{Path: "/d/1.full", Version: 2, Supported: 1},
	} {
		require.EqualError(t, err, want)
		if errors.Unwrap(err) != nil {
			require.ErrorIs(t, err, cause)
		}
	}
}

// Random histories of full and delta checkpoints, restarts and crashes give
// the same image as a map.
func TestR11ImageEqualsModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		mem := vfs.NewMem(rapid.Uint64().Draw(t, "seed"))
		s, want := open(t, mem)
		for range rapid.IntRange(1, 20).Draw(t, "steps") {
			switch rapid.SampledFrom([]string{"save", "save", "save", "restart", "crash"}).Draw(t, "step") {
			case "save":
				full := rapid.Bool().Draw(t, "full") || want.index == 0
				index := want.index + rapid.Uint64Range(1, 100).Draw(t, "advance")
				records := drawRecords(t)
				require.NoError(t, s.Save(index, full, slices.Values(records)))
				want = want.apply(index, full, records)
			case "restart":
				var got model
				s, got = open(t, mem)
				require.Equal(t, want, got)
			case "crash":
				mem.CrashTorn()
				var got model
				s, got = open(t, mem)
				require.Equal(t, want, got)
			}
		}
		_, got := open(t, mem)
		require.Equal(t, want, got)
	})
}

func drawRecords(t *rapid.T) []Record {
	record := rapid.Custom(func(t *rapid.T) Record {
		key := rapid.Uint64Range(0, 8).Draw(t, "key")
		if rapid.IntRange(0, 3).Draw(t, "deleted") == 0 {
			return del(key)
		}
		size := rapid.SampledFrom([]int{0, 1, 300, 5000, bufferBytes - recordHeaderBytes, bufferBytes + 1}).Draw(t, "size")
		fill := rapid.ByteRange('a', 'z').Draw(t, "fill")
		return put(key, strings.Repeat(string(rune(fill)), size))
	})
	return rapid.SliceOfN(record, 0, 10).Draw(t, "records")
}
