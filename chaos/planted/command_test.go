package planted

var commandBugs = []bug{
	{
		name: "--move-bytes-per-second has no effect", file: "cmd/chronik/internal/start/table.go",
		right: "field: &c.MoveBytesPerSecond", wrong: "field: new(int64)",
		test: "TestSettingsReachTheNode",
	},
	{
		name: "consume commits what it did not print", file: "cmd/chronik/internal/consume/read.go",
		right: "c.MarkCommitRecords(printed...)", wrong: "c.MarkCommitRecords(fetches.Records()...)",
		test: "TestConsumeGroupCommitsWhatItPrinted", in: "cmd/chronik/internal/e2e",
	},
	{
		name: "produce says to go on behind a line that is not acknowledged", file: "cmd/chronik/internal/produce/pump.go",
		right: "return p.open.lines[0]", wrong: "return p.open.lines[0] + 1",
		test: "TestProduceSaysWhereToGoOn", in: "cmd/chronik/internal/e2e",
	},
	{
		name: "to keep copies takes one too many away", file: "cmd/chronik/internal/backup/archive/archive.go",
		right: "names[:len(names)-keep] {", wrong: "names[:len(names)-keep+1] {",
		test: "TestTrimKeepsAsManyAsAsked",
	},
}
