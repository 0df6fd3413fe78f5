package raft

import (
	"sync"
	"time"

	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"
	"github.com/lni/dragonboat/v4/statemachine"

	"chronik/wal"
)

// pacedLog is the log store that Dragonboat uses. A leader reads the next batch of entries for a
// lagging follower on every append, commit and heartbeat response. Unlimited batches would take
// disk, network and CPU from clients, so [catchUpPace] limits their size.
type pacedLog struct {
	*wal.LogStore
	host *Host
}

// Factory returns a factory that hands this store to Dragonboat.
func (l *pacedLog) Factory() config.LogDBFactory { return pacedLogFactory{l} }

type pacedLogFactory struct{ l *pacedLog }

func (f pacedLogFactory) Name() string { return f.l.Name() }

func (f pacedLogFactory) Create(cfg config.NodeHostConfig, cb config.LogDBCallback, dirs, low []string) (raftio.ILogDB, error) {
	if _, err := f.l.LogStore.Factory().Create(cfg, cb, dirs, low); err != nil {
		return nil, err
	}
	return f.l, nil
}

// SaveRaftState implements raftio.ILogDB. It returns when the updates are
// durable.
func (l *pacedLog) SaveRaftState(updates []pb.Update, worker uint64) error {
	for i := range updates {
		l.host.dropped(updates[i].DroppedEntries)
	}
	defer l.host.begin(worker).end()
	return l.host.deferDiskFull(l.LogStore.SaveRaftState(updates, worker))
}

// SaveSnapshots implements raftio.ILogDB. Dragonboat panics if a snapshot that it considers saved
// is missing, so a full disk is reported as a stopped snapshot.
func (l *pacedLog) SaveSnapshots(updates []pb.Update) error {
	err := l.LogStore.SaveSnapshots(updates)
	if err != nil && l.host.deferDiskFull(err) == nil {
		return statemachine.ErrSnapshotStopped
	}
	return err
}

// Close implements raftio.ILogDB.
func (l *pacedLog) Close() error { return l.host.deferDiskFull(l.LogStore.Close()) }

// IterateEntries implements raftio.ILogDB. Reads of entries that the local replica has yet to apply
// are not paced.
func (l *pacedLog) IterateEntries(ents []pb.Entry, size, shardID, replicaID, low, high, maxSize uint64) ([]pb.Entry, uint64, error) {
	s := l.host.shard(shardID)
	limit := maxSize
	paced := high > low+1 && s != nil && s.leads() && low <= s.applied()
	if paced {
		more := l.host.catchUp(s, shardID, low, high)
		if more == 0 {
			return ents, maxSize + 1, nil // more entries exist, but none may be read now
		}
		limit = min(maxSize, size+more)
	}
	before := len(ents)
	ents, after, err := l.LogStore.IterateEntries(ents, size, shardID, replicaID, low, high, limit)
	if err != nil {
		return nil, 0, l.host.fromDisk(err)
	}
	if paced {
		l.host.pace.spend(after - size)
	}
	if n := uint64(len(ents) - before); n > 0 && n < high-low && after > limit {
		// A size above maxSize tells Dragonboat that there are more entries. It then drops the last
		// entry, so append a placeholder.
		return append(ents, pb.Entry{}), maxSize + 1, nil
	}
	return ents, after, nil
}

const (
	// catchUpPercent is the catch-up rate as a percentage of the append rate. Above 100, followers
	// gain on the leader.
	catchUpPercent = 150
	// catchUpBytesPerSecond is the minimum catch-up rate.
	catchUpBytesPerSecond = 16 << 20
	// catchUpBurst limits the accumulated budget and the size of one batch.
	catchUpBurst = 4 << 20
	// catchUpPiece is the minimum budget for sending a batch.
	catchUpPiece = catchUpBurst / 2
	// catchUpWindow limits the bytes in flight to a follower. A message that overflows the link or
	// the follower is lost, which invalidates all later ones.
	catchUpWindow = 2 * catchUpBurst
	// catchUpIdle is the time without appends after which pacing stops, because no client would be
	// delayed.
	catchUpIdle = time.Second
	// catchUpStuck is the time without commits after which pacing stops for a shard with
	// uncommitted entries, because its quorum needs the follower.
	catchUpStuck = 200 * time.Millisecond
	// catchUpFew is the lag, in entries, below which a shard neither waits for its turn nor delays
	// others. Healthy followers lag this much occasionally.
	catchUpFew = 32
	// catchUpLook is the interval at which appended bytes are counted.
	catchUpLook = 10 * time.Millisecond
	// catchUpTurn is how long a shard keeps its turn after its last read.
	catchUpTurn = 300 * time.Millisecond
)

// catchUp returns how many bytes may be read of the entries [low, high) of a shard
// that is led here, for a follower that is behind.
func (h *Host) catchUp(s *shard, shardID, low, high uint64) uint64 {
	if h.opts.Log.BytesBetween(shardID, s.replicaID, s.matchBelow(low), low-1) > catchUpWindow {
		return 0
	}
	now := time.Now()
	if h.isStuck(s, shardID, now) {
		return catchUpBurst
	}
	return h.pace.limit(now, shardID, high-low, h.appendedBytes)
}

// appendedBytes returns how many bytes were appended to the logs of the shards
// that are led here.
func (h *Host) appendedBytes() (sum uint64) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	for id, s := range h.shards {
		if s.leads() {
			sum += h.opts.Log.AppendedBytes(id, s.replicaID)
		}
	}
	return sum
}

// catchUpPace is the node's read budget for lagging followers. It serves one shard at a time, the
// one with the smallest lag: sharing the budget would let no follower catch up, and each shard that
// has caught up costs its clients less.
type catchUpPace struct {
	mu       sync.Mutex
	looked   time.Time
	appended uint64    // at that time
	since    time.Time // when appended was last seen to change
	bytes    int64     // remaining budget; negative after a large entry
	asking   map[uint64]asking
}

// asking is a shard with a lagging follower.
type asking struct {
	at    time.Time
	lacks uint64 // entries
}

// limit returns the maximum size of the next read for a shard whose follower lags by lacks entries.
func (p *catchUpPace) limit(now time.Time, shardID, lacks uint64, appended func() uint64) uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now.Sub(p.looked) >= catchUpLook {
		p.earn(now, appended())
	}
	if now.Sub(p.since) > catchUpIdle {
		return catchUpBurst
	}
	if lacks < catchUpFew {
		return uint64(max(p.bytes, 0))
	}
	if p.asking == nil {
		p.asking = make(map[uint64]asking)
	}
	p.asking[shardID] = asking{now, lacks}
	for id, a := range p.asking {
		if now.Sub(a.at) > catchUpTurn {
			delete(p.asking, id)
		} else if a.lacks < lacks {
			return 0
		}
	}
	if p.bytes < catchUpPiece {
		return 0
	}
	return uint64(p.bytes)
}

func (p *catchUpPace) earn(now time.Time, appended uint64) {
	delta := int64(appended - min(appended, p.appended)) // appended decreases when a leadership is lost
	p.bytes = min(catchUpBurst, p.bytes+max(
		int64(min(now.Sub(p.looked), time.Second).Seconds()*catchUpBytesPerSecond),
		delta*catchUpPercent/100,
	))
	if appended != p.appended {
		p.since = now
	}
	p.looked, p.appended = now, appended
}

// spend notes how many bytes were read.
func (p *catchUpPace) spend(bytes uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.bytes = max(p.bytes-int64(bytes), -catchUpBurst)
}
