package partlog

import (
	"context"
	"errors"
	"syscall"
	"testing"

	"chronik/wal/vfs"
)

// badSector is a disk with one sector that cannot be read any more: each read that touches it is EIO. That is
// how disks lose data, and how file systems with checksums report it.
type badSector struct {
	vfs.FS
	path string
	at   int64
}

type badSectorFile struct {
	vfs.File
	disk *badSector
}

func (d *badSector) OpenReadWrite(name string) (vfs.File, error) {
	f, err := d.FS.OpenReadWrite(name)
	if err != nil {
		return nil, err
	}
	return &badSectorFile{f, d}, nil
}

func (f *badSectorFile) ReadAt(b []byte, off int64) (int, error) {
	if f.Name() == f.disk.path && off < f.disk.at+512 && f.disk.at < off+int64(len(b)) {
		return 0, syscall.EIO
	}
	return f.File.ReadAt(b, off)
}

// Goal: what cannot be read is damage of the partition in there, as if its bytes were wrong: it is
// reported, and mended, and the shard's other partitions go on to be written and checkpointed.
// Method: a bad sector in one partition's part of a spill file.
func TestUnreadableSectorDamagesOnePartition(t *testing.T) {
	disk := &badSector{FS: vfs.NewMem(1)}
	opts := testOptions(disk)
	s := mustOpen(t, opts)
	bad, sound := &modelLog{}, &modelLog{}
	mustAppend(t, mustCreate(t, s, 1, 0), bad, testBatch(t, 1, 800, 1000, 'b'), 0)
	mustAppend(t, mustCreate(t, s, 2, 0), sound, testBatch(t, 1, 900, 1000, 's'), 0)
	mustFlush(t, s)
	s.Close()

	s = mustOpen(t, opts, bad.durable(1), sound.durable(2))
	x := s.Log(1).View().files.spill[0]
	disk.path, disk.at = s.path(s.spillKey(x.file.seq)), x.pos+100
	if _, err := s.Log(1).Verify(context.Background(), nil); s.Log(1).Damage() == nil {
		t.Errorf("the partition does not count as damaged, so nobody mends it: %v", err)
	}
	for range 3 {
		mustAppend(t, s.Log(1), bad, testBatch(t, 1, 600, 1000, 'b'), 0)
		mustAppend(t, s.Log(2), sound, testBatch(t, 1, 600, 1000, 's'), 0)
		f := s.BeginFlush()
		if err := f.Run(context.Background()); err != nil {
			t.Fatalf("no partition of the shard can be checkpointed, which ends the node: %v", err)
		}
		f.Commit()
	}
	checkLog(t, s.Log(2), sound, 1000)
	repair(t, s.Log(1), sourceOf(bad))
	mustFlush(t, s)
	checkLog(t, s.Log(1), bad, 1000)
}

// Goal: a spill file that cannot be read at all, or the directory of a partition, or one of its
// segments, keeps neither the store from opening nor others from going on. Once it can be read
// again everything is there.
func TestUnreadableFileIsLeftAlone(t *testing.T) {
	for _, path := range []string{"*.spill", "p1", "*.log"} {
		disk := vfs.NewFault(vfs.NewMem(1))
		opts := testOptions(disk)
		s := mustOpen(t, opts)
		hit, sound := &modelLog{}, &modelLog{}
		mustAppend(t, mustCreate(t, s, 1, 0), hit, testBatch(t, 1, 1200, 1000, 'b'), 0)
		mustAppend(t, mustCreate(t, s, 2, 0), sound, testBatch(t, 1, 10, 1000, 's'), 0)
		mustFlush(t, s)
		mustAppend(t, s.Log(1), hit, testBatch(t, 1, 100, 1000, 'b'), 0)
		mustFlush(t, s)
		s.Close()

		unreadable := disk.Inject(vfs.Rule{Ops: vfs.OpRead | vfs.OpOpen | vfs.OpList, Path: path, Err: syscall.EIO})
		s = mustOpen(t, opts, hit.durable(1), sound.durable(2))
		for range 3 {
			mustAppend(t, s.Log(1), hit, testBatch(t, 1, 600, 1000, 'b'), 0)
			mustAppend(t, s.Log(2), sound, testBatch(t, 1, 600, 1000, 's'), 0)
			mustFlush(t, s)
		}
		if s.Log(1).Damage() == nil {
			t.Errorf("%s: no damage is reported", path)
		}
		s.Close()
		unreadable.Remove()
		s = mustOpen(t, opts, hit.durable(1), sound.durable(2))
		checkLog(t, s.Log(1), hit, 1000)
		checkLog(t, s.Log(2), sound, 1000)
		if damaged := s.Damaged(); len(damaged) > 0 {
			t.Errorf("%s: damaged are %v", path, damaged)
		}
	}
}

