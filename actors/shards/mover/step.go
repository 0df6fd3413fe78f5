package mover

import (
	"context"
	"errors"
	"fmt"
	"math"

	"chronik/cluster/metafsm"
	"chronik/cluster/replica"
	"chronik/wal/partlog"
)

// epochMargin is how far the target's epoch base is set above the source's leader epoch at the time
// of sealing. Later elections in the source must not produce an epoch that the target does not
// exceed (R2).
const epochMargin = 1024

// EpochBaseAbove returns an epoch base whose leader epochs exceed an epoch.
func EpochBaseAbove(epoch int32) int32 {
	return int32(min(int64(epoch)+epochMargin, math.MaxInt32-1))
}

// outcome is the result of a step.
type outcome struct {
	bytes int64 // imported
	have  int64 // approximate bytes in the target, -1 if unknown
	left  int64 // approximate bytes still to copy, -1 if unknown
	paced bool  // the import counts against the rate
	done  bool
}

// step performs the next action of a move. It does not access the actor's state.
type step struct {
	opts  *Options
	m     *metafsm.Move
	level uint32 // the cluster's feature level
	copy  *copying
	chunk int // bytes per pull and import
	out   outcome
}

// copying is what this node knows of the origin of a move's imports. One step uses it at a time.
type copying struct {
	splice partlog.Splice
	term   uint64 // of the new shard at the last import
	next   int64  // end of the imports that splice describes; -1 if another node began the copy
}

// admit checks that a chunk may be appended to what the new shard holds (R24).
func (c *copying) admit(h replica.Holding, chunk *replica.Chunk, end int64) error {
	if c.term != h.Term() && c.next != h.End { // another leader may have imported
		c.splice = partlog.Continuation()
	}
	c.term = h.Term()
	// Offsets below the log start do not count: the opening hides them.
	return c.splice.Admit(max(h.End, chunk.First), partlog.Chunk{Batches: chunk.Batches, Next: end, Origin: chunk.Origin})
}

func (s *step) run(ctx context.Context) error {
	s.out.have, s.out.left = -1, -1
	err := s.proceed(ctx)
	if errors.Is(err, partlog.ErrCompacted) {
		return s.restart(ctx)
	}
	return err
}

var errRestarted = errors.New("move restarted: its source changed, and replicas compact independently")

// restart discards the imports and begins the move again under a new id.
func (s *step) restart(ctx context.Context) error {
	cmds := []metafsm.Command{&metafsm.RestartMove{Partition: s.m.Partition, NewID: s.m.NewID}}
	if s.level < metafsm.RestartMoveLevel { // a crash between these two cancels the move
		cmds = []metafsm.Command{
			&metafsm.CancelMove{Partition: s.m.Partition, NewID: s.m.NewID},
			&metafsm.BeginMove{Partition: s.m.Partition, To: s.m.To, EpochBase: s.m.EpochBase},
		}
	}
	for _, cmd := range cmds {
		if _, err := s.opts.Propose(ctx, cmd); err != nil {
			return fmt.Errorf("restart: %w", err)
		}
	}
	return errRestarted
}

func (s *step) proceed(ctx context.Context) error {
	for {
		h := s.opts.Target.Holding(s.m)
		switch {
		case h.Held == replica.Nothing:
			c, _, err := s.opts.Source.Pull(ctx, s.m, -1, 0)
			if err == nil {
				*s.copy = copying{next: c.First}
				err = s.opts.Target.Prepare(ctx, s.m, c.First)
			}
			if err != nil {
				return err
			}
		case h.Held == replica.Open:
			return s.finish(ctx, h)
		case s.m.Phase == metafsm.MoveSealed:
			return s.complete(ctx, h)
		default:
			level, err := s.pull(ctx, h, s.chunk)
			if err != nil || !level {
				s.out.paced = true
				return err
			}
			if err := s.seal(ctx); err != nil {
				return err
			}
		}
	}
}

