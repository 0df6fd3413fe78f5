package planted

// deployed are the bugs that only a scenario with an orchestrator finds.
var deployed = []switched{
	never("ready-with-new-disk", "actors/node/examiner/ready.go", "lagging != nil"),
}