// Goal: a read error counts as damage if it comes again and again, so that who cannot read on does
// not wait for the next look at all files.
func TestReadsThatAreRefusedAgainAndAgainAreDamage(t *testing.T) {
	disk := vfs.NewFault(vfs.NewMem(1))
	s := mustOpen(t, testOptions(disk))
	l, m := mustCreate(t, s, 1, 0), &modelLog{}
	mustAppend(t, l, m, testBatch(t, 1, 1200, 1000, 'x'), 0)
	mustFlush(t, s)
	unreadable := disk.Inject(vfs.Rule{Ops: vfs.OpRead, Path: "*.log", Err: syscall.EIO})
	reads := 0
	for ; l.Damage() == nil && reads < 100; reads++ {
		if _, err := readAll(l.View(), 0, 1000); !errors.Is(err, syscall.EIO) {
			t.Fatal(err)
		}
	}
	if reads < 2 || reads == 100 {
		t.Errorf("damage after %d reads", reads)
	}
	unreadable.Remove()
	repair(t, l, nil)
	checkLog(t, l, m, 1000)
}

// Goal: a spill file that could not be read for some time costs nothing once it can be, also if its
// partition has begun further segments meanwhile.
func TestSpillFileThatCanBeReadAgain(t *testing.T) {
	disk := vfs.NewFault(vfs.NewMem(1))
	opts := testOptions(disk)
	s := mustOpen(t, opts)
	m := &modelLog{}
	mustAppend(t, mustCreate(t, s, 1, 0), m, testBatch(t, 1, 1200, 1000, 'x'), 0)
	mustFlush(t, s)
	for range 2 {
		mustAppend(t, s.Log(1), m, testBatch(t, 1, 100, 1000, 'y'), 0)
		mustFlush(t, s)
	}
	path := s.path(s.spillKey(s.Log(1).View().files.spill[0].file.seq))
	s.Close()
	unreadable := disk.Inject(vfs.Rule{Ops: vfs.OpRead, Path: path, Err: syscall.EIO})
	s = mustOpen(t, opts, m.durable(1))
	for range 3 {
		mustAppend(t, s.Log(1), m, testBatch(t, 1, 1200, 1000, 'z'), 0)
		mustFlush(t, s)
	}
	if segs := s.Log(1).View().files.segs; len(segs) < 2 || segs[0].end == segs[1].base || s.Log(1).Damage() == nil {
		t.Errorf("%+v: %v", segs, s.Log(1).Damage())
	}
	s.Close()
	unreadable.Remove()
	for range 2 {
		s = mustOpen(t, opts, m.durable(1))
		checkLog(t, s.Log(1), m, 1000)
		mustAppend(t, s.Log(1), m, testBatch(t, 1, 100, 1000, 'x'), 0)
		mustFlush(t, s)
		if damaged := s.Damaged(); len(damaged) > 0 {
			t.Error(s.Log(1).Damage())
		}
		s.Close()
	}
}
