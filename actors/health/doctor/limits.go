package doctor

import "time"

// Thresholds for symptoms.
const (
	// StuckAfter is how long a turn may last or a message may wait. With one check per second, a
	// stuck actor is reported within 3 s.
	StuckAfter = 2 * time.Second
	// HotAfter is how long a message may wait for an actor that is making progress.
	HotAfter = time.Second
	// AppendAfter is how long a proposal may remain unresolved. During an election or on a slow
	// disk, it is committed or rejected much sooner.
	AppendAfter = 5 * time.Second
	// AnswerAfter is how long a request may wait for its response. Clients time out after 30 s, and
	// no response is due later than that.
	AnswerAfter = 40 * time.Second
	// FetchAfter is AnswerAfter for a fetch, whose wait the client chooses.
	FetchAfter = 10 * time.Minute
	// FsyncLimit is the limit for the mean duration of an fsync.
	FsyncLimit = 100 * time.Millisecond
	// WriteLimit is how long a single write with its fsync may take.
	WriteLimit = 2 * time.Second
	// ExpiryWarning is how long before its expiry a certificate is reported.
	ExpiryWarning = 30 * 24 * time.Hour
)

// How long a symptom must persist before it is reported, if the facts do not include its duration.
const (
	hotFor        = 5 * time.Second
	leakFor       = 30 * time.Second // two inexact readings do not err in the same direction for this long
	linkFor       = 3 * time.Second
	leaderlessFor = 5 * time.Second // several elections
	replicasFor   = 10 * time.Second
	racksFor      = 5 * time.Second // a replacement passes through an even number of voters
	conflictFor   = 5 * time.Second // gossip briefly still shows a replaced node
	slowFor       = 5 * time.Second
	rebalanceFor  = time.Minute
	hangingFor    = time.Minute     // allows a coordinator that is being elected to end it
	behindFor     = 5 * time.Minute // max.poll.interval.ms: a consumer that pauses longer leaves its group
)
