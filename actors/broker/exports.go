package broker

import (
	"github.com/rs/zerolog"

	"chronik/actors/node/core"
	"chronik/actors/node/datadir"
	"chronik/actors/node/lifecycle"
	"chronik/actors/node/status"
	"chronik/cluster/gossip"
	"chronik/wal/vfs"
)

// What programs that run a node have to know of its parts.

// Names in a data directory.
const (
	// IdentityFile is in the data directory of each node that was ever started.
	IdentityFile = datadir.IdentityFile
	// SecureDir is for the owner of the node, who can keep its keys and certificates there.
	SecureDir = datadir.SecureDir
)

// MetaShard is the id of the metadata shard, the same in every cluster.
const MetaShard = core.MetaShard

var (
	// ErrDataDirInUse tells that another process runs on the data directory.
	ErrDataDirInUse = datadir.ErrInUse
	// ErrNameTaken ends a node whose name another live process uses: its data
	// directory was copied.
	ErrNameTaken = gossip.ErrNameTaken
	// ErrRemoved ends a node that was removed from the cluster. It can be closed as usual
	// and must not be started again.
	ErrRemoved = core.ErrRemoved
	// ErrSuperseded ends a node that has to be started again, to get new copies.
	ErrSuperseded = lifecycle.ErrSuperseded
	// ErrActorGaveUp ends a node of which a part that it cannot do without failed again and again.
	ErrActorGaveUp = status.ErrActorGaveUp
)

type (
	// DirError is why a node cannot use its data directory.
	DirError = datadir.Error
	// FormatError tells that the data directory was written by a newer program.
	FormatError = datadir.FormatError
	// StorageError tells that a node could not start because its data is damaged
	// or its disk failed. The process must exit with [ExitStorage].
	StorageError = datadir.StorageError

	// Survey is what a stopped node has on its disk.
	Survey = datadir.Survey
	// SurveyedReplica is a replica in a [Survey].
	SurveyedReplica = datadir.SurveyedReplica
	// RecoverOptions say what is to be recovered after the loss of a majority.
	RecoverOptions = datadir.RecoverOptions
	// Recovery tells what was or would be recovered.
	Recovery = datadir.Recovery
	// RecoveredShard is a shard in a [Recovery].
	RecoveredShard = datadir.RecoveredShard
)

// IsNewer tells if err says that a newer program wrote the data, which is no damage.
func IsNewer(err error) bool { return datadir.IsNewer(err) }

// Inspect is [datadir.Inspect].
func Inspect(fsys vfs.FS, dir string, log zerolog.Logger) (*Survey, error) {
	return datadir.Inspect(fsys, dir, log)
}

// RecoverShards is [datadir.RecoverShards].
func RecoverShards(opts RecoverOptions) (*Recovery, error) { return datadir.RecoverShards(opts) }
