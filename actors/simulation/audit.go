package simulation

import (
	"maps"
	"slices"

	"chronik/cluster/replica"
	"chronik/protocol/batch"
	"chronik/wal"
	"chronik/wal/partlog"
)

// A running node serves from its in-memory view of its files; only a start relies on the files
// alone. Few runs restart at a moment when the two differ. A checkpoint that follows a disk fault
// is therefore audited: the disk is cloned, the clone is crashed, and the replica is opened on it.

// shaken schedules an audit of each replica's next checkpoint.
func (n *node) shaken() { n.troubled, n.audited = true, nil }

// checkpointed is called when a replica's checkpoint is durable.
func (n *node) checkpointed(shard uint64) {
	if shard == metaShard || n.rotten == nil && (!n.troubled || slices.Contains(n.audited, shard)) {
		return
	}
	n.audited = append(n.audited, shard)
	n.after(0, "audit", func() { n.audit(shard) })
}

// audit checks that a start would find everything that the checkpoint references, and no removed
// record.
func (n *node) audit(shard uint64) {
	live := n.Shards.Replica(shard)
	if live == nil || n.peer(shard) == nil || n.peer(shard).id != live.ReplicaID() || n.peer(shard).disk.image != nil {
		return // it is being removed, or a start would install a snapshot first
	}
	n.w.counts["checkpoint audited"]++
	disk := n.mem.Clone()
	disk.CrashTorn()
	again := replica.NewData(replica.DataOptions{ShardID: shard, ReplicaID: live.ReplicaID(), FS: disk, Dir: n.Dir.Replicas(), Log: noLog{}})
	if err := again.Load(); err != nil {
		n.w.failf("%s: a start after this checkpoint would fail: %v", n.name, err)
		return
	}
	_, _ = again.Open(nil) // only Load can fail
	defer again.Close()    //nolint:errcheck // its disk is thrown away
	found := n.readAll(again, " by a start after this checkpoint")
	if n.rotten != nil {
		return // reading would reveal corruption that the node must find on its own
	}
	for _, id := range slices.Sorted(maps.Keys(found)) {
		l := live.Log(id)
		if l == nil || l.Damage() != nil {
			continue
		}
		v := l.View()
		has := n.offsetsOf(id, v, "")
		for _, offset := range found[id] {
			if _, ok := slices.BinarySearch(has, offset); !ok && offset >= v.LogStart() {
				n.w.failf("%s: offset %d of %s is gone, and a start after this checkpoint would bring it back", n.name, offset, n.PartitionName(id))
			}
		}
	}
}

// readAll reads what a replica has, and returns the offsets of the records by partition.
func (n *node) readAll(d *replica.Data, when string) map[uint64][]int64 {
	found := make(map[uint64][]int64)
	if s := n.Image.Load().Shard(d.ShardID()); s != nil {
		for _, id := range slices.Sorted(s.Partitions()) {
			if l := d.Log(id); l != nil {
				found[id] = n.offsetsOf(id, l.View(), when)
			}
		}
	}
	return found
}

// offsetsOf returns the offsets of a log's records. Only corrupted ranges may be unreadable.
func (n *node) offsetsOf(partition uint64, v *partlog.View, when string) (offsets []int64) {
	var read partlog.Read
	defer read.Release()
	for next := v.LogStart(); next < v.HighWatermark(); next = max(next+1, read.Next) {
		if err := v.Read(&read, next, 8<<10, true, v.HighWatermark()); err != nil && !n.rotten.excuses(partition, next, err) && !n.rebuilds(partition, err) {
			n.w.failf("%s: offset %d of %s, which was not corrupted, cannot be read%s: %v", n.name, next, n.PartitionName(partition), when, err)
			return offsets
		}
		for _, buf := range read.Bufs {
			for b, rest, err := batch.Next(buf); err == nil; b, rest, err = batch.Next(rest) {
				for r, err := range batch.Records(b) {
					if err != nil {
						panic(err)
					}
					offsets = append(offsets, r.Offset)
				}
			}
		}
	}
	return offsets
}

// noLog is a write-ahead log with no entries after the checkpoint.
type noLog struct{}

// SetCheckpoint implements replica.Log.
func (noLog) SetCheckpoint(_, _, _ uint64) {}

// Snapshot implements replica.Log.
func (noLog) Snapshot(_, _ uint64) wal.SnapshotRecord { return wal.SnapshotRecord{} }

// LastIndex implements replica.Log.
func (noLog) LastIndex(_, _ uint64) uint64 { return 0 }

// ReadCommands implements replica.Log.
func (noLog) ReadCommands(_, _, _, _ uint64, _ func(uint64, []byte) error) error {
	return wal.ErrNotRetained
}
