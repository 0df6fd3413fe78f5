package partlog

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/wal/vfs"
)

// Goal: the cache keeps to its bounds, evicts the least recently used file,
// never closes one in use, and gives the same file to users at the same time.
func TestFileCache(t *testing.T) {
	mem := vfs.NewMem(1)
	opts := testOptions(mem)
	opts.Files = NewFileCache(3)
	c := opts.Files
	s := mustOpen(t, opts)
	require.NoError(t, mem.MkdirAll("/data/s1/r1/p1"))
	key := func(base int64) fileKey { return fileKey{store: s.id, partition: 1, base: base} }
	for base := range int64(10) {
		writeWhole(t, mem, s.path(key(base)), []byte{byte(base)})
	}
	get := func(base int64) *cachedFile {
		t.Helper()
		e, err := c.acquire(s, key(base))
		require.NoError(t, err)
		return e
	}
	readable := func(e *cachedFile) bool {
		var b [1]byte
		_, err := e.f.ReadAt(b[:], 0)
		return err == nil && int64(b[0]) == e.key.base
	}
	held := get(0)
	for base := int64(1); base < 10; base++ {
		e := get(base)
		if !readable(e) {
			t.Fatalf("file %d", base)
		}
		c.release(e)
		if base == 5 {
			c.release(get(4)) // more recently used than 5
		}
		if c.Open() > 3 {
			t.Fatalf("%d files open", c.Open())
		}
	}
	if again := get(0); again != held || !readable(held) {
		t.Fatal("a file in use was evicted")
	}
	c.release(held)
	c.removeKey(key(0))
	if !readable(held) {
		t.Fatal("a removed file was closed while in use")
	}
	c.release(held)
	if readable(held) {
		t.Fatal("a removed file was not closed with its last user")
	}
	last := get(9)
	c.setIndex(last, &segIndex{offsets: make([]offsetEntry, 10)})
	c.maxIndexBytes = 100
	c.release(get(8))
	other := get(8)
	c.setIndex(other, &segIndex{offsets: make([]offsetEntry, 10)})
	c.release(last)
	c.setIndex(other, &segIndex{offsets: make([]offsetEntry, 11)})
	if c.indexBytes > 100 || get(9) == last {
		t.Fatalf("%d bytes of indexes", c.indexBytes)
	}
	if _, err := c.acquire(s, key(77)); !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	if _, ok := c.files[key(77)]; ok {
		t.Fatal("a file that does not exist stays in the cache")
	}
}

// Goal: a store with more partitions than descriptors works and keeps to the
// bound, apart from what waits for a sync.
func TestDescriptorsAreBounded(t *testing.T) {
	mem := vfs.NewMem(1)
	opts := testOptions(mem)
	opts.Files = NewFileCache(8)
	opts.SyncBytes = 1
	s := mustOpen(t, opts)
	models := map[uint64]*modelLog{}
	for round := range 3 {
		for id := uint64(1); id <= 60; id++ {
			if round == 0 {
				mustCreate(t, s, id, 0)
				models[id] = &modelLog{}
			}
			mustAppend(t, s.Log(id), models[id], testBatch(t, 2, 600, 1, byte(id)), 0)
		}
		mustFlush(t, s)
		if n := opts.Files.Open(); n > 8 {
			t.Fatalf("%d files open", n)
		}
	}
	for id, m := range models {
		checkLog(t, s.Log(id), m, 700)
	}
}

// Goal: R14: appends over budget keep to the bound of descriptors as well,
// although nothing is synced between them.
func TestEvictionsKeepTheBoundOfDescriptors(t *testing.T) {
	mem := vfs.NewMem(1)
	r := newRig(t, mem, mem)
	r.opts.Files = NewFileCache(8)
	r.opts.ChunkBytes = 64 << 10
	r.opts.Budget = NewBudget(64 << 10)
	require.NoError(t, r.open())
	defer func() { r.s.Close() }()
	for range 40 {
		r.create()
	}
	for range 4 {
		for _, id := range r.ids() {
			r.append(id, 1, 1500, 0)
			if n := r.opts.Files.Open(); n > 8 {
				t.Fatalf("%d files open", n)
			}
		}
	}
	if counterValue(t, r.s.opts.Metrics.evictions) == 0 {
		t.Fatal("nothing was evicted")
	}
	r.check(1000)
	require.NoError(t, r.flush())
	r.check(1000)
}

// Goal: a partition that gets a little with each flush has a bounded chain of
// spill extents, and the number of spill files is bounded.
func TestSpillChainsAreBounded(t *testing.T) {
	mem := vfs.NewMem(1)
	for _, maxFiles := range []int{100, 3} {
		r := newRig(t, mem, mem)
		r.opts.Dir = fmt.Sprintf("/data%d", maxFiles)
		r.opts.SpillBytes = 64 << 10
		r.opts.MaxSpillFiles = maxFiles
		require.NoError(t, r.open())
		r.create()
		r.create()
		for i := range 80 {
			r.append(1, 1, 30, 0)
			if i%20 == 0 {
				r.append(2, 1, 30, 0)
			}
			require.NoError(t, r.flush())
			if n := len(listFiles(t, mem, r.s.spillDir())); n > maxFiles+1 {
				t.Fatalf("%d spill files after flush %d", n, i)
			}
			r.check(1000)
		}
		r.s.Close()
	}
}

