package handlers

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/actors/serve/conn"
	"chronik/actors/shards/commit"
	"chronik/actors/shards/partition"
	"chronik/cluster/metafsm"
	"chronik/cluster/quota"
	"chronik/cluster/topicconfig"
	"chronik/protocol"
	"chronik/protocol/batch"
	"chronik/wal/partlog"
)

// fetchCall is a Fetch request in progress on its connection's goroutine. Calls are pooled, so an
// idle connection holds none.
type fetchCall struct {
	h    *Handler
	r    *conn.Request
	req  protocol.FetchRequest
	resp protocol.FetchResponse
	enc  protocol.FetchResponseEncoder

	wanted    []*sessionPartition // what to read, in order
	oneShot   session             // partitions of a fetch without a session
	reads     []partlog.Read      // one per wanted
	responses []protocol.FetchPartitionResponse
	aborted   []batch.AbortedTxn
	held      int64  // this call's share of Handler.unsent
	release   func() // c.done, made once
	listener  string // on which the request arrived
	confirmed leadership
	withheld  bool // the client's quota allows no records
	turn      turn // held for wideFrom partitions or more, except while waiting

	watches []*watchGroup
	wake    chan struct{}
	gone    chan struct{}
	shared  bool // a commit queue refers to it
	timer   *time.Timer
}

// watchGroup watches the requested partitions of one shard.
type watchGroup struct {
	commit.Watch
	handles []*partition.Handle
	rack    bool // followers serve the request, too
}

func newFetchCall() any {
	c := &fetchCall{wake: make(chan struct{}, 1), gone: make(chan struct{}, 1)}
	c.release = c.done
	return c
}

// fetch serves Fetch.
//
// It reads the partitions' published views without locks. Only waiting for data sends a message,
// one per shard. It responds immediately if it has min.bytes, an error, or a partition with more
// records than fit, or if it may not wait. Otherwise it responds when commits bring enough data or
// max.wait passes. An empty response means no data: every failure is a partition error. A consumer
// that names its rack is redirected to a follower there, which serves what it has applied.
//
// Version notes: v7 has incremental sessions (KIP-227), v9 leader epochs, v11 the rack (KIP-392),
// v12 diverging epochs, v13 topic ids (KIP-516), v16 leaders' endpoints (KIP-951).
func (h *Handler) fetch(r *conn.Request) error {
	c := h.fetches.Get().(*fetchCall)
	c.h, c.r, c.listener, c.confirmed, c.withheld = h, r, r.Conn.Listener(), leadership{}, false
	if len(r.Body) >= wideFrom*partitionBytes {
		if err := c.turn.take(r.Conn.Context(), h.turns); err != nil {
			h.fetches.Put(c)
			return err
		}
	}
	if err := protocol.DecodeFetchRequest(&c.req, r.Header.Version, r.Body); err != nil {
		c.turn.end()
		h.fetches.Put(c)
		return &conn.ProtocolError{Err: err}
	}
	m := meterOf(r, quota.ConsumerByteRate)
	if m != nil {
		if err := c.throttle(m); err != nil {
			c.done()
			return err
		}
	}
	s, kerror := h.openSession(r, c)
	if kerror != nil {
		c.resp = protocol.FetchResponse{ErrorCode: h.count(kerror), Topics: c.resp.Topics[:0]}
		return c.send(r)
	}
	c.wanted = s.order(c.wanted[:0])
	sending := false
	defer func() {
		if !sending {
			c.turn.end()
			c.hold(0) // a panic is unwinding
		}
	}()
	began := time.Now()
	deadline := began.Add(time.Duration(c.req.MaxWaitMs) * time.Millisecond)
	for late := false; ; {
		if len(c.wanted) >= wideFrom {
			if err := c.turn.take(r.Conn.Context(), h.turns); err != nil {
				sending = true
				c.done()
				return err
			}
		}
		if c.readAll() || len(c.wanted) == 0 || late || !time.Now().Before(deadline) {
			break
		}
		if !r.Park(int64(len(c.wanted)) * waitingBytes) {
			r.Conn.Pause(min(time.Until(deadline), crowdedPause))
			break
		}
		wide := c.shrink()
		c.turn.end()
		if late = !c.wait(r.Conn.Context(), deadline); late && !wide {
			break
		}
		c.releaseReads()
	}
	c.respond(s, began)
	c.nameLeaders(c.listener)
	c.charge(m)
	sending = true
	return c.send(r)
}

