package partlog

import (
	"testing"

	"chronik/wal/vfs"
)

// Goal: what was appended is read back from memory, spill files and segments,
// and after a reopen. Method: three partitions of different speed, a flush
// after each round, reads with several sizes.
func TestAppendFlushReopen(t *testing.T) {
	mem := vfs.NewMem(1)
	s := mustOpen(t, testOptions(mem))
	models := map[uint64]*modelLog{}
	for id := uint64(1); id <= 3; id++ {
		mustCreate(t, s, id, 0)
		models[id] = &modelLog{}
	}
	check := func() {
		t.Helper()
		for id, m := range models {
			for _, n := range []int{1, 500, 1 << 20} {
				checkLog(t, s.Log(id), m, n)
			}
		}
	}
	for round := range 30 {
		for id := uint64(1); id <= 3; id++ {
			for i := range int(id*id) - 1 + round%2 {
				mustAppend(t, s.Log(id), models[id], testBatch(t, 3, 30+i, int64(round*10), byte(id)), int32(round/10))
			}
		}
		check()
		mustFlush(t, s)
		check()
		if got := s.opts.Budget.Used(); got != 0 {
			t.Fatalf("round %d: %d bytes of tail after commit", round, got)
		}
		if n := len(s.spills); n > s.opts.MaxSpillFiles+1 {
			t.Fatalf("%d spill files", n)
		}
		if round%5 == 4 {
			var durable []Durable
			for id, m := range models {
				durable = append(durable, m.durable(id))
			}
			s.Close()
			s = mustOpen(t, testOptions(mem), durable...)
			check()
		}
	}
}
