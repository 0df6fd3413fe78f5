package vfs

// WriteSynced is WritevAt followed by Sync: when it returns, the buffers and all earlier writes to
// f are durable. Where the platform can do both in one call, the thread waits for the disk and then
// for a CPU once instead of twice. After an error it is unknown what was written. Goroutine-safe.
func WriteSynced(f File, bufs [][]byte, off int64) error {
	if w, ok := f.(interface {
		writeSynced(bufs [][]byte, off int64) (done bool, err error)
	}); ok {
		if done, err := w.writeSynced(bufs, off); done || err != nil {
			return err
		}
	}
	if _, err := f.WritevAt(bufs, off); err != nil {
		return err
	}
	return f.Sync()
}