// pull imports the next chunk and reports whether the target has caught up.
func (s *step) pull(ctx context.Context, h replica.Holding, maxBytes int) (level bool, err error) {
	c, byLeader, err := s.opts.Source.Pull(ctx, s.m, h.End, maxBytes)
	if err != nil {
		return false, fmt.Errorf("pull: %w", err)
	}
	if len(c.Batches) > 0 {
		if err := s.take(ctx, h, &c); err != nil {
			return false, fmt.Errorf("import: %w", err)
		}
	}
	s.out.bytes += int64(len(c.Batches))
	s.out.have = s.opts.Target.Bytes(s.m)
	s.out.left = max(0, c.Left-s.out.have)
	return byLeader && len(c.Batches) < maxBytes && s.opts.Target.Holding(s.m).End >= c.End, nil
}

// take imports a chunk. The import succeeds only in the term in which h was read.
func (s *step) take(ctx context.Context, h replica.Holding, c *replica.Chunk) error {
	end, err := replica.EndOf(c.Batches)
	if err != nil {
		return err
	}
	if err := s.copy.admit(h, c, end); err != nil {
		return err
	}
	if err := s.opts.Target.Import(ctx, s.m, h.Term(), c.Batches); err != nil {
		return err
	}
	s.copy.next = end
	return nil
}

// seal stops writes to the partition in the source shard and records that in the metadata.
func (s *step) seal(ctx context.Context) error {
	moved, err := s.opts.Source.Seal(ctx, s.m)
	if err != nil {
		return fmt.Errorf("seal: %w", err)
	}
	return s.noteSealed(ctx, moved)
}

func (s *step) noteSealed(ctx context.Context, moved replica.Moved) error {
	return s.advance(ctx, &metafsm.AdvanceMove{
		Partition: s.m.Partition, NewID: s.m.NewID, EpochBase: max(s.m.EpochBase, EpochBaseAbove(moved.Epoch)),
	})
}

// advance proposes the move's next phase to the metadata.
func (s *step) advance(ctx context.Context, cmd *metafsm.AdvanceMove) error {
	res, err := s.opts.Propose(ctx, cmd)
	switch {
	case err != nil:
		return err
	case res.Move == nil:
		return errGone
	}
	s.m = res.Move
	return nil
}

var (
	errGone    = errors.New("move is no longer in the metadata")
	errBeyond  = errors.New("target shard has records beyond the sealed end offset")
	errNothing = errors.New("source returned no records although some are missing")
)

// complete imports the remaining records of a sealed partition and opens it.
func (s *step) complete(ctx context.Context, h replica.Holding) error {
	moved, err := s.opts.Source.Seal(ctx, s.m)
	if err != nil {
		return fmt.Errorf("seal: %w", err)
	}
	for h.End < moved.End {
		if _, err := s.pull(ctx, h, s.opts.ChunkBytes); err != nil {
			return err
		}
		from := h.End
		if h = s.opts.Target.Holding(s.m); h.End <= from {
			return errNothing
		}
	}
	if h.End > moved.End {
		return errBeyond
	}
	if moved.Epoch > s.m.EpochBase-epochMargin/2 && s.m.EpochBase < EpochBaseAbove(moved.Epoch) {
		if err := s.noteSealed(ctx, moved); err != nil {
			return err
		}
	}
	if err := s.opts.Target.Open(ctx, s.m, moved); err != nil {
		return fmt.Errorf("open: %w", err)
	}
	return s.finish(ctx, s.opts.Target.Holding(s.m))
}

// finish records the completed move in the metadata. It first updates the epoch base if that was
// raised after the partition was opened.
func (s *step) finish(ctx context.Context, h replica.Holding) error {
	if h.Held != replica.Open {
		return errors.New("target shard has not opened the partition")
	}
	if h.EpochBase < s.m.EpochBase {
		if err := s.opts.Target.Open(ctx, s.m, replica.Moved{}); err != nil {
			return fmt.Errorf("open: %w", err)
		}
	}
	err := s.advance(ctx, &metafsm.AdvanceMove{Partition: s.m.Partition, NewID: s.m.NewID, Done: true})
	s.out.done = err == nil
	return err
}
