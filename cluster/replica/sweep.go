package replica

import (
	"context"
	"fmt"
)

// Sweep frees the disk space of deleted records that the last checkpoint left in shared files;
// see [chronik/wal/partlog.Store.Sweep]. It blocks on the disk. Any goroutine.
func (d *Data) Sweep(ctx context.Context) error {
	select {
	case <-d.opened:
	default:
		return nil
	}
	if d.isRecovering() { // a recovery holds ckptMu for a long time
		return nil
	}
	d.ckptMu.Lock()
	defer d.ckptMu.Unlock()
	if d.closed || d.missed || d.isRecovering() {
		return nil
	}
	if err := d.store.Sweep(ctx); err != nil {
		return fmt.Errorf("shard %d: remove deleted records from spill files: %w", d.opts.ShardID, err)
	}
	return nil
}
