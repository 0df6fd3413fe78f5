package raft

import (
	"errors"
	"fmt"

	pb "github.com/lni/dragonboat/v4/raftpb"

	"chronik/wal"
)

// ErrViolation marks what a peer may not send. The link that brought it is
// closed.
var ErrViolation = errors.New("raft: protocol violation")

// class selects the checks for a message type that may come from a peer.
type class uint8

const (
	forbidden class = iota
	stepped         // carries the sender's term
	request         // a client's request passed on, of no term
)

// classes lists the types that may cross the network. The others are local to
// a replica: Dragonboat panics on some of them (Election, LeaderHeartbeat,
// CheckQuorum, BatchedReadIndex, LogQuery) and takes the rest for its own
// (LocalTick, Unreachable, SnapshotStatus, SnapshotReceived,
// ConfigChangeEvent). InstallSnapshot is made by Dragonboat when the last
// chunk of a snapshot has come; Quiesce is switched off.
var classes = [...]class{
	pb.NoOP:               stepped,
	pb.Replicate:          stepped,
	pb.ReplicateResp:      stepped,
	pb.RequestVote:        stepped,
	pb.RequestVoteResp:    stepped,
	pb.RequestPreVote:     stepped,
	pb.RequestPreVoteResp: stepped,
	pb.Heartbeat:          stepped,
	pb.HeartbeatResp:      stepped,
	pb.ReadIndexResp:      stepped,
	pb.TimeoutNow:         stepped,
	pb.Propose:            request,
	pb.ReadIndex:          request,
	pb.LeaderTransfer:     request,
	// It goes from the replica that was filled to the one that sent.
	pb.SnapshotReceived: request,
}

// checkMessage rejects messages that a correct peer never sends and those that would make
// Dragonboat panic. Other messages are trusted as far as Raft trusts a member. A member that lies
// about terms and entries can break its group, which is why links authenticate their peers.
func checkMessage(m *pb.Message, forwarded func(shardID uint64) bool) error {
	c := forbidden
	if int(m.Type) >= 0 && int(m.Type) < len(classes) {
		c = classes[m.Type]
	}
	switch {
	case c == forbidden:
		return fmt.Errorf("%w: message of type %d", ErrViolation, int32(m.Type))
	case m.ShardID == 0 || m.To == 0 || m.From == 0 || m.From == m.To:
		return fmt.Errorf("%w: %s for shard %d from replica %d to %d", ErrViolation, m.Type, m.ShardID, m.From, m.To)
	case c == stepped && (m.Term >= numberLimit || m.Term == 0 && m.Type != pb.RequestPreVoteResp):
		return fmt.Errorf("%w: %s of term %d", ErrViolation, m.Type, m.Term)
	case c == request && m.Term != 0:
		return fmt.Errorf("%w: %s with term %d", ErrViolation, m.Type, m.Term)
	case m.LogTerm > m.Term && c == stepped, m.Commit >= numberLimit, m.LogIndex >= numberLimit:
		return fmt.Errorf("%w: %s at term %d names index %d of term %d, commit %d",
			ErrViolation, m.Type, m.Term, m.LogIndex, m.LogTerm, m.Commit)
	case len(m.Entries) > 0 && m.Type != pb.Replicate && m.Type != pb.Propose:
		return fmt.Errorf("%w: %s with %d entries", ErrViolation, m.Type, len(m.Entries))
	}
	switch m.Type {
	case pb.Replicate:
		return checkReplicate(m)
	case pb.Propose:
		if !forwarded(m.ShardID) {
			return fmt.Errorf("%w: forwarded proposal for shard %d", ErrViolation, m.ShardID)
		}
		return checkEntries(m, 0, 0)
	case pb.LeaderTransfer:
		if m.Hint == 0 {
			return fmt.Errorf("%w: leader transfer without a target", ErrViolation)
		}
	default:
	}
	return nil
}

// checkReplicate demands that the entries join the named one: Raft would take
// an index beyond its log with term 0 for a match and leave a gap.
func checkReplicate(m *pb.Message) error {
	if (m.LogIndex == 0) != (m.LogTerm == 0) {
		return fmt.Errorf("%w: Replicate after index %d of term %d", ErrViolation, m.LogIndex, m.LogTerm)
	}
	return checkEntries(m, max(m.LogTerm, 1), m.Term)
}

// checkEntries requires non-decreasing terms and payloads that apply can decode. An entry that
// fails these checks would panic on every replica once it is in the log.
func checkEntries(m *pb.Message, low, high uint64) error {
	for i := range m.Entries {
		e := &m.Entries[i]
		if e.Term < low || e.Term > high {
			return fmt.Errorf("%w: %s at term %d has an entry of term %d after term %d",
				ErrViolation, m.Type, m.Term, e.Term, low)
		}
		low = e.Term
		if err := checkPayload(e); err != nil {
			return fmt.Errorf("%w: %s for shard %d: %w", ErrViolation, m.Type, m.ShardID, err)
		}
	}
	return nil
}

func checkPayload(e *pb.Entry) error {
	if e.SeriesID != 0 {
		return errors.New("entry of a client session")
	}
	switch e.Type {
	case pb.EncodedEntry:
		if e.ClientID == 0 {
			return errors.New("command without a client id")
		}
		_, err := wal.Command(*e)
		return err
	case pb.ApplicationEntry:
		if len(e.Cmd) != 0 {
			return errors.New("plain entry that is not empty")
		}
		return nil
	case pb.ConfigChangeEntry:
		var cc pb.ConfigChange
		if err := cc.Unmarshal(e.Cmd); err != nil {
			return fmt.Errorf("configuration change: %w", err)
		}
		if cc.Type != pb.AddNode && cc.Type != pb.RemoveNode && cc.Type != pb.AddNonVoting {
			return fmt.Errorf("configuration change of type %d", int32(cc.Type))
		}
		if cc.Type != pb.RemoveNode && !validName(cc.Address) {
			return fmt.Errorf("configuration change for node %q", cc.Address)
		}
		return nil
	default:
		return fmt.Errorf("entry of type %d", int32(e.Type))
	}
}
