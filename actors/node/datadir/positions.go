package datadir

import (
	"errors"
	"io/fs"

	"chronik/cluster/raft"
)

// positionsFile stores the log positions that peers' replicas acknowledged as durable, so that this
// node can detect their outdated data directories even after its own restart. It may lag. It is
// written when a peer disconnects, because the peer may return from a backup; at shutdown; and
// periodically, in case all nodes fail together.
const positionsFile = "promises.json"

const positionsFormat = 1

type positions struct {
	Format int `json:"format"`
	// Node is the identity that received the acknowledgments. A new identity in the same directory
	// ignores them: peers ask for positions from before their start, and these may be later.
	Node     string         `json:"node"`
	Promises []raft.Promise `json:"promises"`
}

// Positions reads the saved positions. Without them, the node knows only what peers acknowledge
// from now on.
func (d *Dir) Positions() []raft.Promise {
	var p positions
	err := d.Load(positionsFile, &p)
	if err == nil && p.Format > positionsFormat {
		err = &FormatError{Path: d.Join(positionsFile), Format: p.Format, Knows: positionsFormat}
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		d.Logger.Warn().Err(err).Str("path", d.Join(positionsFile)).Msg("cannot read the log positions acknowledged by peers; continuing without them")
		return nil
	}
	if p.Node != d.Identity().Name {
		return nil
	}
	return p.Promises
}

// SavePositions stores the positions acknowledged to the named node.
func (d *Dir) SavePositions(node string, all []raft.Promise) error {
	return d.Save(positionsFile, positions{positionsFormat, node, all})
}
