package handlers

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	metering "chronik/actors/serve/quota"
	"chronik/actors/shards/commit"
	"chronik/cluster/metafsm"
	"chronik/cluster/quota"
	"chronik/protocol"
	"chronik/protocol/batch"
)

// meter is the quota state of a connection. It belongs to the reader goroutine.
type meter struct {
	metering.Meter
	// serving is set while the handler serves a request that quotas apply to.
	serving bool
	// waited is the part of the current request's time that request_percentage does not count.
	waited time.Duration
	// rejected is set from a Produce request that the quota rejected until one that it accepts.
	rejected bool
}

// Unmuted reports whether an API is exempt from quotas, so that a throttled client can authenticate
// and stays in its group. It implements conn.Options.Unmuted.
func Unmuted(key protocol.APIKey) bool {
	return key == protocol.Heartbeat || key == protocol.ConsumerGroupHeartbeat ||
		key == protocol.ApiVersions || key == protocol.SaslHandshake || key == protocol.SaslAuthenticate
}

// serveMetered serves a request in a cluster that has quotas.
func (h *Handler) serveMetered(r *conn.Request, api *API, index *quota.Index) error {
	c, l := r.Conn, localOf(r.Conn) // r is recycled after its response
	if l.meter == nil {
		l.meter = new(meter)
	}
	m := l.meter
	m.Bind(h.opts.Quotas, index, c.User(), r.Header.ClientID)
	m.serving = true
	defer func() { m.serving = false }()
	if !m.Limited(quota.RequestPercentage) {
		return h.serve(r, api)
	}
	c.Mute(m.Request())
	start := time.Now()
	m.waited = 0
	err := h.serve(r, api)
	m.Spent(time.Since(start) - m.waited)
	return err
}

// meterOf returns the meter of the request that is being served, or nil if its client has no quota
// for the key. Call it on the connection's goroutine.
func meterOf(r *conn.Request, key quota.Key) *meter {
	if l, ok := r.Conn.Local.(*local); ok && l.meter != nil && l.meter.serving && l.meter.Limited(key) {
		return l.meter
	}
	return nil
}

// wait is a time in a handler that does not count as request time.
type wait struct {
	m     *meter // nil if the client has no request_percentage
	start time.Time
}

func beginWait(r *conn.Request) wait {
	if m := meterOf(r, quota.RequestPercentage); m != nil {
		return wait{m, time.Now()}
	}
	return wait{}
}

func (w wait) end() {
	if w.m != nil {
		w.m.waited += time.Since(w.start)
	}
}

// setThrottle tells the client how long its connection is muted (KIP-219).
func setThrottle(r *conn.Request, resp kmsg.Response) {
	if ms := r.Conn.MutedMs(); ms > 0 && !Unmuted(r.Header.Key) {
		if t, ok := resp.(kmsg.SetThrottleResponse); ok {
			t.SetThrottle(ms)
		}
	}
}

// hold delays a request, in steps, so that a change of the quota ends the wait.
func (m *meter) hold(r *conn.Request, key quota.Key, d time.Duration) error {
	for end := time.Now().Add(d); d > 0 && m.Held(key, min(d, time.Second)); d = time.Until(end) {
		m.waited += min(d, time.Second)
		if err := r.Hold(min(d, time.Second)); err != nil {
			return err
		}
	}
	return nil
}

const overProduceQuota = "the client exceeds its producer_byte_rate quota; retry later"

var errSilentOverQuota = errors.New("produce with acks=0: " + overProduceQuota)

// throttle charges a Produce request, or sets c.overQuota. An error closes the connection.
func (c *produceCall) throttle(m *meter) error {
	const headerBytes = 14 // without the client id
	r, silent := c.r, c.req.Acks == 0
	bytes := headerBytes + len(r.Header.ClientID) + len(r.Body)
	var v metering.Verdict
	if m.rejected && !silent && c.behindRejected() {
		v = m.RejectProduce()
	} else {
		v = m.Produce(bytes, silent)
	}
	r.Conn.Linger(silent)
	switch {
	case v.Hold == 0:
	case r.ParkThrottled():
		if err := m.hold(r, quota.ProducerByteRate, v.Hold); err != nil {
			m.Refund(bytes)
			return err
		}
	case v.Hold > metering.PauseMax:
		m.Refund(bytes)
		v = m.RejectProduce()
	default: // no memory to wait before the request: wait after it
		v.Pause += v.Hold
	}
	switch m.rejected = v.Rejected; {
	case !v.Rejected:
		r.Conn.Mute(m.Paused(v))
	case silent:
		return errSilentOverQuota
	default:
		r.Conn.Mute(v.Pause)
	}
	c.overQuota = v.Rejected
	return nil
}

