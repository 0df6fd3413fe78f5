// Package link connects the nodes of a cluster. A [Network] has one link for
// each peer, an actor that owns the connections this node dials to it, and
// accepts what the peers dial.
//
//	node n1                                                   node n2
//	link actor n2 ──dials──▶ urgent   ═══ frames, calls ═══▶  inbound urgent
//	                         log      ═══ frames ═══════════▶  inbound log
//	                         snapshot ═══ frames, calls ═══▶  inbound snapshot
//	inbound …                ◀══ the same, dialed by n2 ═══   link actor n1
//
// A node sends over the connections that it dialed and receives over those that
// it accepted; only responses to calls and pings travel back. Both directions
// therefore work the same way, and every connection has a single owner.
//
// Each lane is a TCP connection with its own byte window. A peer that stops
// reading fills only its own windows, after which [Network.Post] returns false,
// and votes never wait behind log entries. [Network.Call] completes exactly once:
// with the response, [ErrUnreachable] (not executed) or [ErrUnknownOutcome].
//
// # Concurrency
//
// The actor decides when to dial, which connection serves a lane and when a peer
// is down. It never blocks: each connection has goroutines that dial, read and
// write, and that report to the actor. Generations identify stale events: each
// dial has a number that is never reused, even after an actor restart, and the
// accepting side keeps only the newest connection per lane.
//
// Input from another node can close a connection but never terminates the process.
package link