// Goal: wrong options are refused, each by its name.
func TestOptionsValidate(t *testing.T) {
	good := testOptions(vfs.NewMem(1))
	for name, change := range map[string]func(*Options){
		"FS":                 func(o *Options) { o.FS = nil },
		"Dir":                func(o *Options) { o.Dir = "" },
		"SegmentBytes":       func(o *Options) { o.SegmentBytes = 1 << 31 },
		"IndexIntervalBytes": func(o *Options) { o.IndexIntervalBytes = -1 },
		"SpillBytes":         func(o *Options) { o.SpillBytes = 2 << 20 },
		"MaxSpillFiles":      func(o *Options) { o.MaxSpillFiles = -1 },
		"SyncBytes":          func(o *Options) { o.SyncBytes = -1 },
	} {
		opts := good
		change(&opts)
		if _, err := Open(opts, nil); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: %v", name, err)
		}
	}
	for _, d := range [][]Durable{{{ID: 1, LogStart: -1}}, {{ID: 1, LogStart: 2, End: 1}}, {{ID: 1}, {ID: 1}}} {
		if _, err := Open(good, d); err == nil {
			t.Errorf("opened with %v", d)
		}
	}
}

// Goal: appends that cannot be right are refused and change nothing; so is
// everything after Close.
func TestAppendRefuses(t *testing.T) {
	s := mustOpen(t, testOptions(vfs.NewMem(1)))
	l := mustCreate(t, s, 1, 5)
	b := testBatch(t, 2, 10, 1, 'x')
	old := append([]byte(nil), b...)
	for _, c := range []struct {
		name string
		b    []byte
		base int64
		want error
	}{
		{"gap", b, 6, ErrNotContiguous},
		{"overlap", b, 4, ErrNotContiguous},
		{"short", b[:60], 5, ErrMalformed},
		{"cut", b[:len(b)-1], 5, ErrMalformed},
		{"two", append(append([]byte(nil), b...), b...), 5, ErrMalformed},
		{"empty", nil, 5, ErrMalformed},
	} {
		if err := l.Append(c.b, c.base, 0); !errors.Is(err, c.want) {
			t.Errorf("%s: %v", c.name, err)
		}
	}
	if v := l.View(); v.HighWatermark() != 5 || s.dirtyBytes() != 0 {
		t.Errorf("end %d, %d bytes dirty", v.HighWatermark(), s.dirtyBytes())
	}
	if err := l.Append(b, 5, 3); err != nil || string(b) != string(old) {
		t.Errorf("%v, or the caller's batch was changed", err)
	}
	if _, err := s.Create(1, 0); !errors.Is(err, ErrExists) {
		t.Error(err)
	}
	if _, err := s.Create(2, -1); !errors.Is(err, ErrOffsetOutOfRange) {
		t.Error(err)
	}
	s.Drop(1)
	s.Drop(99)
	if err := l.Append(b, 7, 3); !errors.Is(err, ErrDropped) || s.Log(1) != nil || s.dirtyBytes() != 0 {
		t.Errorf("after a drop: %v, %d bytes dirty", err, s.dirtyBytes())
	}
	l = mustCreate(t, s, 3, 0)
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	if err := l.Append(b, 0, 0); !errors.Is(err, ErrClosed) {
		t.Error(err)
	}
	if _, err := s.Create(4, 0); !errors.Is(err, ErrClosed) || !errors.Is(s.Close(), ErrClosed) {
		t.Error(err)
	}
	if err := s.BeginFlush().Run(t.Context()); !errors.Is(err, ErrClosed) {
		t.Error(err)
	}
}

// Goal: a file that is gone does not stay open, which would keep its bytes on the disk: also
// if a reader with an old view opens it in the moment in which it is removed.
func TestRemovedFilesDoNotStayOpen(t *testing.T) {
	mem := vfs.NewMem(1)
	fault := vfs.NewFault(mem)
	s := mustOpen(t, testOptions(fault))
	l := mustCreate(t, s, 1, 0)
	m := &modelLog{}
	fillLog(t, s, l, m, 20)
	v := l.View()
	l.AdvanceStart(m.end)
	hung := make(chan struct{})
	removal := fault.Inject(vfs.Rule{Ops: vfs.OpRemove, Path: "*" + logSuffix, Times: 1, Hang: hung})
	removed := make(chan struct{})
	go func() {
		defer close(removed)
		f := s.BeginFlush()
		if err := f.Run(t.Context()); err != nil {
			t.Error(err)
		}
		f.Commit()
	}()
	<-removal.Reached()
	var r Read
	if err := v.Read(&r, 0, 1, true, m.end); err != nil {
		t.Error(err)
	}
	r.Release()
	close(hung)
	<-removed
	for _, e := range s.opts.Files.files {
		if _, err := mem.Stat(e.path); err != nil {
			t.Errorf("still open: %v", err)
		}
	}
}
