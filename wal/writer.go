package wal

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	pb "github.com/lni/dragonboat/v4/raftpb"

	"chronik/wal/invariant"
	"chronik/wal/vfs"
)

// writer appends to the log. It runs on two goroutines, each with its own group of requests. While
// one waits for fsync, the other writes newly queued requests if they are large enough. They
// coordinate through two exclusive rights, the write turn and the sync turn.
//
// An update goes through four steps:
//
//  1. A step worker encodes it into a request, computes the missing command
//     checksums and queues the request.
//  2. An idle goroutine takes the write turn and the whole queue, stamps each
//     record with its lsn and the file's checksum seed, and issues one vector
//     write directly from Raft's memory.
//  3. It waits for the sync turn, writes any small requests queued meanwhile,
//     releases the write turn and calls fsync once. If the sync turn is free
//     and the group is small, one call both writes and syncs.
//  4. It publishes the records to the in-memory index, releases the sync turn
//     and completes the requests.
//
// A slower disk leads to larger groups. The writer never waits to enlarge a group.
//
// Invariants:
//   - Records of one file are written in lsn order, without holes.
//   - Records are published only after fsync, and in the same order, because the sync turn is
//     acquired while holding the write turn.
//   - The writer leaves a file only while holding both turns, when everything in the file is
//     synced. A torn tail can therefore exist only in the newest file.
//
// If each worker wrote under a mutex, each would need its own fsync. With a single goroutine, the
// disk would be idle during copying, and the goroutine during fsync.
type writer struct {
	s      *LogStore
	groups [2]group

	// Guarded by the write turn.
	off    int64               // where the next record goes
	block  []byte              // contents of the current block before off; empty if unknown
	memory [2][blockBytes]byte // two buffers for block: one is in the vector while the other is filled
	latest int                 // index in memory
	floor  int64               // end of the file's initial records: the writer rolls only above it
	lsn    uint64

	file *walFile // changes only while both turns are held

	turn    sync.Mutex    // the sync turn
	durable atomic.Uint64 // last lsn known durable; changes in the sync turn
	evict   []cachedRun

	requestQueue
	done chan struct{} // closed when both goroutines have exited
}

// group is a set of requests that share one fsync.
type group struct {
	requests []*request       // changes under the queue's mutex
	iov      [][]byte         // staged, to be written at from
	from     int64            // in the file
	unsynced []*pendingRecord // staged or written, not yet published
	inTurn   bool             // it holds the sync turn
	waited   bool             // the current write had to wait for disk space

	ioStart atomic.Int64 // start of the write or fsync in progress, in nanoseconds since LogStore.began; 0: none
}

// requestQueue holds the requests submitted by step workers.
type requestQueue struct {
	mu      sync.Mutex
	cond    *sync.Cond // the writer's goroutines wait here
	queue   []*request
	bytes   int64 // in queue
	writing bool  // the write turn is taken
	syncing int   // groups that are written but not completed
	closed  bool  // no more requests
	failed  bool  // no more groups
	running int   // goroutines
}

func newWriter(s *LogStore) *writer {
	w := &writer{s: s, done: make(chan struct{})}
	w.cond = sync.NewCond(&w.mu)
	return w
}

// start starts the goroutines.
func (w *writer) start() {
	w.running = len(w.groups)
	for i := range w.groups {
		go w.run(&w.groups[i])
	}
}

// submit queues r and waits until it is durable.
func (w *writer) submit(r *request) error {
	w.mu.Lock()
	if w.closed {
		w.mu.Unlock()
		return ErrClosed
	}
	w.queue = append(w.queue, r)
	w.bytes += r.bytes
	if w.mayBegin() {
		w.cond.Signal()
	}
	w.mu.Unlock()
	select {
	case err := <-r.done:
		return err
	case <-w.s.fail.reported:
		return w.s.fail.get()
	}
}

// close makes the goroutines write the queued requests and exit.
func (w *writer) close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.closed = true
	w.cond.Broadcast()
}