// behindRejected reports whether an idempotent producer sent the request before it learned that an
// earlier batch was rejected. Such a request cannot be appended, and charging it could keep the
// client in debt whenever the earlier batch returns.
func (c *produceCall) behindRejected() bool {
	image := c.h.opts.Metadata.Image()
	for i := range c.req.Topics {
		rt := &c.req.Topics[i]
		t := topicOf(image, rt.Name, rt.ID)
		for _, p := range rt.Partitions {
			if t != nil && len(p.Records) >= batch.HeaderSize && c.h.missed.Before(commit.Origin{Topic: t.ID, Partition: p.Index}, p.Records) {
				return true
			}
		}
	}
	return false
}

// rejectOverQuota rejects one batch with an error that makes clients retry it.
func (c *produceCall) rejectOverQuota(p *producePart, t *metafsm.Topic, rp *protocol.ProducePartition) {
	if t != nil && rp.Index >= 0 && int(rp.Index) < len(t.Partitions) {
		c.h.missed.Note(commit.Origin{Topic: t.ID, Partition: rp.Index}, rp.Records)
	}
	p.resp.ErrorCode, p.resp.ErrorMessage = kerr.RequestTimedOut.Code, overProduceQuota // not counted as a fault
}

// throttle applies the consumer's quota to a decoded fetch: it lowers the size of the response, or
// withholds its records.
func (c *fetchCall) throttle(m *meter) error {
	v, maxBytes := m.Fetch()
	c.req.MaxBytes = min(c.req.MaxBytes, maxBytes)
	if c.withheld = v.Rejected; c.withheld {
		c.req.MaxWaitMs = 0
		c.r.Conn.Mute(v.Pause)
	}
	if v.Hold == 0 || !c.r.ParkThrottled() {
		return nil
	}
	c.turn.end() // the read takes it again
	return m.hold(c.r, quota.ConsumerByteRate, v.Hold)
}

// charge charges the response of a fetch, if there is a meter. The size of its fields other than
// records is estimated, because the encoding needs the throttle time.
func (c *fetchCall) charge(m *meter) {
	if m == nil || c.withheld {
		return
	}
	const headerBytes, topicBytes, partitionBytes = 20, 20, 40
	bytes := headerBytes + int(c.held)
	for i := range c.resp.Topics {
		bytes += topicBytes + partitionBytes*len(c.resp.Topics[i].Partitions)
	}
	c.r.Conn.Mute(m.Fetched(bytes))
}

// The first versions whose clients know THROTTLING_QUOTA_EXCEEDED (KIP-599).
const (
	createTopicsThrottledFrom     = 6
	deleteTopicsThrottledFrom     = 5
	createPartitionsThrottledFrom = 3
)

// mutate runs a change that creates or deletes partitions of a topic, under the client's
// controller_mutation_rate. Versions below rejectFrom are only muted afterwards.
func (h *Handler) mutate(r *conn.Request, topic string, rejectFrom int16, validateOnly bool, change func() itemResult) itemResult {
	m := meterOf(r, quota.ControllerMutationRate)
	if m == nil || validateOnly {
		return change()
	}
	if r.Header.Version >= rejectFrom {
		if v := m.Mutate(); v.Rejected {
			r.Conn.Mute(v.Pause)
			return rejection(kerr.ThrottlingQuotaExceeded, "The client exceeds its controller_mutation_rate quota. Retry after the throttle time.")
		}
	}
	before := 0
	if t := h.opts.Metadata.Image().Topic(topic); t != nil && r.Header.Key == protocol.CreatePartitions {
		before = len(t.Partitions)
	}
	res := change()
	if res.err == nil && res.topic != nil {
		r.Conn.Mute(m.Mutated(max(len(res.topic.Partitions)-before, 0)))
	}
	return res
}
