package simulation

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"chronik/cluster/metafsm"
	"chronik/protocol/batch"
)

// The topics of the keyed workload. Each has one partition.
const (
	topicChangelog = "changelog" // always compacted
	topicJournal   = "journal"   // always accepts DeleteRecords
)

// keyedStream is the random stream that selects the seeds of the keyed workload and their topic
// configurations. It is separate so that it does not change the other choices of a seed.
const keyedStream = 21326

// keyedConfig is the configuration of one topic of the keyed workload and of its producers.
type keyedConfig struct {
	topic            string
	compact, deletes bool // cleanup.policy
	deleteRetention  time.Duration
	logAppendTime    bool
	untimed          int // percentage of the batches whose records have no timestamp
	codec            batch.Codec
	other            []metafsm.Override
}

// drillPlan is the outline of a drill. It depends on the seed alone, not on the order of events, so that
// a seed keeps its scenario when the product changes.
type drillPlan struct {
	absent       bool // the replica that is left behind is down; otherwise only its cleaner is stalled
	snapshot     bool // it returns by a snapshot, not by the Raft log
	repairLeader bool // the leader that sends the snapshot has just been repaired
	suspend      bool // compaction stops once the replicas differ, so that copies stay as they arrived
	then         drillStep
}

// drillStep is what happens when all nodes are back.
type drillStep uint8

const (
	thenNothing     drillStep = iota
	thenMove                  // the node that was behind begins a move, and another one completes it
	thenRepair                // a compacted replica is repaired from the uncompacted one
	thenRepairStale           // the uncompacted replica is repaired from a compacted one
)

func drawDrill(draw *rand.Rand) drillPlan {
	p := drillPlan{suspend: draw.IntN(5) > 0}
	if draw.IntN(5) < 2 {
		p.absent, p.snapshot, p.repairLeader = true, true, draw.IntN(4) > 0
		p.then = oneOf(draw, thenNothing, thenNothing, thenNothing, thenMove)
	} else {
		p.absent = draw.IntN(2) == 0
		p.then = oneOf(draw, thenMove, thenMove, thenMove, thenRepair, thenRepair, thenRepairStale)
	}
	return p
}

// drawKeyed returns the topics of the keyed workload and its drill for one seed in four, and no topics
// for the others.
func drawKeyed(seed uint64) ([]keyedConfig, drillPlan) {
	draw := rand.New(rand.NewPCG(seed, keyedStream))
	if draw.IntN(4) != 0 {
		return nil, drillPlan{}
	}
	topics := []keyedConfig{
		{topic: topicChangelog, compact: true, deletes: draw.IntN(4) == 0},
		{topic: topicJournal, compact: draw.IntN(2) == 0, deletes: true},
	}
	for i := range topics {
		c := &topics[i]
		c.deleteRetention = oneOf(draw, 0, time.Millisecond, 100*time.Millisecond, 400*time.Millisecond)
		c.logAppendTime = draw.IntN(4) == 0
		c.untimed = oneOf(draw, 0, 0, 30, 100)
		c.codec = oneOf(draw, batch.None, batch.None, batch.None, batch.Snappy)
		c.other = []metafsm.Override{
			{Key: dirtyRatio, Value: oneOf(draw, "0", "0", "0.01", "0.2")},
			{Key: "segment.ms", Value: oneOf(draw, "50", "300", "604800000", "604800000")},
		}
		if draw.IntN(3) == 0 {
			c.other = append(c.other, metafsm.Override{Key: "min.compaction.lag.ms", Value: "200"})
		} else if draw.IntN(3) == 0 {
			c.other = append(c.other, metafsm.Override{Key: "max.compaction.lag.ms", Value: "500"})
		}
	}
	return topics, drawDrill(draw)
}

// dirtyRatio is the configuration key by which a drill suspends compaction.
const dirtyRatio = "min.cleanable.dirty.ratio"

func oneOf[T any](draw *rand.Rand, values ...T) T { return values[draw.IntN(len(values))] }

// overrides returns the topic's configuration. The segment size is a node setting (weather.segments),
// because segment.bytes cannot be small enough.
func (c *keyedConfig) overrides() []metafsm.Override {
	policy, timestamps := "compact,delete", "CreateTime"
	if !c.deletes {
		policy = "compact"
	} else if !c.compact {
		policy = "delete"
	}
	if c.logAppendTime {
		timestamps = "LogAppendTime"
	}
	all := slices.Concat([]metafsm.Override{
		{Key: "cleanup.policy", Value: policy},
		{Key: "delete.retention.ms", Value: strconv.FormatInt(c.deleteRetention.Milliseconds(), 10)},
		{Key: "message.timestamp.type", Value: timestamps},
	}, c.other)
	slices.SortFunc(all, func(a, b metafsm.Override) int { return strings.Compare(a.Key, b.Key) })
	return all
}
