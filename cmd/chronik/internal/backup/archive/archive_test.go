package archive

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/internal/tier"
	"chronik/protocol/batch"
	"chronik/wal/vfs"
)

const testDir = "backup"

// made returns a batch with a record of one letter for each offset from base on.
func made(t testing.TB, base int64, letters string) batch.Batch {
	t.Helper()
	b := batch.NewBuilder(batch.Options{BaseOffset: base})
	for _, l := range letters {
		require.NoError(t, b.Append(1, nil, []byte(string(l))))
	}
	built, err := b.Build()
	require.NoError(t, err)
	return built
}

func letters(t testing.TB, a *Archive, c *Manifest) string {
	t.Helper()
	var s strings.Builder
	for file := range c.Files() {
		require.NoError(t, a.Verify(file))
		require.NoError(t, a.Read(file, func(b batch.Batch) error {
			for r, err := range batch.Records(b) {
				require.NoError(t, err)
				s.Write(r.Value)
			}
			return nil
		}))
	}
	return s.String()
}

// days makes one copy after the other, each with more records, and keeps two. It returns what the
// last whole one has, and the one that was under way. first is the day on which it begins.
func days(t *testing.T, fsys vfs.FS, first int) (whole, underWay string) {
	t.Helper()
	text := "the quick brown fox"
	for day := first; day < 4; day++ {
		next := text[:4*(day+1)]
		err := func() error {
			a, err := OpenToWrite(fsys, testDir)
			if err != nil {
				return err
			}
			defer a.Close()
			c := &Manifest{Began: time.Unix(int64(day)*86400, 0).UTC()}
			p := Partition{End: int64(len(next))}
			former, err := a.Latest()
			if err != nil {
				return err
			}
			if former != nil && a.Has(former.Topics[0].Partitions[0].Files) {
				p.Files = former.Topics[0].Partitions[0].Files
			}
			name, err := a.Begin(c.Began)
			if err != nil {
				return err
			}
			for at := int64(0); at < p.End; {
				if n := len(p.Files); n > 0 {
					at = p.Files[n-1].To
				}
				if at == p.End {
					break
				}
				w, err := a.Create(name, "t", 0, at)
				if err != nil {
					return err
				}
				if err := w.Append(made(t, at, next[at:at+2])); err != nil {
					return err
				}
				f, _, err := w.Finish()
				if err != nil {
					return err
				}
				p.Files = append(p.Files, f)
				c.Topics = []Topic{{Name: "t", Partitions: []Partition{p}}}
				if err := a.Checkpoint(name, c); err != nil {
					return err
				}
			}
			c.Topics = []Topic{{Name: "t", Partitions: []Partition{p}}}
			if err := a.Finish(name, c); err != nil {
				return err
			}
			_, err = a.Trim(2)
			whole = next
			return err
		}()
		if err != nil {
			require.ErrorIs(t, err, vfs.ErrCrashed)
			return whole, next
		}
	}
	return whole, whole
}

// Goal: wherever a backup is broken off, the last whole copy is there and sound, and the next
// backup comes through. Method: the machine crashes at each operation that changes the disk, keeps
// all, some or none of what was not synced, and starts again.
func TestCrashAtEveryOperation(t *testing.T) {
	for name, crash := range map[string]func(*vfs.Mem){
		"MachineLosesUnsynced": (*vfs.Mem).Crash, "MachineKeepsSome": (*vfs.Mem).CrashTorn, "OnlyTheProcessDies": (*vfs.Mem).Kill,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for k := 1; ; k += tier.Pick(t, 3, 1) {
				mem := vfs.NewMem(uint64(k))
				fault := vfs.NewFault(mem)
				fault.CrashAt(k)
				whole, underWay := days(t, fault, 0)
				crash(mem)
				at := fmt.Sprintf("operation %d", k)
				a := Open(mem, testDir)
				names, err := a.Names()
				if whole != "" {
					require.NoError(t, err, at)
					require.NotEmpty(t, names, at)
				}
				for i, name := range names {
					c, err := a.Load(name)
					require.NoError(t, err, at)
					got := letters(t, a, c)
					if i == len(names)-1 {
						require.Contains(t, []string{whole, underWay}, got, at)
					}
				}
				days(t, mem, 3)
				last, err := a.Latest()
				require.NoError(t, err, at)
				require.Equal(t, "the quick brown ", letters(t, a, last), at)
				if !fault.Crashed() {
					require.Greater(t, k, 50)
					return
				}
			}
		})
	}
}

