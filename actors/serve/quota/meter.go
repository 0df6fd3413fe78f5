package quota

import (
	"math"
	"time"

	"chronik/cluster/quota"
)

const (
	// PauseMax is the longest pause, well below the request timeouts of clients. A request that
	// arrives while more is owed is rejected. Otherwise every new connection would get a free one.
	PauseMax = 10 * time.Second
	// pauseMin is the shortest pause. Smaller debts accumulate.
	pauseMin = 10 * time.Millisecond
	// requestPauseMax is the longest pause for request time, as in Kafka.
	requestPauseMax = time.Second
	// holdFrom is the debt from which a connection's first request is held until it is paid.
	holdFrom = time.Second
	// silentHoldMax is the longest hold for the first acks=0 request of a connection.
	silentHoldMax = time.Minute
	// requestCost is the estimate for what a request takes outside its handler.
	requestCost = 25 * time.Microsecond
	// requestTimeMax bounds the time charged for one request, which may include unmeasured waits.
	requestTimeMax = 20 * time.Millisecond
)

// Meter accounts for the requests of one connection and caches their buckets. It belongs to one
// goroutine. The zero value needs [Meter.Bind]. It allocates only when the client id changes, for
// a new bucket, and when a client begins to be throttled.
type Meter struct {
	m       *Manager
	index   *quota.Index
	names   [quota.NumTypes]string
	entries [quota.NumKeys]*quota.Entry
	buckets [quota.NumKeys]*bucket
	// told is set once the connection has had a request for the key, and with it any pause.
	told [quota.NumKeys]bool
	// until is when the latest pause for the key ends.
	until [quota.NumKeys]time.Duration
}

// Verdict is the decision on a request.
type Verdict struct {
	// Rejected means that the request is not carried out and was not charged.
	Rejected bool
	// Hold is how long the request waits before it is carried out; see [Meter.Held].
	Hold time.Duration
	// Pause is how long the connection is muted afterwards.
	Pause time.Duration
}

// Bind sets the client of the next request. A null client id is the empty one.
func (c *Meter) Bind(m *Manager, index *quota.Index, user string, clientID []byte) {
	clientID = clientID[:min(len(clientID), quota.MaxNameBytes+1)] // still longer than any entity's
	if c.m == nil || c.names[quota.User] != user || c.names[quota.ClientID] != string(clientID) {
		*c = Meter{m: m, names: [quota.NumTypes]string{quota.User: user, quota.ClientID: string(clientID)}}
	}
	if c.index != index {
		c.index, c.entries = index, index.ForClient(user, c.names[quota.ClientID])
	}
}

// Limited reports whether the client has a quota for the key.
func (c *Meter) Limited(key quota.Key) bool { return c.entries[key] != nil }

// cost returns the time in which the quota allows an amount.
func (c *Meter) cost(key quota.Key, amount float64) time.Duration {
	rate := c.entries[key].Limits[key]
	if key == quota.RequestPercentage {
		amount *= 100 // seconds, against a rate in percent
	}
	return time.Duration(math.Copysign(min(math.Abs(amount)/rate*float64(time.Second), float64(debtMax)), amount))
}

// charge adds an amount to the key's bucket and returns the debt before and after.
func (c *Meter) charge(key quota.Key, amount float64) (before, after time.Duration) {
	now, cost, most := c.m.now(), c.cost(key, amount), debtMax
	if key == quota.RequestPercentage {
		most = PauseMax // nothing is rejected, so the debt could grow without limit
	}
	for b, ok := c.buckets[key], false; !ok; b = nil {
		if b == nil || b.shared || b.entry != c.entries[key] {
			b = c.m.bucket(c.entries[key], key, c.names, now)
			c.buckets[key] = b
		}
		before, after, ok = b.add(now, cost, most)
	}
	if amount > 0 && key <= quota.ConsumerByteRate {
		c.buckets[key].series.bytes.Add(amount)
	}
	return before, after
}

func (c *Meter) debt(key quota.Key) time.Duration {
	debt, _ := c.charge(key, 0)
	return debt
}

// pause returns the pause for a debt, and records it.
func (c *Meter) pause(key quota.Key, debt time.Duration) time.Duration {
	if debt < pauseMin {
		return 0
	}
	pause := min(debt, PauseMax)
	if now := c.m.now(); now+pause > c.until[key] {
		c.buckets[key].series.throttled.Add((now + pause - max(now, c.until[key])).Seconds())
		c.until[key] = now + pause
		c.m.history.note(c, key, pause)
	}
	return pause
}

