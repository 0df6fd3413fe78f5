package replica

import (
	"slices"

	"chronik/cluster/shardfsm"
)

// Held is the status of a partition in a replica.
type Held uint8

// The values of Held.
const (
	Nothing   Held = iota
	Importing      // moving here (R17)
	Open
)

// Holding describes a partition in a replica.
type Holding struct {
	Held      Held
	End       int64 // offset after its last record
	EpochBase int32
	Epoch     int32 // leader epoch in the present term (R2)
}

// Term returns the shard's Raft term at the time of the holding.
func (h Holding) Term() uint64 { return uint64(h.Epoch - h.EpochBase) } //nolint:gosec // never negative (R2)

// Holding returns the current status of a partition in this replica. Goroutine-safe.
func (d *Data) Holding(partition uint64) Holding {
	if !d.isOpened() {
		return Holding{}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	p, ok := d.machine.Partition(partition)
	if !ok {
		return Holding{}
	}
	h := Holding{Held: Open, End: p.NextOffset(), EpochBase: p.EpochBase(), Epoch: p.LeaderEpoch()}
	if p.Importing() {
		h.Held = Importing
	}
	return h
}

// Moved describes a sealed partition for its destination shard.
type Moved struct {
	State []byte // for entry.Open
	Start int64  // log start offset
	End   int64
	Epoch int32 // leader epoch in the present term (R2)
}

// Moved returns the state of a partition that is sealed for a move to the id as, or false if it is
// not. Goroutine-safe.
func (d *Data) Moved(partition, as uint64) (Moved, bool) {
	if !d.isOpened() {
		return Moved{}, false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	state, ok := d.machine.EncodeMoved(nil, partition, as)
	if !ok {
		return Moved{}, false
	}
	p, _ := d.machine.Partition(partition)
	return Moved{State: state, Start: p.LogStart(), End: p.NextOffset(), Epoch: p.LeaderEpoch()}, true
}

// Sealed returns the partitions that are sealed for a move. It scans all partitions and blocks
// apply meanwhile. Goroutine-safe.
func (d *Data) Sealed() []shardfsm.Sealed {
	if !d.isOpened() {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.machine.AppendSealed(nil)
}

func (d *Data) isOpened() bool {
	select {
	case <-d.opened:
		return true
	default:
		return false
	}
}

// arrived returns ids without the partitions that are still importing.
func (d *Data) arrived(ids []uint64) []uint64 {
	return slices.DeleteFunc(slices.Clone(ids), func(id uint64) bool {
		p, ok := d.machine.Partition(id)
		return ok && p.Importing()
	})
}