func (w *writer) run(g *group) {
	for w.next(g) {
		if err := w.commit(g); err != nil {
			w.mu.Lock()
			w.failed = true // callers wait for failure.reported
			w.mu.Unlock()
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.cond.Broadcast()
	if w.running--; w.running == 0 {
		close(w.done)
	}
}

// next waits for requests and takes them together with the write turn. It returns false when no
// more will come.
func (w *writer) next(g *group) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(g.requests) > 0 {
		w.syncing--
	}
	clear(g.requests)
	g.requests = g.requests[:0]
	for !w.mayBegin() {
		w.cond.Wait()
	}
	if w.failed || len(w.queue) == 0 {
		return false
	}
	g.requests, w.queue = w.queue, g.requests
	w.bytes, w.writing = 0, true
	return true
}

// shortBytes is an amount that takes less time to write than an fsync. A queue of up to that size
// waits for the fsync in progress and shares the next one.
const shortBytes = 64 << 10

// mayBegin reports whether a waiting goroutine has work or should exit.
func (q *requestQueue) mayBegin() bool {
	switch {
	case q.failed:
		return true
	case q.writing:
		return false
	case len(q.queue) == 0:
		return q.closed
	}
	return q.syncing == 0 || q.bytes > shortBytes
}

// join adds newly queued requests to a group that is about to be synced, if they total at most
// shortBytes, and returns them.
func (w *writer) join(g *group) []*request {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.bytes > shortBytes {
		return nil
	}
	n := len(g.requests)
	g.requests = append(g.requests, w.queue...)
	clear(w.queue)
	w.queue, w.bytes = w.queue[:0], 0
	return g.requests[n:]
}

// endWriting releases the write turn.
func (w *writer) endWriting() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.writing = false
	w.syncing++
	if w.mayBegin() {
		w.cond.Signal()
	}
}

// commit makes a group durable and completes its requests. The caller holds the write turn.
func (w *writer) commit(g *group) error {
	err := w.makeDurable(g)
	if err != nil {
		w.s.fail.fail(err) // before the next group can be synced
	}
	if g.inTurn {
		g.inTurn = false
		w.turn.Unlock()
	}
	if err != nil {
		return err
	}
	w.s.metrics.requests.Observe(float64(len(g.requests)))
	return w.s.fail.unlessFailed(func() {
		for _, r := range g.requests {
			r.done <- nil
		}
	})
}

// togetherBytes is the most that a single call both writes and syncs. Larger groups take long
// enough that the other goroutine should write during their sync.
const togetherBytes = 256 << 10

func (w *writer) makeDurable(g *group) error {
	if err := w.stageAll(g, g.requests); err != nil {
		return err
	}
	g.inTurn = g.inTurn || w.turn.TryLock()
	if g.inTurn && w.off-g.from <= togetherBytes {
		return w.writeSynced(g)
	}
	if err := w.write(g); err != nil {
		return err
	}
	w.takeTurn(g)
	if err := w.stageAll(g, w.join(g)); err != nil {
		return err
	}
	if err := w.write(g); err != nil {
		return err
	}
	w.endWriting()
	return w.sync(g)
}

// takeTurn acquires the sync turn. The caller holds the write turn.
func (w *writer) takeTurn(g *group) {
	if !g.inTurn {
		w.turn.Lock()
		g.inTurn = true
	}
}

// stageAll stages the records of the requests, rolling to the next file when the active one is
// full. Requires the write turn.
func (w *writer) stageAll(g *group, requests []*request) error {
	for _, r := range requests {
		for i := range r.recs {
			rec := &r.recs[i]
			full := w.off+rec.size > w.file.capacity
			if (full || r.nextFile && i == 0) && w.off > w.floor {
				if err := w.roll(g); err != nil {
					return err
				}
			}
			w.stage(g, r, rec)
		}
	}
	return nil
}