const (
	// partitionBytes is the smallest encoding of a partition in a request.
	partitionBytes = 16
	// waitingBytes is what a fetch holds for each of its partitions while it waits.
	waitingBytes = 192
	// crowdedPause is how long a connection is not read after a fetch had no memory to wait. The
	// client receives an empty response and fetches again.
	crowdedPause = 5 * time.Second
)

// fetchBuffers is the memory that a fetch needs only while it reads and responds.
type fetchBuffers struct {
	reads     []partlog.Read
	responses []protocol.FetchPartitionResponse
}

// shrink releases the buffers of a wide fetch before it waits, and reports whether it did.
func (c *fetchCall) shrink() bool {
	if len(c.wanted) < wideFrom {
		return false
	}
	c.releaseReads()
	clear(c.responses)
	c.h.buffers.Put(&fetchBuffers{c.reads, c.responses})
	c.reads, c.responses = nil, nil
	return true
}

// growBuffers sizes the buffers for n partitions.
func (c *fetchCall) growBuffers(n int) {
	if cap(c.reads) < n {
		if room, ok := c.h.buffers.Get().(*fetchBuffers); ok {
			c.reads, c.responses = room.reads, room.responses
		}
	}
	if cap(c.reads) < n {
		c.reads = make([]partlog.Read, n)
		c.responses = make([]protocol.FetchPartitionResponse, n)
	}
	c.reads, c.responses = c.reads[:n], c.responses[:n]
}

func (c *fetchCall) encode(r *conn.Request) ([][]byte, error) {
	defer c.turn.end()
	c.resp.ThrottleMs = r.Conn.MutedMs()
	return c.enc.Encode(r.Header.CorrelationID, r.Header.Version, &c.resp)
}

func (c *fetchCall) send(r *conn.Request) error {
	bufs, err := c.encode(r)
	if err != nil {
		c.done()
		return &conn.ProtocolError{Err: err}
	}
	r.RespondBuffers(bufs, c.release)
	return nil
}

// done finishes the call once the response is written. The call then references no log memory.
func (c *fetchCall) done() {
	c.enc.Reset()
	c.releaseReads()
	clear(c.responses)
	clear(c.wanted)
	c.oneShot.clear()
	c.r = nil
	if !c.shared {
		c.h.fetches.Put(c)
	}
}

func (c *fetchCall) releaseReads() {
	for i := range c.reads {
		c.reads[i].Release()
	}
	c.hold(0)
}

// A response stays in memory until the client reads it, and Kafka's consumer does so only after
// processing earlier records. Each response therefore gets a share of the remaining memory, but
// always enough for a few batches.
const (
	responseShare      = 4
	responseBytesLeast = 64 << 10
)

// reserve reserves and returns the bytes of records that the response may have. Only a single
// larger batch may exceed them.
func (c *fetchCall) reserve() int {
	cfg := &c.h.opts.Config
	share := max((cfg.ResponseBytes-c.h.unsent.Load())/responseShare, responseBytesLeast)
	room := min(int(c.req.MaxBytes), cfg.FetchBytesMax, int(share))
	c.hold(int64(max(room, 0)))
	return room
}

// hold sets the bytes of records that the call keeps in memory.
func (c *fetchCall) hold(bytes int64) {
	c.h.unsent.Add(bytes - c.held)
	c.held = bytes
}

