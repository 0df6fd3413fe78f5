package repair

import (
	"context"
	"errors"
	"fmt"

	"chronik/wal/partlog"
)

// ErrNoOtherReplica is returned for a partition that has no replica on another node.
var ErrNoOtherReplica = errors.New("partition has no other replica, so the corrupt data stays offline; restore it from a backup or delete the topic")

// Peer is another replica.
type Peer struct {
	Name string
	// Records returns record batches of the partition, see partlog.Source.
	Records partlog.Source
}

// rounds bounds the verify-and-repair cycles of one call. Files can change during a cycle.
const rounds = 4

// Repair verifies a partition and replaces corrupt data with data from peers, until verification
// passes. It returns the bytes that were copied. Peers are tried in order. If compaction prevents
// joining their data with the local log (R24), the whole log is rebuilt from one of them. pace
// throttles writing. Repair blocks and must not run twice at the same time for one partition.
func Repair(ctx context.Context, l *partlog.Log, peers []Peer, pace func(ctx context.Context, bytes int) error) (int64, error) {
	var bytes int64
	for range rounds {
		known := l.Damage()
		found, err := l.Verify(ctx, pace)
		switch {
		case errors.Is(err, partlog.ErrDropped):
			return bytes, nil
		case err != nil:
			return bytes, err
		case found.Damage == nil && l.Heal(known):
			return bytes, nil
		case found.Damage == nil:
			continue
		case len(peers) == 0:
			return bytes, ErrNoOtherReplica
		}
		n, err := repairFrom(ctx, l, found.Bad, peers, pace)
		bytes += n
		if err != nil && !errors.Is(err, partlog.ErrChanged) {
			return bytes, err
		}
	}
	return bytes, partlog.ErrChanged
}

func repairFrom(ctx context.Context, l *partlog.Log, bad []partlog.Range, peers []Peer, pace func(ctx context.Context, bytes int) error) (bytes int64, err error) {
	with := func(repair func(context.Context, []partlog.Range, partlog.Source, func(context.Context, int) error) (int64, error), bad []partlog.Range) error {
		return tryPeers(ctx, peers, func(p Peer) error {
			if l.Damage() == nil { // a snapshot has replaced the log; a rebuild would take it offline again
				return partlog.ErrChanged
			}
			n, err := repair(ctx, bad, p.Records, pace)
			bytes += n
			return err
		})
	}
	for i := len(bad) - 1; i >= 0 && err == nil; i-- { // each may come from another peer
		err = with(l.Repair, bad[i:i+1])
	}
	if errors.Is(err, partlog.ErrCompacted) {
		err = with(l.Rebuild, bad)
	}
	return bytes, err
}

// tryPeers calls repair for one peer after the other, until it succeeds or no other peer would help.
func tryPeers(ctx context.Context, peers []Peer, repair func(Peer) error) error {
	var errs []error
	for _, p := range peers {
		err := repair(p)
		if err == nil {
			return nil
		}
		errs = append(errs, fmt.Errorf("from %s: %w", p.Name, err))
		if ctx.Err() != nil || errors.Is(err, partlog.ErrSync) || errors.Is(err, partlog.ErrChanged) || errors.Is(err, partlog.ErrNotCheckpointed) {
			break
		}
	}
	return errors.Join(errs...)
}
