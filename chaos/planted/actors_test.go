package planted

var actorBugs = []bug{
	{
		name: "a start that has failed leaves Raft and its log at work", file: "actors/broker/broker.go",
		right: "b.storage.close() //nolint:errcheck // the start's error is reported", wrong: "",
		test: "TestCheckpointsCanBePutBack", in: "actors/broker/integration/cluster",
	},
	{
		name: "a directory is given up while a replica is loaded from it", file: "actors/broker/broker.go",
		right: "\t\tb.node.AwaitJobs()\n", wrong: "",
		test: "TestFailedStartKeepsADirectoryInUse", in: "actors/broker/integration/storage",
	},
	{
		name: "the controller undoes what a rebalance has begun", file: "actors/control/controller/actor.go",
		right: "surplusAfter = 5 * time.Second", wrong: "surplusAfter = 0",
		test: "TestSurplusLeavesLate",
	},
	{
		name: "a deposed leader wakes nobody", file: "actors/shards/commit/queue.go",
		right: "\tq.watchers.wakeAll()\n\tif len(q.flights) > 0", wrong: "\tif len(q.flights) > 0",
		test: "TestReadersOfADeposedLeaderAreWoken",
	},
	{
		name: "what may have been written is told as not written", file: "actors/shards/commit/queue.go",
		right: "q.failOps(f.ops, ErrUnknownOutcome)\n\t\tq.recycle(f)", wrong: "q.failOps(f.ops, ErrNotLeader)\n\t\tq.recycle(f)",
		test: "TestR3OrphansAreAnsweredWithoutNews",
	},
	{
		name: "retention takes old records from compacted topics", file: "actors/shards/retention/actor.go",
		right: "if !t.Config.Deletes() {", wrong: "if t.Config == nil {",
		test: "TestOnlyDeletingTopicsLoseOldRecords",
	},
	{
		name: "moves are a thousand times too fast", file: "actors/shards/mover/throttle.go",
		right: "float64(max(perSecond, 1)) * float64(time.Second)", wrong: "float64(max(perSecond, 1)) * float64(time.Millisecond)",
		test: "TestClockKeepsToItsRate",
	},
	{
		name: "the commit index that people see is the fastest replica's", file: "actors/shards/progress/progress.go",
		right: "held[(len(held)-1)/2]", wrong: "held[len(held)-1]",
		test: "TestProgressOfALeader",
	},
	{
		name: "a partition that has just moved is an unknown error", file: "actors/serve/handlers/errors.go",
		right: "case errors.Is(err, partlog.ErrDropped), errors.Is(err, partlog.ErrClosed):", wrong: "case errors.Is(err, partlog.ErrClosed):",
		test: "TestEveryErrorHasItsCode",
	},
	{
		name: "memory of fetch responses is not given back", file: "actors/serve/handlers/fetch.go",
		right: "\t\tc.reads[i].Release()\n\t}\n\tc.hold(0)\n", wrong: "\t\tc.reads[i].Release()\n\t}\n",
		test: "TestWrittenResponsesHoldNothing",
	},
	{
		name: "a node without a vote misses its removal", file: "actors/node/lifecycle/removal.go",
		right: "\tif votes() {", wrong: "\tif !votes() {",
		test: "TestWhoHasNoVoteAsksAfterItsStanding",
	},
	{
		name: "records are told as deleted when the time is up", file: "actors/serve/handlers/delete_records.go",
		right: "\t\t\t\tres, ok := results[at]\n\t\t\t\tif !ok {\n\t\t\t\t\tres.Err = commit.ErrUnknownOutcome\n\t\t\t\t}\n", wrong: "\t\t\t\tres := results[at]\n",
		test: "TestWhatHasNoOutcomeIsNoSuccess", in: "actors/broker/integration/kafka",
	},
	{
		name: "request times are in milliseconds", file: "actors/serve/conn/write.go",
		right: "r.Seconds.Observe(time.Since(r.began).Seconds())", wrong: "r.Seconds.Observe(float64(time.Since(r.began).Milliseconds()))",
		test: "TestSecondsAreThoseOfTheClient",
	},
	{
		name: "requests keep their share of the memory", file: "actors/serve/conn/write.go",
		right: "\theld.release()\n",
		test:  "TestResponsesLeaveInOrder",
	},
	{
		name: "a leader of the same term is news", file: "actors/control/leaders/table.go",
		right: "known.Term < l.Term", wrong: "known.Term <= l.Term",
		test: "TestR9HighestTermWins",
	},
	{
		name: "a replica leaves while only half of the others is there", file: "actors/control/membership/decide.go",
		right: "there > others/2", wrong: "there >= others/2",
		test: "TestMembershipsConverge",
	},
	{
		name: "a change of the metadata under way is told as not begun", file: "actors/control/metadata/actor.go",
		right: "\tif f.sent {\n\t\treturn ErrUnknownOutcome", wrong: "\tif f.sent && err == nil {\n\t\treturn ErrUnknownOutcome",
		test: "TestDeadlineOfWhatIsProposed",
	},
	{
		name: "a coordinator takes one request too many", file: "actors/coordinators/host/queue.go",
		right: "c.lead.held() >= c.opts.maxWaiting()", wrong: "c.lead.held() > c.opts.maxWaiting()",
		in: "actors/coordinators/groups", test: "TestTooManyWaitingRequestsAreRefused",
	},
	{
		name: "groups of a partition that has moved get an unknown error", file: "actors/coordinators/statelog/append.go",
		right: "shardfsm.CodeImporting, shardfsm.CodeClosed:", wrong: "shardfsm.CodeImporting:",
		test: "TestCodes",
	},
	{
		name: "a log that ends in what was compacted is read again and again", file: "actors/coordinators/statelog/log.go",
		right: "more := l.read.Next <", wrong: "more := f.next <",
		test: "TestLogMayEndInWhatWasCompacted",
	},
	{
		name: "a commit that its client has given up is carried out late", file: "actors/serve/conn/faults.go",
		right: "c.waited = true", wrong: "c.waited = false",
		test: "TestRequestsThatWereGivenUpAreNotHandled",
	},
	{
		name: "links send no heartbeats", file: "actors/peers/link/session.go",
		right: "s.send(newPing(now, payload[:min(len(payload), HeartbeatBytesMax)]))", wrong: "_ = payload",
		test: "TestSimulation",
	},
	{
		name: "calls that were given up fill the window", file: "actors/peers/link/outbox.go",
		right: "\t\t\to.freed(it.size)\n",
		test:  "TestGivenUpCallsDoNotGoOut",
	},
	{
		name: "news of an older life of a node count", file: "actors/peers/discovery/actor.go",
		right: "m.Member.BootEpoch < n.BootEpoch", wrong: "m.Member.BootEpoch > n.BootEpoch",
		test: "TestNewsIsOrdered",
	},
	{
		name: "a stray replica that cannot be removed stops the start", file: "actors/node/lifecycle/register.go",
		right: "l.removeNowOrLater(l.removeStrays)", wrong: "if err := l.removeStrays(); err != nil { return err }",
		test: "TestGarbageThatStaysIsInNobodysWay", in: "actors/broker/integration/storage",
	},
}
