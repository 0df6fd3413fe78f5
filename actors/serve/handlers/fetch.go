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
	"chronik/cluster/topicconfig"
	"chronik/protocol"
	"chronik/protocol/batch"
	"chronik/wal/partlog"
)

// fetchCall is a fetch request being answered on its connection's goroutine.
// Its memory is reused by other requests: a connection without one holds none.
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
	held      int64  // what they count for in Handler.unsent
	release   func() // c.done, made once
	listener  string // that the request came through
	confirmed leadership
	turn      turn // from wideFrom partitions on, but not while it waits

	watches []*watchGroup
	wake    chan struct{}
	gone    chan struct{}
	shared  bool // a commit queue refers to it
	timer   *time.Timer
}

// watchGroup is the interest in the partitions of one shard.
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

// fetch serves Fetch 4-18.
//
// Behavior: data is read from the partitions' published views without a lock;
// only waiting for data is a message, one per shard. A fetch is answered
// immediately if there are min.bytes, an error, a partition with more records than
// fit, or it may not wait; otherwise when a commit
// brings enough, or when max.wait has passed. An empty answer means that there
// was no data; whatever failed is an error of its partition. A consumer that names
// its rack is sent to a follower there, which serves what it has applied.
//
// Version notes: v7 has incremental sessions (KIP-227), v9 leader epochs, v11 the
// rack (KIP-392), v12 diverging epochs, v13 topic ids (KIP-516), v16 leaders' endpoints (KIP-951).
func (h *Handler) fetch(r *conn.Request) error {
	c := h.fetches.Get().(*fetchCall)
	c.h, c.r, c.listener, c.confirmed = h, r, r.Conn.Listener(), leadership{}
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
			c.hold(0) // a panic is on its way to the connection
		}
	}()
	deadline := time.Now().Add(time.Duration(c.req.MaxWaitMs) * time.Millisecond)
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
		late = !c.wait(r.Conn.Context(), deadline)
		if late && !wide {
			break
		}
		c.releaseReads()
	}
	c.respond(s)
	c.nameLeaders(c.listener)
	sending = true
	return c.send(r)
}

const (
	// partitionBytes is the least that a partition has in a request.
	partitionBytes = 16
	// waitingBytes is what a fetch holds for each of its partitions while it waits.
	waitingBytes = 192
	// crowdedPause is how long the connection of a fetch rests that would wait and for
	// which there is no memory. Its client gets an empty answer and asks again.
	crowdedPause = 5 * time.Second
)

// fetchBuffers is what a fetch needs only while it reads and answers.
type fetchBuffers struct {
	reads     []partlog.Read
	responses []protocol.FetchPartitionResponse
}

// shrink gives memory back before a fetch of many partitions waits. It tells if it did.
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

// growBuffers sees to it that n partitions can be read.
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

// done ends the call once the response is written. Nothing refers to the logs' memory any
// more then.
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

// Responses stay in memory until their clients take them, which is when Kafka's consumer
// has processed all that it got before. So none gets more than a part of the memory that
// is left for them; a few batches it always gets.
const (
	responseShare      = 4
	responseBytesLeast = 64 << 10
)

// reserve returns how many bytes of records the response may have, apart from a single
// larger batch, and holds them.
func (c *fetchCall) reserve() int {
	cfg := &c.h.opts.Config
	share := max((cfg.ResponseBytes-c.h.unsent.Load())/responseShare, responseBytesLeast)
	room := min(int(c.req.MaxBytes), cfg.FetchBytesMax, int(share))
	c.hold(int64(max(room, 0)))
	return room
}

// hold notes how many bytes of records the call keeps in memory from now on.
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
		kerror := c.read(image, p, out, &c.reads[i], room, bytes == 0)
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
			// The next fetch begins here. To ask the others for something shorter would
			// take a look into a file of each.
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

// Versions of Fetch whose clients know KAFKA_STORAGE_ERROR, and can read zstd (KIP-110).
const (
	storageErrorFrom = 6
	fetchZstdFrom    = 10
)

// read answers for one partition. first allows a batch over the limits, so
// that a large one cannot block a consumer for ever.
func (c *fetchCall) read(image *metafsm.Image, p *sessionPartition, out *protocol.FetchPartitionResponse, dst *partlog.Read, room int, first bool) *kerr.Error {
	p.handle, p.seen = nil, -1
	t := topicOf(image, p.name, p.id)
	asReplica := c.req.ReplicaID >= 0 // which needs another right, and no one on topics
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
		return kerr.OffsetNotAvailable // the leader has more, or never had it, which it will say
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
	if p.lastEpoch >= 0 && p.offset >= v.LogStart() { // below it nothing is left to diverge from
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

// mayFollow tells if the client may fetch as replicas of Kafka do.
func (c *fetchCall) mayFollow() bool {
	a := c.h.permissionsOf(c.r)
	return a.mayToCluster(toActForCluster)
}

// readRecords reads as far as the client's isolation level allows, and names the aborted
// transactions of which the answer has records.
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

// leadership is what majorities said during one fetch.
type leadership struct {
	of map[uint64]bool // by shard
	by time.Time       // when they must have said so
}

// leads asks a majority if this node still leads a shard and has all of it (R7). One that
// was replaced may not know it for as long as its disk hangs, and a consumer that is told
// that an offset is out of range begins anew, or leaves records out.
func (c *fetchCall) leads(shardID uint64) bool {
	a := &c.confirmed
	if a.of == nil {
		a.of, a.by = make(map[uint64]bool), time.Now().Add(confirmTimeoutMs*time.Millisecond)
	}
	leads, asked := a.of[shardID]
	if !asked {
		ctx, cancel := context.WithDeadline(c.r.Conn.Context(), a.by)
		defer cancel()
		c.turn.end() // it is taken again with the next look
		leads = c.h.opts.Shards.ReadIndex(ctx, shardID) == nil
		a.of[shardID] = leads
	}
	return leads
}

// wait blocks the connection until one of the wanted partitions changes. It
// returns false when the time is up or the connection ends.
func (c *fetchCall) wait(ctx context.Context, deadline time.Time) bool {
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

// withdrawLimit is how long commit queues may take to forget a reader.
const withdrawLimit = time.Second

// withdraw ends the interest in all shards. What a queue that hangs still refers to is left
// to it, and this call is not used again.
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

// respond lays out the response: every partition of a full fetch, those with
// news of an incremental one.
func (c *fetchCall) respond(s *session) {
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