// reject rejects a request. The pause varies, so that it is not always the same connections of a
// budget that return when the debt has fallen.
func (c *Meter) reject(key quota.Key, debt time.Duration) Verdict {
	c.buckets[key].series.rejected.Inc()
	const step = PauseMax / 2 * 618 / 1000 // the golden ratio spreads successive values evenly
	jitter := time.Duration(c.m.rejections.Add(1)%1000) * step % (PauseMax / 2)
	return Verdict{Rejected: true, Pause: c.pause(key, min(debt, PauseMax-jitter))}
}

// first reports whether this is the connection's first request for the key.
func (c *Meter) first(key quota.Key) bool {
	told := c.told[key]
	c.told[key] = true
	return !told
}

// Produce decides on a Produce request and charges it. Its pause begins with [Meter.Paused].
//
// A silent request (acks=0) cannot be retried, so it is held instead of rejected. Only a new
// connection is turned away, because the connections of departed producers would accumulate.
func (c *Meter) Produce(bytes int, silent bool) Verdict {
	const key = quota.ProducerByteRate
	first := c.first(key)
	if debt := c.debt(key); !silent && debt > PauseMax || first && debt > silentHoldMax {
		return c.reject(key, debt)
	}
	before, after := c.charge(key, float64(bytes))
	if before > holdFrom && (first || silent) {
		return Verdict{Hold: before, Pause: min(after-before, PauseMax)}
	}
	return Verdict{Pause: min(max(after, 0), PauseMax)}
}

// Paused records the pause of an accepted Produce request, and returns what is to be applied.
func (c *Meter) Paused(v Verdict) time.Duration { return c.pause(quota.ProducerByteRate, v.Pause) }

// RejectProduce rejects a Produce request for a reason of the caller's.
func (c *Meter) RejectProduce() Verdict {
	return c.reject(quota.ProducerByteRate, c.debt(quota.ProducerByteRate))
}

// Refund takes back the charge for a Produce request that was not carried out.
func (c *Meter) Refund(bytes int) { c.charge(quota.ProducerByteRate, -float64(bytes)) }

// Held records that a request is about to be held for d. It returns false if the quota has changed,
// which ends the hold.
func (c *Meter) Held(key quota.Key, d time.Duration) bool {
	if c.m.opts.Index().ForClient(c.names[quota.User], c.names[quota.ClientID])[key] != c.entries[key] {
		return false
	}
	c.pause(key, d)
	return true
}

// Fetch decides on a Fetch request, and returns one second's worth of bytes as the limit of its
// response. An accepted fetch returns at least one batch, however large, and is charged afterwards.
func (c *Meter) Fetch() (v Verdict, maxBytes int32) {
	const key = quota.ConsumerByteRate
	first, debt := c.first(key), c.debt(key)
	if debt > PauseMax {
		return c.reject(key, debt), 0
	}
	if first && debt > holdFrom {
		v.Hold = debt
	}
	return v, int32(min(c.entries[key].Limits[key], math.MaxInt32))
}

// Fetched charges a Fetch response and returns the pause.
func (c *Meter) Fetched(bytes int) time.Duration {
	_, debt := c.charge(quota.ConsumerByteRate, float64(bytes))
	return c.pause(quota.ConsumerByteRate, debt)
}

// Request charges the constant part of a request's time and returns the pause.
func (c *Meter) Request() time.Duration {
	_, debt := c.charge(quota.RequestPercentage, requestCost.Seconds())
	return c.pause(quota.RequestPercentage, min(debt, requestPauseMax))
}

// Spent charges the time that a request took in its handler. The next request gets the pause.
func (c *Meter) Spent(d time.Duration) {
	c.charge(quota.RequestPercentage, min(max(d, 0), requestTimeMax).Seconds())
}

// Mutate decides on creating or deleting partitions. As in Kafka, any number is accepted while
// nothing is owed.
func (c *Meter) Mutate() Verdict {
	if debt := c.debt(quota.ControllerMutationRate); debt >= pauseMin {
		return c.reject(quota.ControllerMutationRate, debt)
	}
	return Verdict{}
}

// Mutated charges created or deleted partitions and returns the pause.
func (c *Meter) Mutated(partitions int) time.Duration {
	_, debt := c.charge(quota.ControllerMutationRate, float64(partitions))
	return c.pause(quota.ControllerMutationRate, debt)
}