// stage assigns rec its lsn and position and adds it to the write vector.
func (w *writer) stage(g *group, r *request, rec *pendingRecord) {
	if len(g.iov) == 0 {
		g.from = w.off
		g.iov = append(g.iov, w.block)
	}
	w.lsn++
	rec.file, rec.off = w.file, w.off
	rec.header.lsn, rec.header.synced, rec.header.fileSeq = w.lsn, w.durable.Load(), uint32(w.file.seq)
	rec.header.encode(r.iov[rec.iovFrom], w.file.seed)
	g.iov = append(g.iov, r.iov[rec.iovFrom:rec.iovTo]...)
	w.off += rec.size
	g.unsynced = append(g.unsynced, rec)
}

// write writes the staged records. Requires the write turn.
func (w *writer) write(g *group) error {
	if len(g.iov) == 0 {
		return nil
	}
	if err := w.s.fail.get(); err != nil {
		return err
	}
	from := w.complete(g)
	began := w.beginIO(g)
	_, err := w.file.handle.WritevAt(g.iov, from)
	for err != nil && w.awaitSpace(g, err) {
		began = w.beginIO(g)
		_, err = w.file.handle.WritevAt(g.iov, from)
	}
	if err != nil {
		return w.ioError("write", g, err)
	}
	w.s.metrics.writeSeconds.Observe(g.endIO(began).Seconds())
	w.emptyVector(g)
	return nil
}

// writeSynced writes and syncs the whole group with one call, then publishes it. It requires both
// turns and releases the write turn.
func (w *writer) writeSynced(g *group) error {
	if err := w.s.fail.get(); err != nil {
		return err
	}
	from := w.complete(g)
	began := w.beginIO(g)
	err := vfs.WriteSynced(w.file.handle, g.iov, from)
	for err != nil && w.awaitSpace(g, err) {
		// Whether the write or the sync failed, everything that was not durable is written again.
		began = w.beginIO(g)
		err = vfs.WriteSynced(w.file.handle, g.iov, from)
	}
	if err != nil {
		return w.ioError("write and sync", g, err)
	}
	w.s.metrics.observeSync(g.endIO(began), len(g.unsynced))
	w.emptyVector(g)
	w.endWriting()
	w.publishAll(g)
	return nil
}

// awaitSpace waits until a write that failed for lack of space may be retried. It returns false for
// any other error, or if waiting is disabled. A prepared file can run out of space on a
// copy-on-write file system, and for a record that is larger than the file.
func (w *writer) awaitSpace(g *group, err error) bool {
	g.ioStart.Store(0)
	g.waited = vfs.IsFull(err) && w.s.spares.awaitSpace(err)
	return g.waited
}

// complete extends the staged data to whole blocks and returns their position in the file. Requires
// the write turn.
func (w *writer) complete(g *group) int64 {
	from := g.from - int64(len(w.block))
	w.keepBlock(g, from)
	w.padBlock(g)
	w.s.metrics.bytes.Add(float64(w.off - g.from))
	return from
}

// emptyVector resets the write vector after a successful write.
func (w *writer) emptyVector(g *group) {
	clear(g.iov)
	g.iov = g.iov[:0]
	if g.waited {
		g.waited = false
		w.s.spares.spaceRecovered()
	}
}

func (w *writer) ioError(op string, g *group, err error) error {
	if vfs.IsFull(err) {
		err = &DiskFullError{err} // awaitSpace no longer waits
	}
	return fmt.Errorf("%s %d bytes of %s at %d: %w", op, w.off-g.from, w.file.path, g.from, err)
}

// sync makes the group's writes durable and publishes them. Requires the sync turn.
func (w *writer) sync(g *group) error {
	if err := w.s.fail.get(); err != nil || len(g.unsynced) == 0 {
		return err
	}
	began := w.beginIO(g)
	if err := w.file.handle.Sync(); err != nil {
		return fmt.Errorf("sync %s: %w", w.file.path, err)
	}
	w.s.metrics.observeSync(g.endIO(began), len(g.unsynced))
	w.publishAll(g)
	return nil
}

// publishAll makes the group's durable records visible in memory. Requires the sync turn.
func (w *writer) publishAll(g *group) {
	w.durable.Store(g.unsynced[len(g.unsynced)-1].header.lsn)
	for _, rec := range g.unsynced {
		w.publish(rec)
	}
	clear(g.unsynced)
	g.unsynced = g.unsynced[:0]
	for i := range w.evict {
		run := &w.evict[i]
		run.rep.mu.Lock()
		run.rep.cache.evict(run.next)
		run.rep.mu.Unlock()
		*run = cachedRun{}
	}
	w.evict = w.evict[:0]
}

