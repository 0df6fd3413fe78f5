// Package events defines the messages that notify a node's actors of changes to the cluster
// metadata and to the node's role in a shard. Raft leadership changes are sent as
// [raft.LeaderInfo].
package events

import "chronik/cluster/metafsm"

// ImageChanged carries the current metadata image. Only the newest one matters.
type ImageChanged struct{ Image *metafsm.Image }

// Or returns the newer of m's image and known, which may be nil. The image that an actor receives
// at startup can arrive after a later one.
func (m ImageChanged) Or(known *metafsm.Image) *metafsm.Image {
	if known != nil && known.Version() > m.Image.Version() {
		return known
	}
	return m.Image
}

// RoleChanged reports this node's role in a shard.
type RoleChanged struct {
	ShardID uint64
	// Leads is set if the node leads the shard. Serves is set once it also has everything that
	// earlier leaders committed.
	Leads, Serves bool
}
