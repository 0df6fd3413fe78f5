package wal

import (
	"errors"
	"fmt"
	"hash/crc32"

	pb "github.com/lni/dragonboat/v4/raftpb"

	"chronik/wal/invariant"
)

// errCompressed is returned for an entry that was proposed with Dragonboat's
// entry compression, which is never switched on here.
var errCompressed = errors.New("wal: log entry is compressed")

// Command returns the command inside a log entry as a state machine sees it,
// nil for entries that carry none: configuration changes and the empty entry
// that starts a term. It aliases the entry.
func Command(e pb.Entry) ([]byte, error) {
	switch e.Type {
	case pb.ApplicationEntry, pb.MetadataEntry:
		if len(e.Cmd) == 0 {
			return nil, nil
		}
		return e.Cmd, nil
	case pb.EncodedEntry:
		// One header byte: version in the high nibble, compression in bits
		// 1-3, session flag in bit 0. Zero means version 0, plain.
		if len(e.Cmd) < 2 || e.Cmd[0] != 0 {
			return nil, errCompressed
		}
		return e.Cmd[1:], nil
	case pb.ConfigChangeEntry:
		return nil, nil
	}
	return nil, errCompressed
}

// sumMark in the upper half of an entry's RespondedTo means that the lower half is the CRC32C of
// its command. The field belongs to Dragonboat's client sessions, which Chronik does not use; it is
// 0 in an entry without a checksum.
const sumMark = 0xC3C32C01

// SumCommand stores the checksum of e's command in e. The proposer calls it. Otherwise the log
// would checksum all commands of a group between the previous group's fsync and its own, while the
// disk is idle.
func SumCommand(e *pb.Entry) {
	e.RespondedTo = sumMark<<32 | uint64(crc32.Checksum(e.Cmd, castagnoli))
}

// IsIntact reports false if e carries a checksum that does not match its command. Callers must
// check entries received from another node: the log trusts the checksum.
func IsIntact(e *pb.Entry) bool {
	return e.RespondedTo>>32 != sumMark || uint32(e.RespondedTo) == crc32.Checksum(e.Cmd, castagnoli)
}

// commandSum returns the checksum of e's command.
func commandSum(e *pb.Entry) uint32 {
	if e.RespondedTo>>32 != sumMark {
		return crc32.Checksum(e.Cmd, castagnoli)
	}
	if invariant.Enabled {
		invariant.Checkf(IsIntact(e), "command of entry %d changed after it was proposed", e.Index)
	}
	return uint32(e.RespondedTo)
}

// ReadCommands calls fn for the commands in the entries [low, high) of a
// replica, in order, as its state machine would see them; cmd is nil for entries
// that carry none. State machines replay with it when they are opened. It stops
// at fn's first error; an entry that is missing is an error, see
// [LogStore.ReadEntries].
func (s *LogStore) ReadCommands(shardID, replicaID, low, high uint64, fn func(index uint64, cmd []byte) error) error {
	return s.ReadEntries(shardID, replicaID, low, high, func(e pb.Entry) error {
		cmd, err := Command(e)
		if err != nil {
			return fmt.Errorf("index %d: %w", e.Index, err)
		}
		return fn(e.Index, cmd)
	})
}
