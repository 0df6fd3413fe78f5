package replica

import (
	"slices"

	"chronik/cluster/shardfsm"
)

// Producer returns a producer's current state in a partition, which is empty if it never wrote
// there. It returns false if the partition is not open here or the shard's feature level does not
// support transactions. Goroutine-safe.
func (d *Data) Producer(partition uint64, id int64) (shardfsm.ProducerInfo, bool) {
	if !d.isOpened() {
		return shardfsm.ProducerInfo{}, false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	p, ok := d.machine.Partition(partition)
	if !ok || p.Importing() || d.machine.Level() < shardfsm.TxnLevel {
		return shardfsm.ProducerInfo{}, false
	}
	info, _ := p.Producer(id)
	return info, true
}

// Producers returns the state of all producers of a partition. Goroutine-safe.
func (d *Data) Producers(partition uint64) []shardfsm.ProducerInfo {
	if !d.isOpened() {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	p, ok := d.machine.Partition(partition)
	if !ok {
		return nil
	}
	return slices.Collect(p.Producers())
}

// OldestTxn returns the producer of a partition's oldest open transaction, or false if there is
// none. Goroutine-safe.
func (d *Data) OldestTxn(partition uint64) (shardfsm.ProducerInfo, bool) {
	if !d.isOpened() {
		return shardfsm.ProducerInfo{}, false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	p, ok := d.machine.Partition(partition)
	if !ok {
		return shardfsm.ProducerInfo{}, false
	}
	id, _, open := p.OldestTxn()
	if !open {
		return shardfsm.ProducerInfo{}, false
	}
	return p.Producer(id)
}
