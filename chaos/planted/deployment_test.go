package planted

// deployed are the bugs that only a scenario with an orchestrator finds.
var deployed = []switched{
	never("ready-with-new-disk", "actors/node/status/ready.go", "lagging != nil"),
}