// beginIO marks the start of the group's disk operation for the watchdog.
func (w *writer) beginIO(g *group) time.Time {
	now := time.Now()
	g.ioStart.Store(max(int64(now.Sub(w.s.began)), 1))
	return now
}

func (g *group) endIO(began time.Time) time.Duration {
	g.ioStart.Store(0)
	return time.Since(began)
}

// blockBytes is the unit in which disks and page caches write.
const blockBytes = 4 << 10

// keepBlock saves the written part of the log's last block, so that the next write can rewrite that
// block from its start. Whole blocks bypass the page cache. A block that is written once directly
// and once through the cache costs the next fsync an additional disk wait.
func (w *writer) keepBlock(g *group, from int64) {
	size := int(w.off & (blockBytes - 1))
	if w.off-from < int64(size) {
		w.block = nil // the block starts before this write
		return
	}
	w.latest ^= 1
	block := w.memory[w.latest][:size]
	for i := len(g.iov) - 1; size > 0; i-- {
		b := g.iov[i]
		n := min(len(b), size)
		copy(block[size-n:size], b[len(b)-n:])
		size -= n
	}
	w.block = block
}

// padBlock pads the write vector with zeros to the end of the last block: a partially written block
// would have to be read first.
func (w *writer) padBlock(g *group) {
	if pad := min(-w.off&(blockBytes-1), w.file.capacity-w.off); pad > 0 {
		g.iov = append(g.iov, zeros[:pad])
	}
}

// publish makes a durable record visible in memory.
func (w *writer) publish(rec *pendingRecord) {
	if rec.rep == nil {
		return
	}
	rep := rec.rep
	rep.mu.Lock()
	switch rec.kind {
	case kindUpdate:
		w.publishUpdate(rec)
	case kindSnapshot, kindBootstrap:
		rep.applySmall(&rec.small)
	case kindForget:
		rep.forget()
	case kindImport:
		rep.applyImport(&rec.small)
	case kindFileStart, kindBase, kindRelease, kindClose: // nothing new
	}
	rep.mu.Unlock()
	if rec.kind == kindForget {
		w.s.dropReplica(rep)
	}
}

// publishUpdate applies snapshot, state and entries, in that order.
func (w *writer) publishUpdate(rec *pendingRecord) {
	rep := rec.rep
	if rec.small.flags&flagSnapshot != 0 {
		rep.applyInstall(rec.small.snapshot)
	}
	if rec.small.flags&flagState != 0 {
		rep.state, rep.stateDirty = rec.small.state, false
	}
	if len(rec.entries) == 0 {
		return
	}
	off := rec.off + int64(rec.first)
	file := uint32(rec.file.seq)
	if rec.relocated {
		for i := range rec.entries {
			e := &rec.entries[i]
			size := entryHeaderBytes + len(e.Cmd)
			rep.log.move(e.Index, position{file: file, off: uint32(off), size: uint32(size)})
			off += int64(size)
		}
		return
	}
	rep.beginAppend(rec.entries[0].Index)
	var bytes int64
	for i := range rec.entries {
		e := &rec.entries[i]
		size := entryHeaderBytes + len(e.Cmd)
		rep.log.append(e.Index, position{file: file, off: uint32(off), size: uint32(size)})
		off += int64(size)
		rep.appended += uint64(size)
		bytes += cachedBytes(e)
	}
	rep.cache.add(rec.entries)
	last := rec.entries[len(rec.entries)-1].Index
	w.evict = w.s.budget.add(cachedRun{rep: rep, next: last + 1, bytes: bytes}, w.evict)
}