// readAll reads what all wanted partitions have, within the byte limits. It reports
// whether the response need not wait for more.
func (c *fetchCall) readAll() (enough bool) {
	c.growBuffers(len(c.wanted))
	image := c.h.opts.Metadata.Image()
	room := c.reserve()
	least := min(int(c.req.MinBytes), room)
	bytes := 0
	for i, p := range c.wanted {
		out := &c.responses[i]
		*out = protocol.FetchPartitionResponse{
			Index: p.index, HighWatermark: -1, LastStableOffset: -1, LogStartOffset: -1, PreferredReadReplica: -1,
			Aborted: out.Aborted[:0],
		}
		kerror := c.read(image, p, out, &c.reads[i], room, bytes == 0 && !c.withheld)
		if kerror != nil {
			out.ErrorCode = kerror.Code
			enough = enough || kerror != kerr.OffsetNotAvailable // a follower will have it soon
			continue
		}
		enough = enough || out.DivergingEpoch != nil || out.PreferredReadReplica >= 0
		read := &c.reads[i]
		enough = enough || c.backlogged(read, out)
		bytes += read.Bytes
		if read.Cut && room < int(p.maxBytes) {
			// The next fetch starts here. Searching the other partitions for a smaller batch would
			// cost a file read each.
			room = 0
			continue
		}
		room -= read.Bytes
	}
	c.hold(int64(bytes))
	return enough || bytes >= least
}

// backlogged reports whether a byte limit kept readable records out of a partition's
// response. Waiting for min.bytes would only slow down a consumer that is behind.
func (c *fetchCall) backlogged(read *partlog.Read, out *protocol.FetchPartitionResponse) bool {
	end := out.HighWatermark
	if c.req.IsolationLevel == readCommitted {
		end = out.LastStableOffset
	}
	return read.Cut || read.Bytes > 0 && read.Next < end
}

// The first versions of Fetch whose clients know KAFKA_STORAGE_ERROR and zstd (KIP-110).
const (
	storageErrorFrom = 6
	fetchZstdFrom    = 10
)

// read fills in the response for one partition. first allows one batch above the limits, so that a
// large batch cannot block a consumer indefinitely.
func (c *fetchCall) read(image *metafsm.Image, p *sessionPartition, out *protocol.FetchPartitionResponse, dst *partlog.Read, room int, first bool) *kerr.Error {
	p.handle, p.seen = nil, -1
	t := topicOf(image, p.name, p.id)
	asReplica := c.req.ReplicaID >= 0 // needs CLUSTER_ACTION instead of topic permissions
	if asReplica && !c.mayFollow() {
		return kerr.TopicAuthorizationFailed
	}
	if t == nil && c.r.Header.Version >= topicIDFrom {
		return kerr.UnknownTopicID
	}
	if !asReplica && !c.h.mayUse(c.r, image, toRead, t, p.name) {
		return kerr.TopicAuthorizationFailed
	}
	hd, role, l, kerror := c.findReplica(t, p.index)
	if kerror == nil {
		kerror = checkEpoch(hd, role, p.leaderEpoch)
	}
	if kerror == kerr.KafkaStorageError && c.r.Header.Version < storageErrorFrom {
		kerror = kerr.NotLeaderForPartition
	}
	if kerror != nil {
		return kerror
	}
	if t.Config.Compression == topicconfig.CompressionZstd && c.r.Header.Version < fetchZstdFrom {
		return kerr.UnsupportedCompressionType
	}
	v := l.View()
	if role.Local && p.offset > v.HighWatermark() {
		if !c.leads(hd.Shard) {
			return kerr.NotLeaderForPartition
		}
		v = l.View()
	}
	p.handle, p.seen = hd, v.HighWatermark()
	if !role.Local && p.offset > v.HighWatermark() {
		return kerr.OffsetNotAvailable // the follower is behind, or the leader will reject the offset
	}
	out.HighWatermark, out.LastStableOffset, out.LogStartOffset = v.HighWatermark(), v.LastStable(), v.LogStart()
	limit := v.HighWatermark()
	if c.req.IsolationLevel == readCommitted {
		limit = v.LastStable()
		if out.Aborted == nil {
			out.Aborted = []protocol.AbortedTransaction{}
		}
	} else {
		out.Aborted = nil
	}
	if p.lastEpoch >= 0 && p.offset >= v.LogStart() { // nothing can diverge below the log start
		if epoch, end := v.EndOffsetForEpoch(p.lastEpoch); epoch < p.lastEpoch || end < p.offset {
			out.DivergingEpoch = &protocol.EpochEndOffset{Epoch: epoch, EndOffset: end}
			return nil
		}
	}
	if p.offset < v.LogStart() || p.offset > v.HighWatermark() {
		out.HighWatermark, out.LastStableOffset, out.LogStartOffset = -1, -1, -1
		return kerr.OffsetOutOfRange
	}
	if role.Local {
		if out.PreferredReadReplica = c.preferred(image, hd); out.PreferredReadReplica >= 0 {
			return nil
		}
	}
	if room <= 0 && !first || p.offset >= limit {
		return nil
	}
	if err := c.readRecords(v, p.offset, max(min(room, int(p.maxBytes)), 0), first, dst, out); err != nil {
		return codeOf(err)
	}
	out.Records = dst.Bufs
	return nil
}

