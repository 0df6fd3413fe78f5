package planted

var storageBugs = []bug{
	{
		name: "a log that starts in the middle of a batch is never mended", file: "wal/partlog/repair.go",
		right: "low == m.r.From && low <= m.pass.v.logStart", wrong: "low == m.r.From && low < m.pass.v.logStart",
		test: "TestMendedFromAnyStart",
	},
	{
		name: "a record counts as durable before fsync", file: "wal/writer.go",
		right: "err := vfs.WriteSynced(w.file.handle, g.iov, from)", wrong: "_, err := w.file.handle.WritevAt(g.iov, from)",
		test: "TestR12CrashAtEveryOperation",
	},
	{
		name: "free disk space shows the size of the disk", file: "wal/monitor.go",
		right: "diskFree.Set(float64(usage.AvailBytes))", wrong: "diskFree.Set(float64(usage.TotalBytes))",
		test: "TestDiskNearlyFullIsAState",
	},
	{
		name: "the log goes when Raft needs it no more, checkpoint or not", file: "wal/replica.go",
		right: "return min(r.removed, r.checkpoint)", wrong: "return r.removed",
		test: "TestR11ReleaseIsTheSmallerOfMarkAndCheckpoint",
	},
	{
		name: "of what a new leader replaces one entry stays", file: "wal/replica.go",
		right: "x.pos = x.pos[:index-x.first]", wrong: "x.pos = x.pos[:index-x.first+1]",
		test: "TestStoreEqualsModel",
	},
	{
		name: "a read returns one batch beyond its limit", file: "wal/partlog/read.go",
		right: "dst.Cut || lastOffset >= r.maxOffset", wrong: "dst.Cut || lastOffset > r.maxOffset",
		test: "TestR10ModelRandom",
	},
	{
		name: "memory of the tail is not given back", file: "wal/partlog/tail.go",
		right: "s.opts.Budget.release(int64(len(c.buf)))", wrong: "_ = c.buf",
		test: "TestFlushGivesMemoryBackAsItWrites",
	},
	{
		name: "min.compaction.lag.ms is in seconds", file: "wal/partlog/clean_plan.go",
		right: "maxTs > p.opts.NowMs-p.opts.MinLagMs", wrong: "maxTs > p.opts.NowMs-p.opts.MinLagMs*1000",
		test: "TestRecordsAreCleanedAfterTheirLag",
	},
	{
		name: "tombstones go before their time", file: "wal/partlog/clean_write.go",
		right: "marked && horizon <= p.opts.NowMs", wrong: "marked && horizon >= 0",
		test: "TestTombstonesGoLater",
	},
	{
		name: "retention.bytes leaves less than it says", file: "wal/partlog/retention.go",
		right: "total-x.bytes >= retentionBytes", wrong: "total >= retentionBytes",
		test: "TestR10RetentionStart",
	},
	{
		name: "a look-up by time passes over the record of exactly that time", file: "wal/partlog/timestamps.go",
		right: "return maxTs >= q.ts", wrong: "return maxTs > q.ts",
		test: "TestOffsetForTimestamp",
	},
	{
		name: "a deleted partition is back after a restart", file: "wal/checkpoint/store.go",
		right: "if record.Deleted {", wrong: "if record.Deleted && file.kind == kindFull {",
		test: "TestR11ImageEqualsModel",
	},
	{
		name: "one corrupt batch loses its whole spill chain", file: "wal/partlog/spill.go",
		right: "out, whole = out[:n+v.salvage(x, b)], false", wrong: "return nil, false, nil",
		test: "TestBitInSpilledBatchCostsOneBatch",
	},
	{
		name: "records that a snapshot replaced return from a spill file", file: "wal/partlog/fill.go",
		right: "s.voidSpilled(id)", wrong: "",
		test: "TestReplacedRecordsDoNotComeBack",
	},
	{
		name: "a void covers a later spill file", file: "wal/partlog/spill_open.go",
		right: "s.spillSeq = max(s.spillSeq, seq) // that file may be gone", wrong: "// that file may be gone",
		test: "TestVoidsDoNotCoverLaterSpillFiles",
	},
	{
		name: "a leftover segment outweighs the rewritten one", file: "wal/partlog/load.go",
		right: "return behind || err != nil", wrong: "return behind || err == nil",
		test: "TestLostSegmentBehindARewrittenOne",
	},
}