// Copies that are not needed any more go with the files that only they had.
func TestTrimKeepsWhatLaterCopiesNeed(t *testing.T) {
	mem := vfs.NewMem(1)
	days(t, mem, 0)
	a := Open(mem, testDir)
	names, err := a.Names()
	require.NoError(t, err)
	require.Equal(t, []string{"1970-01-03T00-00-00Z", "1970-01-04T00-00-00Z"}, names)
	c, err := a.Load(names[1])
	require.NoError(t, err)
	require.Equal(t, "the quick brown ", letters(t, a, c))
	files, err := mem.List(filepath.Join(testDir, "1970-01-01T00-00-00Z"))
	require.NoError(t, err)
	require.Equal(t, []string{"t"}, files, "the records of the first day, without its copy.json")
}

func TestDamageIsFound(t *testing.T) {
	mem := vfs.NewMem(1)
	days(t, mem, 0)
	a := Open(mem, testDir)
	names, err := a.Names()
	require.NoError(t, err)
	c, err := a.Load(names[1])
	require.NoError(t, err)
	file := c.Topics[0].Partitions[0].Files[0]
	flip := func(path string, at int64) {
		f, err := mem.OpenReadWrite(filepath.Join(testDir, path))
		require.NoError(t, err)
		defer f.Close()
		var b [1]byte
		_, err = f.ReadAt(b[:], at)
		require.NoError(t, err)
		b[0] ^= 4
		_, err = f.WriteAt(b[:], at)
		require.NoError(t, err)
	}
	for at := range file.Bytes {
		flip(file.Path, at)
		require.ErrorContains(t, a.Verify(file), file.Path+" is corrupt", at)
		flip(file.Path, at)
	}
	require.NoError(t, a.Verify(file))
	list := filepath.Join(names[1], manifestFile)
	info, err := mem.Stat(filepath.Join(testDir, list))
	require.NoError(t, err)
	for at := range info.Size {
		flip(list, at)
		if got, err := a.Load(names[1]); err == nil { // a blank between values
			require.Equal(t, c, got)
		}
		flip(list, at)
	}
}

func TestForeignDirectoriesAreRefused(t *testing.T) {
	mem := vfs.NewMem(1)
	require.NoError(t, mem.MkdirAll("home/photos"))
	_, err := OpenToWrite(mem, "home")
	require.ErrorContains(t, err, "home has other files")
	a, err := OpenToWrite(mem, "new")
	require.NoError(t, err)
	defer a.Close()
	_, err = OpenToWrite(mem, "new")
	require.ErrorIs(t, err, ErrBusy)
}

// FuzzDecode: no text makes a reader leave the archive or read backwards.
func FuzzDecode(f *testing.F) {
	c := &Manifest{Format: format, Topics: []Topic{{Name: "t", Partitions: []Partition{{Start: 1, End: 9, Files: []File{{Path: "a/b", From: 1, To: 9, Bytes: 70}}}}}}}
	text, err := encode(c)
	require.NoError(f, err)
	f.Add(text, false)
	f.Add([]byte(`{"format":1,"topics":[{"name":"t","partitions":[{"end":5,"files":[{"path":"../x","to":5,"bytes":1}]}]}]}`), true)
	f.Fuzz(func(t *testing.T, text []byte, sign bool) {
		if sign { // as somebody who knows how
			text = fmt.Appendf(nil, `{"sha256":%q,"copy":%s}`, checksum(text), text)
		}
		c, err := decode(text)
		if err != nil {
			return
		}
		for file := range c.Files() {
			require.True(t, filepath.IsLocal(file.Path))
			require.Greater(t, file.To, file.From)
		}
		again, err := encode(c)
		require.NoError(t, err)
		same, err := decode(again)
		require.NoError(t, err)
		require.Equal(t, c, same)
	})
}

type bytesAt string

func (b bytesAt) ReadAt(p []byte, off int64) (int, error) {
	return strings.NewReader(string(b)).ReadAt(p, off)
}

// FuzzRead: of any bytes only whole batches with a sound checksum are shown.
func FuzzRead(f *testing.F) {
	f.Add([]byte(string(made(f, 0, "ab")) + string(made(f, 2, "c"))))
	f.Add([]byte(made(f, 7, "abc"))[:80])
	f.Fuzz(func(t *testing.T, text []byte) {
		size := 0
		err := read(bytesAt(text), int64(len(text)), func(b batch.Batch) error {
			size += len(b)
			require.True(t, b.VerifyCRC())
			for _, err := range batch.Records(b) {
				if err != nil {
					return errors.New("a batch that no broker would take")
				}
			}
			return nil
		})
		if err == nil {
			require.Equal(t, len(text), size)
		}
	})
}
