package datadir

import (
	"errors"
	"io/fs"

	"chronik/cluster/raft"
)

// positionsFile has what the replicas of other nodes had told this one to be durable, so that it
// finds out older copies of their data also after it has started again itself. It may be behind: it
// is written when a node is lost, since that may come back with a copy, when this one stops, and
// now and then in case all of them fail at once.
const positionsFile = "promises.json"

const positionsFormat = 1

type positions struct {
	Format int `json:"format"`
	// Node is who was told. A node that starts anew in the same directory does not know it: the
	// others ask it for what was before they started, and this may be later.
	Node     string         `json:"node"`
	Promises []raft.Promise `json:"promises"`
}

// Positions reads the file. Without it, the node knows what it is told from now on.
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

// SavePositions writes what was promised to the node of a name.
func (d *Dir) SavePositions(node string, all []raft.Promise) error {
	return d.Save(positionsFile, positions{positionsFormat, node, all})
}
