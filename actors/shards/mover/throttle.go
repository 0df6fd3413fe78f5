package mover

import (
	"math"
	"time"

	"chronik/cluster/metafsm"
	"chronik/cluster/topicconfig"
)

// unthrottled is the rate of a move that no broker configuration limits.
const unthrottled = math.MaxInt64

// throttles returns the import rate of each throttled move on one node, in bytes per second, by new
// ID. The rate is the lowest among the brokers in the topic's throttled replica lists: source
// brokers count as leaders, target brokers as followers (KIP-73). The nodes that drive throttled
// moves share the rate, because all of them may send records to the same broker.
func throttles(image *metafsm.Image) map[uint64]int64 {
	var out map[uint64]int64
	drivers := make(map[int32]bool)
	for _, m := range image.Moves() {
		rate := throttleOf(image, m)
		if rate == unthrottled {
			continue
		}
		if out == nil {
			out = make(map[uint64]int64)
		}
		out[m.NewID] = rate
		if rs := image.Shard(m.To).Replicas; len(rs) > 0 {
			drivers[rs[0].NodeID] = true // the preferred leader
		}
	}
	for id, rate := range out {
		out[id] = rate / int64(max(1, len(drivers)))
	}
	return out
}

func throttleOf(image *metafsm.Image, m *metafsm.Move) int64 {
	t := image.TopicByID(m.Topic)
	rate := int64(unthrottled)
	for _, side := range []struct {
		shard  uint64
		listed string
		limit  func(*topicconfig.Dynamic) topicconfig.Optional[int64]
	}{
		{m.From, topicconfig.LeaderThrottled, func(d *topicconfig.Dynamic) topicconfig.Optional[int64] { return d.LeaderRate }},
		{m.To, topicconfig.FollowerThrottled, func(d *topicconfig.Dynamic) topicconfig.Optional[int64] { return d.FollowerRate }},
	} {
		list, _ := t.Override(side.listed)
		if list == "" {
			continue
		}
		for _, r := range image.Shard(side.shard).Replicas {
			if topicconfig.Throttles(list, m.Index, r.NodeID) {
				rate = min(rate, side.limit(new(image.BrokerSettings(r.NodeID))).Or(unthrottled))
			}
		}
	}
	return rate
}

// clock paces imports to a byte rate.
type clock struct{ free time.Time }

// longestPause ensures that a move progresses, however low its rate.
const longestPause = time.Hour

func (c *clock) spend(now time.Time, bytes, perSecond int64) {
	if c.free.Before(now) {
		c.free = now
	}
	pause := float64(bytes) / float64(max(perSecond, 1)) * float64(time.Second)
	c.free = c.free.Add(time.Duration(min(pause, float64(longestPause))))
}
