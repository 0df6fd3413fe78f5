package planted

// mends are those of faults that clusters have had. Without one of them, the simulation has to find its
// fault.
var mends = []bug{
	simulated("lost-log", "actors/node/lifecycle/life.go", "\tif lost != \"\" {", "\tif lost == \"?\" {"),
	simulated("restored-backup", "actors/node/lifecycle/recall.go", "{ l.partWith(what, func(id *datadir.Identity) { id.Lost = what }) }", "{}"),
	simulated("new-disk", "actors/node/lifecycle/succeed.go", "other.ID < s.ID() &&", "other.ID < 0 &&"),
	simulated("missing-checkpoint", "cluster/replica/unsound.go", "rec.Installed || rec.Index <= index", "rec.Installed || index < 1<<62"),
	simulated("rot", "actors/node/integrity/keeper.go", "k.opts.ScrubInterval >= 0", "false"),
	simulated("drained-then-killed", "actors/node/lifecycle/present.go", "err != nil || slices.Contains(stored, id)", "true || slices.Contains(stored, id)"),
	simulated("endless-rebalance", "actors/control/controller/actor.go", "surplusAfter = 5 * time.Second", "surplusAfter = 0"),
	simulated("dead-node", "actors/control/controller/actor.go", " || slices.ContainsFunc(a.image.Brokers(), a.isDoubtful)", " || slices.ContainsFunc(a.image.Brokers(), a.isDoubtful) && false"),
	simulated("clock-ahead", "actors/peers/daytime/clock.go", "by <= int64(Tolerance) && by >= -int64(Tolerance)", "by != 0"),
	simulated("recreated-topic", "cluster/groupfsm/commit.go", "ExpireTimestampMs: expire, TopicID: topic.id,", "ExpireTimestampMs: expire,"),
	simulated("connected-consumer", "cluster/metafsm/epochs.go", "max(d.image.next.epoch-term, 0)", "min(term, 0)"),
	simulated("slow-disk", "actors/node/examiner/facts.go", "max(f.Disk.Fsync, f.Disk.Writing, f.Unready)", "f.Unready"),
	simulated("cut-link", "actors/health/doctor/judge.go", "if p.Via != 0 {", "if false {"),
	simulated("full-disk", "actors/shards/commit/queue.go", "case q.full && op.large():", "case q.full:"),
	simulated("refused-checkpoint", "actors/shards/checkpointer/actor.go", "case replica.Refused(err):", "case false:"),
	simulated("spill-short-write", "wal/partlog/spill.go", "\tif w.refused {", "\tif false {"),
	simulated("replaced-log", "wal/partlog/spill_open.go", "if s.spilledUpTo(partition, s.spillSeq) {", "if false {"),
	simulated("window-not-returned", "actors/shards/commit/queue.go", "q.inBytes -= f.bytes\n\tq.flights = append(", "q.flights = append("),
	simulated("tail-not-returned", "wal/partlog/tail.go", "s.opts.Budget.release(int64(len(c.buf)))", "_ = c.buf"),
}

func simulated(fault, file, right, wrong string) bug {
	return bug{name: fault, file: file, right: right, wrong: wrong, test: "TestMendsHold/" + fault, in: "actors/simulation", flags: []string{"-search"}}
}
