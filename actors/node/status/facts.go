package status

import (
	"maps"
	"slices"
	"strings"
	"time"

	"chronik/actors/health/doctor"
	"chronik/actors/node/core"
	"chronik/cluster/groupfsm"
	"chronik/cluster/metafsm"
)

// facts collects the node's health facts. It never waits for an actor or a peer.
func (x *Monitor) facts() *doctor.Facts {
	f := &doctor.Facts{
		Now: x.Work.Now(), Disk: x.diskFacts(), Groups: x.groupFacts(), Unready: x.unready(), Node: x.ID(), WithoutThem: x.RecoveryAdvice(x.Dir.Path),
	}
	for _, a := range x.System.Backlogs(doctor.HotAfter) {
		f.Actors = append(f.Actors, doctor.Actor{Name: a.Ref.Name(), Cause: a.Cause, Waited: max(a.Waited, a.Busy)})
	}
	for _, b := range x.Unreached() {
		f.Unreached = append(f.Unreached, doctor.Peer{ID: b.ID, Name: core.LabelOf(b), Via: x.Leaders.Via(x.ID(), b.ID)})
	}
	x.more(f)
	image, now := x.Image.Load(), x.System.Elapsed()
	f.Names, f.Members, f.Racks = doctor.NamesOf(image), x.members(image), doctor.RacksOf(image)
	if x.judged != image {
		x.judged, x.unworkable = image, doctor.Unworkable(image)
	}
	f.Unworkable = x.unworkable
	for _, s := range image.Shards() {
		p, told := x.Progress(s.ID)
		sh := doctor.Shard{Shard: x.shardStatus(image, s, p, told)}
		if sh.Leader < 0 {
			sh.Leaderless, sh.Lost = doctor.Leaderless(&sh.Shard, func(node int32) bool {
				n := image.Broker(node)
				there := n != nil && n.BootEpoch != 0 && x.Leaders.Reaches(x.ID(), node)
				if !there {
					sh.Away = append(sh.Away, node)
				}
				return there
			})
			slices.Sort(sh.Away)
		}
		if told {
			sh.Faults = doctor.Offline(&sh.Shard, f.Names)
		}
		if q, here := x.Shards.Hosted(s.ID); here && q.Role.Oldest() != 0 {
			sh.Waited = now - q.Role.Oldest()
		}
		f.Shards = append(f.Shards, sh)
	}
	f.Clock, f.Transactions, f.Compaction = x.clockFacts(), x.txnFacts(f.Now), x.Stalls.List()
	return f
}

// diskFacts reports the mean fsync time since the last check, or the previous value if there was no
// fsync.
func (x *Monitor) diskFacts() doctor.Disk {
	st, now := x.Log.Stats(), x.Work.Now()
	probing, probed := x.probe.look(now)
	n := st.Syncs - x.syncs
	switch {
	case n > 0:
		x.fsync = (st.SyncTime - x.synced) / time.Duration(n)
	case probed > 0:
		x.fsync = probed
	}
	x.probe.idle++
	if n > 0 || probed > 0 || st.Writing > 0 || probing > 0 {
		x.probe.idle = 0
	}
	if x.probe.idle >= probeEvery || x.probe.idle > 0 && x.fsync >= doctor.FsyncLimit {
		x.startProbe(now)
	}
	x.syncs, x.synced = st.Syncs, st.SyncTime
	return doctor.Disk{Full: x.DiskFull(), Fsync: x.fsync, Writing: max(st.Writing, probing)}
}

// groupFacts compares the groups' committed offsets with the ends of the partitions hosted here.
// Other partitions are not checked.
func (x *Monitor) groupFacts() (out []doctor.Group) {
	x.mu.Lock()
	all := slices.Concat(slices.Collect(maps.Values(x.standings))...)
	x.mu.Unlock()
	image := x.Image.Load()
	for _, s := range all {
		g := doctor.Group{Status: s}
		for _, c := range s.Quiet {
			if end, ok := x.endOf(image, c.TopicPartition); ok && end > c.Offset {
				g.Behind = append(g.Behind, c)
			}
		}
		if s.State != groupfsm.Stable || len(g.Behind) > 0 {
			out = append(out, g)
		}
	}
	return out
}

func (x *Monitor) endOf(image *metafsm.Image, tp groupfsm.TopicPartition) (int64, bool) {
	t := image.Topic(tp.Topic)
	if t == nil || tp.Partition < 0 || int(tp.Partition) >= len(t.Partitions) {
		return 0, false
	}
	h := x.Table.Get(t.Partitions[tp.Partition].ID)
	if h == nil || h.Log() == nil {
		return 0, false
	}
	return h.Log().View().HighWatermark(), true
}

// clockFacts compares the system clock with the peers' clocks and reports a jump.
func (x *Monitor) clockFacts() doctor.Clock {
	x.Clock.Check(x.Living, len(x.Image.Load().Brokers()))
	if j := x.Clock.Jump(); j != nil {
		return doctor.Clock{Ahead: j.By, Since: j.Since}
	}
	return doctor.Clock{}
}

// delayOf returns the delay that this node adds to the shards it leads.
func delayOf(f *doctor.Facts) time.Duration {
	delay := max(f.Disk.Fsync, f.Disk.Writing, f.Unready)
	if f.Disk.Full {
		delay = max(delay, fullDelay)
	}
	for _, a := range f.Actors {
		if class, _, _ := strings.Cut(a.Name, "/"); a.Waited >= doctor.StuckAfter && slices.Contains(leading, class) {
			delay = max(delay, a.Waited)
		}
	}
	return delay
}

// leading are the actor classes whose backlog degrades a leader.
var leading = []string{"commit", "partition", "coordinator", "metadata", "replicas"}

// unready returns the longest time for which a shard has been led here without being ready. Only
// the monitor's job calls it.
func (x *Monitor) unready() (longest time.Duration) {
	now := x.Work.Now()
	since := make(map[uint64]time.Time)
	for _, id := range x.Shards.NotReady() {
		if q, here := x.Shards.Hosted(id); !here || !q.Role.Load().Local {
			continue
		}
		since[id] = now
		if before, ok := x.unserved[id]; ok {
			since[id] = before
		}
		longest = max(longest, now.Sub(since[id]))
	}
	x.unserved = since
	return longest
}

// fullDelay is the delay that a node with a full disk reports, so that any node with free space is
// a better leader.
const fullDelay = time.Hour
