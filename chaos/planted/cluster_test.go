package planted

var clusterBugs = []bug{
	{
		name: "the metadata's snapshot forgets that a node is drained", file: "cluster/metafsm/snapshot.go",
		right: "\tx.boolean(&b.Cordoned)\n",
		test:  "TestSnapshotHasEveryField",
	},
	{
		name: "a producer is forgotten a moment too early", file: "cluster/shardfsm/producers.go",
		right: "p.lastMs < beforeMs", wrong: "p.lastMs <= beforeMs",
		test: "TestR5ExpireProducers",
	},
	{
		name: "sequences do not begin anew after the largest one", file: "cluster/shardfsm/producers.go",
		right: "return next == 0", wrong: "return false",
		test: "TestR4IdempotenceFollowsKafka",
	},
	{
		name: "a marker that comes again ends the next transaction", file: "cluster/shardfsm/transactions.go",
		right: "mk.Ordinal <= s.txn().ordinal", wrong: "mk.Ordinal < s.txn().ordinal",
		test: "TestR22LateDuplicateMarkerIsANoOp",
	},
	{
		name: "a late command opens a deleted partition again", file: "cluster/shardfsm/lifecycle.go",
		right: "closed && o.EpochBase <= t.epochBase", wrong: "closed && o.EpochBase < t.epochBase",
		test: "TestR6OpenAndCloseAreIdempotentAndTombstoned",
	},
	{
		name: "a checkpoint forgets that a partition is on its way here", file: "cluster/shardfsm/encode.go",
		right: "flags |= partitionImporting", wrong: "flags |= 0",
		test: "TestModelAgainstReference",
	},
	{
		name: "a commit loses the leader epoch", file: "cluster/groupfsm/commit.go",
		right: "if r.Version >= 6 {", wrong: "if r.Version > 9 {",
		test: "TestScripts",
	},
	{
		name: "the next coordinator does not know the hosts of members", file: "cluster/groupfsm/record.go",
		right: "\t\tdst.ClientHost = src.ClientHost\n",
		test:  "TestRecordsHaveEveryField",
	},
	{
		name: "a transaction that commits late takes back a newer commit", file: "cluster/groupfsm/replay.go",
		right: "old.RecordOffset < o.RecordOffset", wrong: "old.RecordOffset != o.RecordOffset",
		test: "TestLateTransactionKeepsNewerCommits",
	},
	{
		name: "offsets expire by their commit, not by the end of the group", file: "cluster/groupfsm/expire.go",
		right: "since = max(since, g.stateMs)", wrong: "since = min(since, g.stateMs)",
		test: "TestScripts",
	},
	{
		name: "the next coordinator gives transactions no time", file: "cluster/txnfsm/record.go",
		right: "v.TimeoutMillis, v.State = t.TimeoutMs, t.State", wrong: "v.State = t.State",
		test: "TestRecordsHaveEveryField",
	},
	{
		name: "the next coordinator does not know the producer id to go on with", file: "cluster/txnfsm/record.go",
		right: "t.Last.ID, t.NextProducerID\n", wrong: "t.Last.ID, NoProducer\n",
		test: "TestRecordsHaveEveryField",
	},
	{
		name: "the next coordinator does not know the next producer id", file: "cluster/txnfsm/record.go",
		right: "NextProducerID: v.NextProducerID,", wrong: "NextProducerID: -1,",
		test: "TestEpochsRunOutWithAFailoverAtEachStep",
	},
	{
		name: "a batch that was verified before a marker begins a transaction", file: "cluster/shardfsm/append.go",
		right: "a.Guard != m.guard(s.txn()):", wrong: "a.Guard > 1<<62:",
		test: "TestR23MarkerInvalidatesVerification",
	},
	{
		name: "a producer's next transaction joins the last one", file: "cluster/shardfsm/append.go",
		right: "\tcase b.ProducerEpoch() > s.epoch && b.IsTransactional() &&", wrong: "\tcase false &&",
		test: "TestNextTransactionWaitsForTheLastMarker",
	},
	{
		name: "two fields of a Raft message change places", file: "cluster/raft/codec.go",
		right: "&m.Commit, &m.Hint, &m.HintHigh,", wrong: "&m.Commit, &m.HintHigh, &m.Hint,",
		test: "TestFrameRoundTrip",
	},
	{
		name: "what a checkpoint lacked that was given up is lost", file: "cluster/replica/data.go",
		right: "\td.missed = true\n",
		test:  "TestR11CheckpointAfterOneGivenUpIsComplete",
	},
	{
		name: "a snapshot that Raft has thrown away is counted on", file: "cluster/replica/corruption.go",
		right: "staged == nil ||", wrong: "staged != nil ||",
		test: "TestWhatASnapshotBroughtMustBeSomewhere",
	},
	{
		name: "a new group coordinator drops the offsets of open transactions", file: "cluster/groupfsm/coordinator.go",
		right: "sinceMs: nowMs}\n",
		wrong: `sinceMs: nowMs}
			for producer, groups := range state.open {
				for group := range groups {
					state.dropPending(state.groups[group], group, producer)
				}
			}
		`,
		test: "TestScripts",
	},
}
