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

// This file re-exports what programs that run a node need from its parts.

// Names in a data directory.
const (
	// IdentityFile exists in the data directory of every node that has been started.
	IdentityFile = datadir.IdentityFile
	// SecureDir is where the program that runs the node can keep its keys and certificates.
	SecureDir = datadir.SecureDir
)

// MetaShard is the id of the metadata shard, the same in every cluster.
const MetaShard = core.MetaShard

var (
	// ErrDataDirInUse reports that another process is using the data directory.
	ErrDataDirInUse = datadir.ErrInUse
	// ErrNameTaken stops a node whose identity another live process uses, because its data
	// directory was copied.
	ErrNameTaken = gossip.ErrNameTaken
	// ErrRemoved stops a node that was removed from the cluster. The node can be closed as usual
	// and must not be started again.
	ErrRemoved = core.ErrRemoved
	// ErrSuperseded stops a node that must be restarted to receive new replicas.
	ErrSuperseded = lifecycle.ErrSuperseded
	// ErrActorGaveUp stops a node in which an essential actor has failed repeatedly.
	ErrActorGaveUp = status.ErrActorGaveUp
)

type (
	// DirError reports why a node cannot use its data directory.
	DirError = datadir.Error
	// FormatError reports that a newer version wrote the data directory.
	FormatError = datadir.FormatError
	// StorageError reports that a node could not start because its data is corrupt or its disk
	// failed. The process must exit with [ExitStorage].
	StorageError = datadir.StorageError

	// Survey describes the data directory of a stopped node.
	Survey = datadir.Survey
	// SurveyedReplica is a replica in a [Survey].
	SurveyedReplica = datadir.SurveyedReplica
	// RecoverOptions select the shards to recover after a loss of quorum.
	RecoverOptions = datadir.RecoverOptions
	// Recovery describes what was, or would be, recovered.
	Recovery = datadir.Recovery
	// RecoveredShard is a shard in a [Recovery].
	RecoveredShard = datadir.RecoveredShard
)

// IsNewer reports whether err means that a newer version wrote the data. The data is not corrupt.
func IsNewer(err error) bool { return datadir.IsNewer(err) }

// Inspect is [datadir.Inspect].
func Inspect(fsys vfs.FS, dir string, log zerolog.Logger) (*Survey, error) {
	return datadir.Inspect(fsys, dir, log)
}

// RecoverShards is [datadir.RecoverShards].
func RecoverShards(opts RecoverOptions) (*Recovery, error) { return datadir.RecoverShards(opts) }
