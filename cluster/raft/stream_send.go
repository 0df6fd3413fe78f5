package raft

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"
	"github.com/rs/zerolog"
)

// Reasons why a stream fails.
var (
	errTooMany      = errors.New("too many snapshots are being sent")
	errUnreachable  = errors.New("the receiver does not respond")
	errRefusedThere = errors.New("the receiver rejected the snapshot")
	errLogHeld      = errors.New("the transfer blocked log compaction for too long")
)

// snapshotConnection sends the chunks of one stream. Dragonboat uses it from
// one goroutine.
type snapshotConnection struct {
	s      *streams
	ctx    context.Context //nolint:containedctx // Dragonboat's, ends with its transport
	peer   string
	logger zerolog.Logger
	filled func(shardID, replicaID uint64) // called after a snapshot was sent
	out    *outgoing
}

var _ raftio.ISnapshotConnection = (*snapshotConnection)(nil)

// GetSnapshotConnection returns a handle for the peer. The first chunk reveals whether the peer is
// reachable.
func (t *transport) GetSnapshotConnection(ctx context.Context, target string) (raftio.ISnapshotConnection, error) {
	if t.wire == nil || !validName(target) {
		return nil, fmt.Errorf("raft: no link to %q", target)
	}
	return &snapshotConnection{s: t.streams, ctx: ctx, peer: target, logger: t.logger, filled: t.filled}, nil
}

// SendChunk sends a chunk when the rate limit and window allow it. For the last chunk, it waits
// until the receiver has made all chunks durable. After the stream has failed, it discards further
// chunks. An error means that the transport is closing, or a bug.
func (c *snapshotConnection) SendChunk(p pb.Chunk) error {
	if p.ChunkId == 0 {
		if err := c.claim(&p); err != nil {
			return err
		}
	}
	if c.out == nil {
		return errors.New("raft: a snapshot without its first chunk")
	}
	last := p.ChunkCount == pb.LastChunkCount
	err := c.out.failure()
	if err == nil {
		err = c.deliver(&p, last)
	}
	if err != nil {
		if c.ctx.Err() != nil {
			return c.ctx.Err()
		}
		c.out.fail(err)
	}
	if last {
		return c.finish()
	}
	return nil
}

func (c *snapshotConnection) claim(p *pb.Chunk) error {
	id, err := streamID(p.Data)
	if err != nil {
		return fmt.Errorf("raft: %w", err)
	}
	c.out = c.s.claim(id, c.peer, target{p.ShardID, p.ReplicaID}, p.From, p.Index)
	if c.out == nil {
		return fmt.Errorf("raft: snapshot %d of shard %d is unknown", id, p.ShardID)
	}
	if c.out.failure() == nil {
		c.logger.Info().Uint64("shard", p.ShardID).Uint64("replica", p.ReplicaID).Str("peer", c.peer).Uint64("index", p.Index).
			Int64("total_bytes", c.out.total.Load()).Msg("sending a snapshot")
	}
	return nil
}

func (c *snapshotConnection) deliver(p *pb.Chunk, last bool) error {
	o := c.out
	if last && !o.whole.Load() {
		return io.ErrUnexpectedEOF // the writer reports the cause
	}
	out, err := chunkOf(p, o.id)
	if err != nil {
		return err
	}
	out.total = uint64(o.total.Load())
	f := out.frame(c.s.deployment)
	if err := c.s.pace.wait(c.ctx, f.Bytes()); err != nil {
		return err
	}
	if err := o.awaitWindow(c.ctx, p.ChunkId, snapshotWindow); err != nil {
		return err
	}
	if err := c.s.post(c.ctx, c.peer, f); err != nil {
		return err
	}
	o.bytes.Add(int64(len(p.Data)))
	c.s.metrics.sentBytes.Add(float64(len(p.Data)))
	if last {
		return o.awaitWindow(c.ctx, p.ChunkId+1, 1)
	}
	return nil
}

// finish ends the stream locally and, if it failed, notifies the receiver.
func (c *snapshotConnection) finish() error {
	o := c.out
	c.out = nil
	err := o.failure()
	if err == nil {
		c.filled(o.to.shardID, o.to.replicaID) // before the stream is removed, so that the log is retained without a gap
	}
	pause := c.s.end(o)
	took := time.Since(o.started)
	if err == nil {
		c.s.metrics.sent.Inc()
		c.logger.Info().Uint64("shard", o.to.shardID).Uint64("replica", o.to.replicaID).Str("peer", c.peer).Uint64("index", o.index).
			Int64("bytes", o.bytes.Load()).Dur("took", took).Msg("snapshot sent")
		return nil
	}
	level := zerolog.DebugLevel
	if !errors.Is(err, errTooMany) {
		c.s.metrics.sendFailed.Inc()
		level = zerolog.WarnLevel
	}
	c.logger.WithLevel(level).Err(err).Uint64("shard", o.to.shardID).Uint64("replica", o.to.replicaID).Str("peer", c.peer).
		Int64("bytes", o.bytes.Load()).Dur("took", took).Dur("pause", pause).Msg("sending a snapshot failed; Raft will retry")
	c.abandon(o)
	return sleep(c.ctx, pause)
}

// abandon asks the receiver to discard the stream, on a best-effort basis.
func (c *snapshotConnection) abandon(o *outgoing) {
	f := chunk{
		stream: o.id, shard: o.to.shardID, to: o.to.replicaID, from: o.from, flags: chunkAbandon,
	}
	c.s.wire.Post(c.peer, f.frame(c.s.deployment))
}

// Close ends a stream that Dragonboat has aborted.
func (c *snapshotConnection) Close() {
	if c.out != nil {
		c.out.fail(context.Canceled)
		c.abandon(c.out)
		c.s.end(c.out)
		c.out = nil
	}
}

// streamWriter is where a state machine writes its state.
type streamWriter struct {
	w   io.Writer
	out *outgoing
	err error // Dragonboat's error from w, which must be returned to it
}

// Write implements io.Writer. It returns an error once the stream has failed.
func (w *streamWriter) Write(b []byte) (int, error) {
	if err := w.out.failure(); err != nil {
		return 0, err
	}
	n, err := w.w.Write(b)
	if err != nil {
		w.err = err
	}
	return n, err
}
