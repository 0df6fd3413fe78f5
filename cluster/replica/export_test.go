package replica

// CheckpointIndex returns the index of the last durable checkpoint.
func (d *Data) CheckpointIndex() uint64 { return d.ckptIndex.Load() }

// CheckpointIndex returns the index of the last durable checkpoint.
func (m *Meta) CheckpointIndex() uint64 { return m.ckptIndex.Load() }
