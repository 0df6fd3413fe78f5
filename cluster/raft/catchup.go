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

// pacedLog is the log store as Dragonboat sees it. A leader reads from it what
// a follower lacks that is behind: each time it appends or commits something,
// and with each answered heartbeat, it sends the next piece. Unbounded pieces
// would take disk, network and processors from the clients, so a piece is as
// large as [catchUpPace] permits.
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

// SaveSnapshots implements raftio.ILogDB. Dragonboat looks for what it takes for saved, and panics
// without it, so that a snapshot for which there is no room counts as given up.
func (l *pacedLog) SaveSnapshots(updates []pb.Update) error {
	err := l.LogStore.SaveSnapshots(updates)
	if err != nil && l.host.deferDiskFull(err) == nil {
		return statemachine.ErrSnapshotStopped
	}
	return err
}

// Close implements raftio.ILogDB.
func (l *pacedLog) Close() error { return l.host.deferDiskFull(l.LogStore.Close()) }

// IterateEntries implements raftio.ILogDB. What this replica itself has not applied
// yet is not paced: it reads that to apply it.
func (l *pacedLog) IterateEntries(ents []pb.Entry, size, shardID, replicaID, low, high, maxSize uint64) ([]pb.Entry, uint64, error) {
	s := l.host.shard(shardID)
	limit := maxSize
	paced := high > low+1 && s != nil && s.leads() && low <= s.applied()
	if paced {
		more := l.host.catchUp(s, shardID, low, high)
		if more == 0 {
			return ents, maxSize + 1, nil // there is more, though not now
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
		// A size above maxSize tells Dragonboat that there is more. It leaves out the
		// last entry then, which is to be none that was read.
		return append(ents, pb.Entry{}), maxSize + 1, nil
	}
	return ents, after, nil
}

const (
	// catchUpPercent is how many bytes of old entries may go to followers for each
	// hundred that are appended meanwhile. Above 100 they come nearer.
	catchUpPercent = 150
	// catchUpBytesPerSecond may go in any case.
	catchUpBytesPerSecond = 16 << 20
	// catchUpBurst bounds what may be saved up, and what goes at a time.
	catchUpBurst = 4 << 20
	// catchUpPiece is how much must have been saved up for a piece to go.
	catchUpPiece = catchUpBurst / 2
	// catchUpWindow is how much may be on its way to a follower. What is sent beyond
	// what links and the follower take in is lost, and all behind it with it.
	catchUpWindow = 2 * catchUpBurst
	// catchUpIdle is how long nothing must have been appended for the pace not to
	// hold, because no client is in the way.
	catchUpIdle = time.Second
	// catchUpStuck is how long nothing must have been committed of what is appended
	// for the pace not to hold for a shard, because its majority needs the follower.
	catchUpStuck = 200 * time.Millisecond
	// catchUpFew entries are sent out of turn, and keep nobody waiting: a follower
	// lacks so many now and then.
	catchUpFew = 32
	// catchUpLook is how often appended bytes are counted.
	catchUpLook = 10 * time.Millisecond
	// catchUpTurn is how long a shard that does not ask keeps others waiting.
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

// catchUpPace is what may be read of all logs for followers that are behind. It
// serves one shard at a time, the one that lacks the fewest entries: followers of
// all at once would hardly come nearer, and each shard that is level costs its
// clients less.
type catchUpPace struct {
	mu       sync.Mutex
	looked   time.Time
	appended uint64    // by then
	since    time.Time // when appended was last seen to change
	bytes    int64     // left; below 0 after a long entry
	asking   map[uint64]asking
}

// asking is a shard with a follower that is behind.
type asking struct {
	at    time.Time
	lacks uint64 // entries
}

// limit returns how many bytes the next read may have of a shard of which a
// follower lacks so many entries.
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
	delta := int64(appended - min(appended, p.appended)) // less if another shard is led no more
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