// roll switches to the next prepared file. The new file starts with the base records of all
// replicas (R13), which become durable with the group. It requires the write turn and acquires the
// sync turn.
func (w *writer) roll(g *group) error {
	if err := w.write(g); err != nil {
		return err
	}
	w.takeTurn(g)
	if err := w.sync(g); err != nil {
		return err
	}
	invariant.Check(w.durable.Load() == w.lsn, "roll with unsynced records")
	next := w.s.spares.take()
	if next == nil {
		if err := w.s.fail.get(); err != nil {
			return err
		}
		return ErrClosed
	}
	_, _, oldest := w.s.files.usage()
	began := w.beginIO(g) // relocation reads entries from the disk
	w.begin(g, next, control{prevSeq: w.file.seq, prevEnd: w.lsn, oldest: oldest})
	w.stageBase(g)
	g.endIO(began)
	w.floor = w.off
	w.s.opts.Logger.Debug().Uint64("file", next.seq).Msg("write-ahead log file started")
	w.s.releaser.signal()
	return nil
}

// begin makes f the current file and stages its file-start record.
func (w *writer) begin(g *group, f *preparedFile, link control) {
	w.file = &walFile{
		seq: f.seq, path: f.path, capacity: f.capacity,
		seed: recordSeed(w.s.storeID, f.seq), link: link,
	}
	w.s.files.add(w.file, f.handle, w.off)
	w.off, w.block = recordsOffset, nil
	r := newRequest()
	r.addControl(kindFileStart, link)
	w.stage(g, r, &r.recs[0])
}

// stageBase stages the base records of all replicas in a fixed order.
func (w *writer) stageBase(g *group) {
	r := newRequest()
	for _, rep := range w.s.sortedReplicas() {
		rep.mu.Lock()
		if s, ok := rep.baseRecord(); ok {
			r.addSmall(kindBase, rep, s)
			rep.stateDirty, rep.markDirty = false, false
		}
		rep.mu.Unlock()
	}
	room := w.file.capacity / relocateShare
	for _, rep := range w.s.sortedReplicas() {
		room -= w.relocate(r, rep, room)
	}
	for i := range r.recs {
		w.stage(g, r, &r.recs[i])
	}
}

// relocateShare limits relocated entries to one eighth of a new file.
const relocateShare = 8

// relocate copies a replica's retained entries to the new file if they are small and the replica
// wrote no entry to the previous file. Otherwise an idle shard, whose last entries are never
// released, would pin an old file indefinitely (R13). It returns the bytes used. If an entry cannot
// be read, the entries stay where they are; the reader has reported the corruption.
//
// In the log, this is an append that replaces the entries with themselves. The entries change only
// in the sync turn, so no update can intervene. Trimming can, and then fewer positions move.
func (w *writer) relocate(r *request, rep *replica, room int64) int64 {
	rep.mu.RLock()
	low, high := rep.log.first, rep.log.last()+1
	quiet := !rep.log.empty() && rep.log.pos[len(rep.log.pos)-1].file < uint32(w.file.link.prevSeq)
	bytes := int64(recordHeaderBytes)
	if quiet {
		for _, p := range rep.log.pos {
			if bytes += int64(p.size); bytes > room {
				break
			}
		}
	}
	rep.mu.RUnlock()
	if !quiet || bytes > room {
		return 0
	}
	var entries []pb.Entry
	err := w.s.read(rep, low, high, math.MaxUint64, func(e pb.Entry) bool {
		entries = append(entries, e)
		return true
	})
	if err != nil || uint64(len(entries)) != high-low {
		return 0
	}
	r.reserve(updateBufferSize(entries, 0))
	if err := r.addUpdate(rep, pb.State{}, nil, entries); err != nil {
		return 0
	}
	r.recs[len(r.recs)-1].relocated = true
	return bytes
}

// sortedReplicas returns all replicas by shard and replica id.
func (s *LogStore) sortedReplicas() []*replica {
	s.mu.RLock()
	reps := make([]*replica, 0, len(s.replicas))
	for _, rep := range s.replicas {
		reps = append(reps, rep)
	}
	s.mu.RUnlock()
	slices.SortFunc(reps, func(a, b *replica) int {
		return cmp.Or(cmp.Compare(a.shardID, b.shardID), cmp.Compare(a.replicaID, b.replicaID))
	})
	return reps
}
