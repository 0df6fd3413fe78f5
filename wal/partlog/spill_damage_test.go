package partlog

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/wal/vfs"
)

// countReadable counts the batches of a log that can be read.
func countReadable(l *Log, m *modelLog) (n int) {
	var r Read
	defer r.Release()
	for _, at := range m.bases {
		if l.View().Read(&r, at, 1, true, math.MaxInt64) == nil && r.Bytes > 0 {
			n++
		}
	}
	return n
}

// Goal: one wrong bit in a spill file's directory or footer costs no record, and the file is not
// deleted. Method: flip each bit in turn.
func TestBitInSpillDirectoryCostsNothing(t *testing.T) {
	disk := vfs.NewMem(1)
	s := mustOpen(t, testOptions(disk))
	m := &modelLog{}
	m.append(testBatch(t, 1, 100, 1000, 'x'), 0)
	var durable []Durable
	for id := uint64(1); id <= 5; id++ {
		mustAppend(t, mustCreate(t, s, id, 0), &modelLog{}, testBatch(t, 1, 100, 1000, 'x'), 0)
		durable = append(durable, m.durable(id))
	}
	mustFlush(t, s)
	path := s.path(s.spillKey(1))
	s.Close()
	info, err := disk.Stat(path)
	require.NoError(t, err)
	for at := info.Size - spillFooter - 5*spillEntryBytes; at < info.Size; at++ {
		if version := at - (info.Size - spillFooter + 24); version >= 0 && version < 4 {
			continue // refused, see TestNewerSpillVersionIsRefused
		}
		for bit := range 8 {
			disk := disk.Clone()
			flipBit(t, disk, path, at, bit)
			s := mustOpen(t, testOptions(disk), durable...)
			for id := uint64(1); id <= 5; id++ {
				checkLog(t, s.Log(id), m, 1000)
			}
			if damaged := s.Damaged(); len(damaged) > 0 {
				t.Fatalf("bit %d of byte %d: damaged are %v", bit, at, damaged)
			}
			s.Close()
		}
	}
}

// Goal: where more of a directory is damaged, only the partitions whose entries are hit lose
// something, and none gets the records of another. Method: give entries other bytes, also such
// that fit another partition.
func TestDamagedSpillEntriesHurtOnlyTheirPartitions(t *testing.T) {
	disk := vfs.NewMem(1)
	s := mustOpen(t, testOptions(disk))
	models := map[uint64]*modelLog{}
	for id := uint64(1); id <= 8; id++ {
		models[id] = &modelLog{}
		mustAppend(t, mustCreate(t, s, id, 0), models[id], testBatch(t, 1, 50, 1000, byte(id)), 0)
	}
	mustFlush(t, s)
	path := s.path(s.spillKey(1))
	s.Close()
	content := readWhole(t, disk, path)
	entry := func(i int) int64 { return int64(len(content)) - spillFooter - int64(8-i)*spillEntryBytes }
	flipBit(t, disk, path, entry(1)+7, 0)  // 2 is 3 now, which has the same offsets
	flipBit(t, disk, path, entry(5)+31, 2) // the position of 6
	s = mustOpen(t, testOptions(disk), func() (d []Durable) {
		for id, m := range models {
			d = append(d, m.durable(id))
		}
		return d
	}()...)
	for id, m := range models {
		damaged, ok := readsOnlyTruth(s.Log(id), m)
		if hit := id == 2 || id == 3 || id == 6; !ok || damaged && !hit {
			t.Errorf("partition %d: damaged %t, reads the truth %t", id, damaged, ok)
		}
	}
}

// Goal: of batches in spill files only the damaged one is lost when the partition grows and they
// move to a segment. Method: flip a bit in the third of five, each in a file of its own or all in
// one extent.
func TestBitInSpilledBatchCostsOneBatch(t *testing.T) {
	for _, flushes := range []bool{true, false} {
		disk := vfs.NewMem(1)
		opts := testOptions(disk)
		opts.MaxSpillFiles = 100
		s := mustOpen(t, opts)
		l, m := mustCreate(t, s, 1, 0), &modelLog{}
		for range 5 {
			mustAppend(t, l, m, testBatch(t, 1, 50, 1000, 'x'), 0)
			if flushes {
				mustFlush(t, s)
			}
		}
		mustFlush(t, s)
		x := l.View().files.spill[0]
		at := x.pos + 2*int64(len(m.batches[0]))
		if flushes {
			x = l.View().files.spill[2]
			at = x.pos
		}
		flipBit(t, disk, s.path(s.spillKey(x.file.seq)), at+90, 1)
		if n := countReadable(l, m); n != 4 {
			t.Fatalf("%d of 5 batches can be read", n)
		}
		mustAppend(t, l, m, testBatch(t, 1, 900, 1000, 'x'), 0)
		for range 2 {
			mustFlush(t, s)
			if n := countReadable(l, m); n != 5 || l.Damage() == nil {
				t.Errorf("%d of the 5 sound batches can be read after the next checkpoint, damage: %v", n, l.Damage())
			}
			s.Close()
			s = mustOpen(t, opts, m.durable(1))
			l = s.Log(1)
		}
		repair(t, l, sourceOf(m))
		checkLog(t, l, m, 1000)
	}
}

// Goal: a lost spill file takes only what it held. Method: a partition has one batch in each of
// five, and one of them is gone.
func TestLostSpillFileTakesOnlyItsBatches(t *testing.T) {
	for lost := range 5 {
		disk := vfs.NewMem(1)
		opts := testOptions(disk)
		opts.MaxSpillFiles = 100
		s := mustOpen(t, opts)
		l, m := mustCreate(t, s, 1, 0), &modelLog{}
		for range 5 {
			mustAppend(t, l, m, testBatch(t, 1, 50, 1000, 'x'), 0)
			mustFlush(t, s)
		}
		file := l.View().files.spill[lost].file
		s.Close()
		require.NoError(t, disk.Remove(s.path(s.spillKey(file.seq))))
		s = mustOpen(t, opts, m.durable(1))
		l = s.Log(1)
		names, err := disk.List(s.spillDir())
		if n := countReadable(l, m); n != 4 || len(names) != 4 || l.Damage() == nil {
			t.Errorf("without file %d: %d of the 4 sound batches can be read, %d of their files are left: %v, damage: %v", lost, n, len(names), err, l.Damage())
		}
		for range 3 {
			mustAppend(t, l, m, testBatch(t, 1, 400, 1000, 'x'), 0)
			mustFlush(t, s)
			if n := countReadable(l, m); n != len(m.bases)-1 {
				t.Errorf("without file %d: %d of %d batches can be read after a checkpoint", lost, n, len(m.bases))
			}
		}
		repair(t, l, sourceOf(m))
		checkLog(t, l, m, 1000)
	}
}
