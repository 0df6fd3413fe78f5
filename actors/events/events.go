// Package events has what the actors of a node are told when something changes: one message for
// each thing, whoever listens. Who leads a shard is told by [raft.LeaderInfo].
package events

import "chronik/cluster/metafsm"

// ImageChanged carries the present metadata. Only the newest matter.
type ImageChanged struct{ Image *metafsm.Image }

// Or returns the newer of these metadata and others, which may be nil. What an actor is told when
// it starts may come after later news.
func (m ImageChanged) Or(known *metafsm.Image) *metafsm.Image {
	if known != nil && known.Version() > m.Image.Version() {
		return known
	}
	return m.Image
}

// RoleChanged tells how this node stands to a shard.
type RoleChanged struct {
	ShardID uint64
	// Leads tells that it leads the shard, and Serves that it has all that earlier leaders
	// have committed, too.
	Leads, Serves bool
}
