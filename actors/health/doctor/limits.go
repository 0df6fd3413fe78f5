package doctor

import "time"

// What counts as a symptom.
const (
	// StuckAfter is how long a turn may last or a message wait. With the second
	// between two looks, who asks knows within three.
	StuckAfter = 2 * time.Second
	// HotAfter is how long a message may wait for an actor that gets on.
	HotAfter = time.Second
	// AppendAfter is how long a proposal may be without an outcome. Elections and
	// slow disks resolve or refuse it long before.
	AppendAfter = 5 * time.Second
	// AnswerAfter is how long a request may wait for its answer. Clients give up
	// after 30 s, and no answer is promised later.
	AnswerAfter = 40 * time.Second
	// FetchAfter is the same for a fetch, whose client says how long it waits.
	FetchAfter = 10 * time.Minute
	// FsyncLimit is what an fsync may take on average.
	FsyncLimit = 100 * time.Millisecond
	// WriteLimit is how long a single write with its fsync may take.
	WriteLimit = 2 * time.Second
	// ExpiryWarning is how long before its end a certificate is told of.
	ExpiryWarning = 30 * 24 * time.Hour
)

// How long a symptom must be seen without a break before it is told, where the facts
// do not say how long it has lasted.
const (
	hotFor        = 5 * time.Second
	leakFor       = 30 * time.Second // so often do two inexact readings not err on the same side
	linkFor       = 3 * time.Second
	leaderlessFor = 5 * time.Second // several elections
	replicasFor   = 10 * time.Second
	racksFor      = 5 * time.Second // a replacement passes through an even number of voters
	conflictFor   = 5 * time.Second // gossip shows a replaced node for a moment
	slowFor       = 5 * time.Second
	rebalanceFor  = time.Minute
	hangingFor    = time.Minute     // a coordinator that is being elected ends it then
	behindFor     = 5 * time.Minute // max.poll.interval.ms: longer pauses cost a consumer its place
)
