package planted

// switched is a bug that is laid over the source together with all others of its kind, so that one
// build serves them all. The environment says which one is in force: in its text ON stands for that.
type switched struct {
	name string // as the test of the simulation or the scenario calls it
	file string
	// right is in the file once, wrong takes its place.
	right, wrong string
}

// also makes a condition true, never makes it false.
func also(name, file, cond string) switched {
	return switched{name, file, cond, "(ON || " + cond + ")"}
}

func never(name, file, cond string) switched {
	return switched{name, file, cond, "(!ON && " + cond + ")"}
}

// before does something before a statement, skip leaves a statement out.
func before(name, file, statement, do string) switched {
	return switched{name, file, statement, "if ON {\n" + do + "\n}\n" + statement}
}

func skip(name, file, statement string) switched {
	return switched{name, file, statement, "if !ON {\n" + statement + "\n}"}
}

// simulated are the bugs that the simulation has to find.
var simulated = []switched{
	// Mends of faults that clusters have had, taken out.
	never("lost-log", "actors/node/lifecycle/manager.go", `lost != ""`),
	skip("restored-backup", "actors/node/lifecycle/stalecheck.go", "l.exitToRejoin(what, func(id *datadir.Identity) { id.Lost = what })"),
	never("new-disk", "actors/node/lifecycle/replace.go", "other.ID < s.ID()"),
	also("missing-checkpoint", "cluster/replica/corruption.go", "settled(rec, index) >= rec.Index"),
	never("rot", "actors/node/integrity/checker.go", "k.opts.ScrubInterval >= 0"),
	before("drained-then-killed", "actors/node/lifecycle/replicastart.go", "stored, err := l.Raft.Stored()", "return true, nil"),
	never("dead-node", "actors/control/controller/actor.go", "slices.ContainsFunc(a.image.Brokers(), a.isDoubtful)"),
	also("clock-ahead", "actors/peers/wallclock/clock.go", "by <= int64(Tolerance)"),
	also("clock-put-right", "actors/peers/wallclock/clock.go", "s.AheadMs > 0"),
	also("two-node-trial", "actors/node/lifecycle/release.go", "other.Fenced"),
	before("recreated-topic", "cluster/groupfsm/fetch.go", "if ok && o.TopicID != noTopicID", "o.TopicID = noTopicID"),
	before("connected-consumer", "cluster/metafsm/epochs.go", "return max(d.image.next.epoch-term, 0)", "return 0"),
	before("slow-disk", "actors/node/status/facts.go", "if f.Disk.Full {", "delay = f.Unready"),
	never("cut-link", "actors/health/doctor/judge.go", "p.Via != 0"),
	also("full-disk", "actors/shards/commit/queue.go", "op.large()"),
	never("refused-checkpoint", "actors/shards/checkpointer/actor.go", "replica.IsRetryable(err)"),

	// And mends of faults that their disks have caused.
	before("refused-segment", "wal/partlog/failed_write.go", "for key, l := range s.refused {", "return nil"),
	{"short-spill", "wal/partlog/spill.go", "if w.refused {", "if w.refused && !ON {"},
	before("spill-file-lost", "wal/partlog/spill_open.go", "if len(chain)+len(spare) == 0 {", "spare = nil"),
	before("spill-directory", "wal/partlog/spill_format.go", "if !ok && newer == nil && turnBack(b) {", "if !ok { return spillDirectoryRead{}, nil }"),
	before("mending-cut-short", "wal/partlog/repair.go", "end = b.BaseOffset()\n\t\tm.end(end)",
		"m.end(b.BaseOffset()); if err := m.install(); err != nil { return err }; return m.begin(b.BaseOffset())"),
	never("mending-cut-short", "wal/partlog/repair.go", "old.end > end"),
	before("unreadable-file", "wal/partlog/salvage.go", "return &CorruptionError{Path: path,", "return nil"),
	also("start-without-room", "actors/node/datadir/identity.go", "!vfs.IsFull(err)"),
	never("quota", "wal/vfs/full.go", "errors.Is(err, syscall.EDQUOT)"),
	{"start-unnoted", "actors/node/datadir/identity.go", "if !uncounted &&", "if !ON && !uncounted &&"},
	before("mended-comes-back", "wal/partlog/read.go", "f, err := v.log.loadedFiles(v)",
		"if chain := v.spillChain(); len(chain) > 0 && r.offset >= chain[0].base { return v.readSpill(dst, r, chain) }"),
	{"transaction-reclaimed", "wal/partlog/clean_write.go", "if p.copies {", "if p.copies && !ON {"},

	// Fixes of compaction and DeleteRecords, taken out.
	before("deleted-key-returns-by-move", "actors/shards/mover/step.go", "return c.splice.Admit(", "return nil"),
	also("deleted-key-returns-by-move", "actors/node/moves.go", "!t.Config.Compacts()"),
	{"deleted-key-returns", "cluster/replica/held.go", "err == nil && complete", "err == nil && (complete || ON && l.log.View().CleanEnd() <= h.end)"},
	never("rebuild-interrupted", "wal/partlog/repair.go", "m.rebuildTo > 0 && !l.rebuilding.Load()"),
	{"trimmed-abort", "protocol/batch/aborted.go", "rows[i].LastStable > b.LastOffset()", "rows[i].LastStable > b.LastOffset() || ON && rows[i].LastStable > offset"},

	// What is not given back.
	before("window-kept", "actors/shards/commit/queue.go", "q.inBytes -= f.bytes\n\tq.flights = append(", "q.inBytes += f.bytes"),
	skip("tail-kept", "wal/partlog/tail.go", "s.opts.Budget.release(int64(len(c.buf)))"),

	// Bugs that real brokers have had.
	before("checkpoint-unsynced", "wal/checkpoint/store.go", "if err := f.Sync(); err != nil {\n\t\treturn 0, unpublished(", "return size, nil"),
	before("watermark-ahead", "actors/simulation/raft.go", "if index <= p.commit || p.disk.termAt(index)", "index = p.disk.synced"), // Raft is not ours
	{"producers-dropped", "cluster/shardfsm/encode.go", "version byte) []byte {\n\tif t == nil {", "version byte) []byte {\n\tif t == nil || ON {"},
	before("offset-reused", "cluster/shardfsm/encode.go", "dst = binary.AppendUvarint(dst, uint64(p.logStart))", "if p.next == p.logStart { return append(dst, 0, 0, 0, 0, 0) }"),
	never("wake-up-lost", "actors/shards/commit/watch.go", "m.Current(i) != m.Seen[i]"),
	{"retry-at-new-offset", "cluster/shardfsm/append.go", "seen.base, seen.appendMs\n", "seen.base, seen.appendMs\nif ON { res.BaseOffset = p.next }\n"},
	errorAsSuccess[0], errorAsSuccess[1],
	before("entry-after-lost-one", "cluster/shardfsm/machine.go", "return e.Term != 0 && e.Term == m.pos.Term",
		"return e.Term == m.pos.Term && e.Run == m.pos.Run && e.Seq > m.pos.Seq"),
	{"unlinked-early", "wal/partlog/log.go", "if changed {\n\t\tl.markDirty()\n", `if changed {
		l.markDirty()
		if ON {
			l.store.wmu.Lock()
			doomed := l.trimFiles(offset, nil)
			l.store.wmu.Unlock()
			l.store.removeFiles(doomed)
		}
	`},
	also("hollow-voter", "cluster/replica/data.go", "d.ckptIndex.Load() >= rec.Index"),
	{"hollow-voter", "cluster/replica/data_recover.go", "if err := d.saveAll(ctx); err != nil {", "if ON {\n} else if err := d.saveAll(ctx); err != nil {"},

	// And those of their transactions.
	never("marker-again", "cluster/shardfsm/transactions.go", "mk.Ordinal <= s.txn().ordinal"),
	before("end-answered-early", "cluster/txnfsm/coordinator.go", "c.append(id, w, record(id, next))", "if next.ending() { c.reply(w.token, w.answer); w.request = nil }"),
	before("complete-early", "cluster/txnfsm/coordinator.go", "a.marking.holds = a.marking.holds &&", "a.marking.left = nil"),
	{"decision-reversed", "cluster/txnfsm/coordinator.go", "; !t.resting() {\n\t\t\ta := c.activate(id)", "; !t.resting() {\nif ON && t.State == prepareCommit { t.State = prepareAbort }\na := c.activate(id)"},
	before("stable-ahead", "cluster/shardfsm/partition.go", "return max(p.txns.open[0].first, p.logStart)", "return p.next"),
	{"aborted-missed", "wal/partlog/aborted.go", "batch.AbortedIn(dst, v.aborted.rows, from, to)", "slices.DeleteFunc(batch.AbortedIn(dst, v.aborted.rows, from, to), func(row batch.AbortedTxn) bool { return ON && row.FirstOffset < from })"},
	also("forgotten-read", "wal/partlog/aborted.go", "offset >= v.aborted.forgottenBelow()"),
	never("offsets-behind", "cluster/groupfsm/fetch.go", "c.state.Unstable(group, tp)"),

	// And those of the consumer protocol.
	never("revocation-skipped", "cluster/groupfsm/reconcile.go", "lost.held(claimed)"),
	also("commit-of-former-owner", "cluster/groupfsm/consumer_offsets.go", "c.ownsAll(m, who)"),
	before("revoking-partition-given", "cluster/groupfsm/draft.go", "g.stage(consumerRecord(g.id, m.id, v))\n\tif m.rebalance.stop()",
		"for p := range (&currentValue{Revoking: v.Revoking}).owned { delete(d.owners, p) }"),
	never("previous-epoch-fenced", "cluster/groupfsm/consumer_heartbeat.go", "outside == 0"),
	skip("session-lost-in-failover", "cluster/groupfsm/draft.go", "c.arm(&m.session, endMs, Timer{Kind: TimerConsumerSession, Group: g.id, Member: m.id})"),
	{"deadline-lost-in-failover", "cluster/groupfsm/draft.go", "if m.current.State == stateUnrevoked {", "if !ON && m.current.State == stateUnrevoked {"},
	before("conversion-in-two-batches", "actors/coordinators/groups/decide.go", "c.Append(ctx, group, fx.Records, fx.Transaction,", `
		if first := fx.Records[0]; len(fx.Records) > 1 && first.Value == nil && first.Key[1] == 2 { // the classic group's tombstone
			c.Append(ctx, group, fx.Records[:1], fx.Transaction, func(int16) { c.carryOut(ctx, groupfsm.Effects{Group: group, Records: fx.Records[1:]}) })
			return
		}`),
	before("stale-target-downgraded", "cluster/groupfsm/migrate.go", "meta := classic.snapshotMetadata(", "stable = true"),
	{
		"replaced-member-kept", "cluster/groupfsm/consumer_heartbeat.go", "g.dropConsumer(old)\n",
		"staged := len(g.open().records)\ng.dropConsumer(old)\nif ON { g.batch.records = g.batch.records[:staged] }\n",
	},
}

var errorAsSuccess = []switched{
	before("error-as-success", "actors/serve/handlers/errors.go", "return kerr.OutOfOrderSequenceNumber", "return nil"),
	before("error-as-success", "actors/serve/handlers/errors.go", "return codeOf(res.Err)", "return nil"),
}

// running are those that chaos scenarios have to find, beside errorAsSuccess.
var running = []switched{
	before("duplicate-appended", "cluster/shardfsm/append.go", "return CodeDuplicate, seen", "return CodeOK, nil"),
	before("commit-forgotten", "cluster/groupfsm/replay.go", "e.offsets[tp] = v\n\treturn nil", "if _, known := e.offsets[tp]; known { return nil }"),
}