// mayFollow reports whether the client may fetch as a Kafka replica.
func (c *fetchCall) mayFollow() bool {
	a := c.h.permissionsOf(c.r)
	return a.mayToCluster(toActForCluster)
}

// readRecords reads up to the limit of the isolation level, and lists the aborted transactions that
// have records in the response.
func (c *fetchCall) readRecords(v *partlog.View, from int64, maxBytes int, first bool, dst *partlog.Read, out *protocol.FetchPartitionResponse) (err error) {
	if c.req.IsolationLevel != readCommitted {
		return v.Read(dst, from, maxBytes, first, v.HighWatermark())
	}
	c.aborted, err = v.ReadCommitted(dst, c.aborted, from, maxBytes, first)
	for i := range c.aborted {
		out.Aborted = append(out.Aborted, protocol.AbortedTransaction{
			ProducerID: c.aborted[i].ProducerID, FirstOffset: c.aborted[i].FirstOffset,
		})
	}
	return err
}

// leadership caches the leadership confirmations of one fetch.
type leadership struct {
	of map[uint64]bool // by shard
	by time.Time       // the deadline for all of them
}

// leads confirms with a quorum that this node still leads a shard and has all its records (R7). A
// deposed leader with a hung disk may not know that it was deposed. If it returned
// OFFSET_OUT_OF_RANGE, the consumer would reset its offset and repeat or skip records.
func (c *fetchCall) leads(shardID uint64) bool {
	a := &c.confirmed
	if a.of == nil {
		a.of, a.by = make(map[uint64]bool), time.Now().Add(confirmTimeoutMs*time.Millisecond)
	}
	leads, asked := a.of[shardID]
	if !asked {
		ctx, cancel := context.WithDeadline(c.r.Conn.Context(), a.by)
		defer cancel()
		c.turn.end() // the next read takes it again
		leads = c.h.opts.Shards.ReadIndex(ctx, shardID) == nil
		a.of[shardID] = leads
	}
	return leads
}

// wait blocks the connection until one of the wanted partitions changes. It returns false at the
// deadline or when the connection closes.
func (c *fetchCall) wait(ctx context.Context, deadline time.Time) bool {
	defer beginWait(c.r).end()
	left := time.Until(deadline)
	if left <= 0 {
		return false
	}
	select {
	case <-c.wake:
	default:
	}
	groups := c.register()
	if c.timer == nil {
		c.timer = time.NewTimer(left)
	} else {
		c.timer.Reset(left)
	}
	defer c.timer.Stop()
	again := false
	select {
	case <-c.wake:
		again = true
	case <-c.timer.C:
	case <-ctx.Done():
	}
	c.withdraw(groups)
	return again
}

