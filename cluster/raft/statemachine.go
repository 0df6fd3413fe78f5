package raft

import (
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	sm "github.com/lni/dragonboat/v4/statemachine"
)

// Entry is one committed command.
type Entry struct {
	Index uint64
	Cmd   []byte // the log's own memory: read-only, may be kept
}

// StateMachine is the replicated state of one shard replica. Of Open, Apply,
// Sync, PrepareSnapshot and RecoverFromSnapshot no two run at a time, though
// they may be called on different goroutines.
type StateMachine interface {
	// Open restores the durable state and returns the index of the last entry in it; entries up to
	// that index are not applied again. It is called once, before any other method. If the log's
	// last snapshot record refers to an installed snapshot beyond the durable state (see
	// [Installed]), RecoverFromSnapshot follows. The only permitted error is [ErrStopped], after
	// stop was closed; Raft panics on any other.
	Open(stop <-chan struct{}) (applied uint64, err error)
	// Apply applies committed entries in log order. It returns no error: rejecting an entry is that
	// entry's result, and an I/O error must terminate the process through the log's fail-stop.
	Apply(entries []Entry)
	// Sync is called after a snapshot was installed, and at other times. When
	// it returns, everything applied that the log does not hold is durable.
	Sync() error
	// PrepareSnapshot captures the present state, to be sent to a replica that
	// is far behind. Nothing is applied meanwhile, so it should be quick.
	PrepareSnapshot() Snapshot
	// RecoverFromSnapshot replaces the state with one that Snapshot.Save wrote on another replica
	// and that is completely on the local disk. The state is durable before it returns. After a
	// crash during recovery, Open is called with what was durable, then RecoverFromSnapshot with
	// the same bytes. It returns [ErrStopped] when stop is closed. Any other error terminates the
	// process.
	RecoverFromSnapshot(r io.Reader, stop <-chan struct{}) error
	// Held describes the data that a snapshot for this replica can omit, encoded for
	// Snapshot.LeaveOut, or returns nil. That data must be durable and survive a crash until
	// RecoverFromSnapshot has used it. Unlike the other methods, Held may be called at any time by
	// any goroutine.
	Held() []byte
	// Close releases the state machine. No other method is called after it.
	Close() error
}

// Snapshot is the state of a state machine at one index. It is used once, by one goroutine,
// concurrently with the state machine.
type Snapshot interface {
	// LeaveOut makes Save omit the data that the receiver's Held described. Malformed input is
	// ignored.
	LeaveOut(held []byte)
	// Size estimates how many bytes Save will write. It may access files.
	Size() int64
	// Save writes the state, with a format version and checksums, and releases what was captured.
	// It returns early with an error if a write fails, stop is closed or the captured state is no
	// longer readable. The receiver then keeps its state, and Raft retries later.
	Save(w io.Writer, stop <-chan struct{}) error
}

// onDisk adapts a StateMachine to Dragonboat.
type onDisk struct {
	inner   StateMachine
	shardID uint64
	streams *streams
	scratch []Entry
	closing func()        // called before inner is closed
	closed  func()        // called after inner is closed
	applied atomic.Uint64 // last index handed to inner
}

func (s *onDisk) Open(stop <-chan struct{}) (uint64, error) {
	index, err := s.inner.Open(stop)
	if errors.Is(err, ErrStopped) {
		return 0, sm.ErrOpenStopped // compared with == by Dragonboat
	}
	s.applied.Store(index)
	return index, err
}

func (s *onDisk) Update(entries []sm.Entry) ([]sm.Entry, error) {
	s.scratch = s.scratch[:0]
	for i := range entries {
		s.scratch = append(s.scratch, Entry{Index: entries[i].Index, Cmd: entries[i].Cmd})
		entries[i].Result = sm.Result{Value: entries[i].Index}
	}
	s.inner.Apply(s.scratch)
	s.applied.Store(entries[len(entries)-1].Index)
	clear(s.scratch)
	return entries, nil
}

// Lookup is not used: readers take the published views of the layer above.
func (s *onDisk) Lookup(any) (any, error) { return nil, errNoLookup }

var errNoLookup = errors.New("raft: Lookup is not supported; state machines publish views")

func (s *onDisk) Sync() error { return s.inner.Sync() }

// prepared is a captured state and the stream it goes to. The state is nil if
// the stream cannot be sent now.
type prepared struct {
	out   *outgoing
	state Snapshot
}

// PrepareSnapshot never fails, because Dragonboat would then wait indefinitely for the end of the
// stream.
func (s *onDisk) PrepareSnapshot() (any, error) {
	p := &prepared{out: s.streams.begin(s.shardID)}
	if p.out.failure() == nil {
		p.state = s.inner.PrepareSnapshot()
	}
	return p, nil
}

// askFrom is the minimum snapshot size at which the sender asks what the receiver already holds.
// Asking costs one padded block.
const askFrom = 4 * blockBytes

// SaveSnapshot fails only with an error from Dragonboat's writer. If the state cannot be written,
// the stream is marked as failed for its sender.
func (s *onDisk) SaveSnapshot(ctx any, w io.Writer, stop <-chan struct{}) error {
	p, ok := ctx.(*prepared)
	if !ok {
		return sm.ErrSnapshotAborted
	}
	defer p.out.wrote()
	size, padding := int64(0), 0
	if p.state != nil {
		size = p.state.Size()
	}
	if size >= askFrom {
		padding = blockBytes // flushes the first block, to which the receiver responds
	}
	p.out.total.Store(size + int64(padding))
	if _, err := w.Write(appendPreamble(nil, p.out.id, padding)); err != nil {
		p.out.fail(err)
		return err
	}
	if p.state == nil {
		return nil
	}
	if padding > 0 {
		p.state.LeaveOut(p.out.held(stop))
		p.out.total.Store(p.state.Size() + int64(padding))
	}
	sw := &streamWriter{w: w, out: p.out}
	if err := p.state.Save(sw, stop); err != nil {
		p.out.fail(err)
		return sw.err
	}
	p.out.whole.Store(true)
	return nil
}

func (s *onDisk) RecoverFromSnapshot(r io.Reader, stop <-chan struct{}) error {
	select {
	case <-stop: // the log may not have recorded the snapshot, see Host.deferDiskFull
		return sm.ErrSnapshotStopped
	default:
	}
	if err := skipPreamble(r); err != nil {
		return fmt.Errorf("raft: snapshot of shard %d: %w", s.shardID, err)
	}
	if err := s.inner.RecoverFromSnapshot(r, stop); errors.Is(err, ErrStopped) {
		return sm.ErrSnapshotStopped
	} else if err != nil {
		return err
	}
	return nil
}

func (s *onDisk) Close() error {
	defer s.closed()
	s.closing()
	return s.inner.Close()
}