// withdrawLimit is how long commit queues may take to remove a watch.
const withdrawLimit = time.Second

// withdraw removes all watches. If a queue hangs, it keeps the memory that it references and the
// call is not reused.
func (c *fetchCall) withdraw(groups []*watchGroup) {
	if cap(c.gone) < len(groups) {
		c.gone = make(chan struct{}, len(groups))
	}
	for _, g := range groups {
		g.handles[0].Queue.Send(&commit.Unwatch{Watch: &g.Watch, Gone: c.gone})
	}
	c.timer.Reset(withdrawLimit)
	for range groups {
		select {
		case <-c.gone:
		case <-c.timer.C:
			c.watches, c.gone, c.shared = nil, nil, true
			return
		}
	}
}

// register sends one Watch per shard.
func (c *fetchCall) register() []*watchGroup {
	used := 0
	for _, p := range c.wanted {
		if p.handle == nil {
			continue
		}
		g := c.groupOf(used, p.handle)
		if g == nil {
			if used == len(c.watches) {
				g = new(watchGroup)
				g.Wake = c.wakeUp
				g.Current = g.current
				c.watches = append(c.watches, g)
			}
			g = c.watches[used]
			g.Partitions, g.Seen, g.handles = g.Partitions[:0], g.Seen[:0], g.handles[:0]
			g.rack = c.inOwnRack()
			used++
		}
		g.Partitions = append(g.Partitions, p.handle.ID)
		g.Seen = append(g.Seen, p.seen)
		g.handles = append(g.handles, p.handle)
	}
	for _, g := range c.watches[:used] {
		g.Ascending = slices.IsSorted(g.Partitions)
		g.handles[0].Queue.Send(&g.Watch)
	}
	return c.watches[:used]
}

func (c *fetchCall) groupOf(used int, hd *partition.Handle) *watchGroup {
	for _, g := range c.watches[:used] {
		if g.handles[0].Shard == hd.Shard {
			return g
		}
	}
	return nil
}

func (c *fetchCall) wakeUp() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

func (g *watchGroup) current(i int) int64 {
	role := g.handles[i].Role.Load()
	if l := g.handles[i].Log(); l != nil && (role.Ready || g.rack && !role.Local && role.Leader != 0) {
		return l.View().HighWatermark()
	}
	return -1
}

// respond builds the response: all partitions for a full fetch, the changed ones for an incremental
// fetch.
func (c *fetchCall) respond(s *session, began time.Time) {
	c.resp = protocol.FetchResponse{SessionID: s.id, Topics: c.resp.Topics[:0]}
	kept, failed := 0, false
	for i, p := range c.wanted {
		out := &c.responses[i]
		failed = failed || isClusterFault(out.ErrorCode)
		if out.ErrorCode != 0 {
			c.h.metrics.errors.WithLabelValues(kerr.TypedErrorForCode(out.ErrorCode).Message).Inc()
		}
		if read := &c.reads[i]; read.Bytes > 0 {
			c.h.metrics.fetchedB.Add(float64(read.Bytes))
			p.handle.Traffic.BytesOut.Add(int64(read.Bytes))
			p.handle.Traffic.RecordsOut.Add(read.Next - p.offset)
		}
		c.note(p, out, &c.reads[i], began)
		if !s.include(p, out, &c.reads[i]) {
			continue
		}
		c.responses[kept] = *out
		if n := len(c.resp.Topics); n == 0 || !p.sameTopic(&c.resp.Topics[n-1]) {
			c.resp.Topics = append(c.resp.Topics, protocol.FetchTopicResponse{Name: p.name, ID: p.id})
		}
		t := &c.resp.Topics[len(c.resp.Topics)-1]
		first := kept - len(t.Partitions)
		kept++
		t.Partitions = c.responses[first:kept]
	}
	s.answered()
	c.h.answered(c.r, failed)
}
