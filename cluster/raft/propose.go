package raft

import (
	"github.com/lni/dragonboat/v4/client"
	pb "github.com/lni/dragonboat/v4/raftpb"

	"chronik/wal"
)

// Proposer sends one caller's commands to one shard.
//
// Commands reach Raft as messages from the local replica to itself, like proposals forwarded by a
// follower. Dragonboat's own API copies each command and tracks it, with a timer, until the result
// is collected. A Proposer tracks nothing: [StateMachine.Apply] reports applied commands, and
// dropped ones are read from Raft's updates.
type Proposer struct {
	host    *Host
	shardID uint64
	session *client.Session
	onLost  func(token uint64)
}

// CommandHeader is the size of the header before a command in its entry. The byte is 0:
// Dragonboat's version 0, no compression and no session.
const CommandHeader = 1

// NewCommand returns a buffer that holds the header and has capacity for a command of size bytes.
// The caller appends the command.
func NewCommand(size int) []byte {
	b := make([]byte, CommandHeader, CommandHeader+size)
	if size >= populateBytes {
		populate(b)
	}
	return b
}

// populateBytes is the minimum buffer size at which prefaulting its pages pays off.
const populateBytes = 128 << 10

// NewProposer creates a proposer. onLost is called for proposals that the local replica dropped
// before they reached a log. It runs on a Raft worker and must not block.
func (h *Host) NewProposer(shardID uint64, onLost func(token uint64)) *Proposer {
	p := &Proposer{host: h, shardID: shardID, session: h.nh.GetNoOPSession(shardID), onLost: onLost}
	h.proposers.Store(p.session.ClientID, p)
	return p
}

// Propose passes a command, built with [NewCommand], to the local replica. The caller must not
// modify it afterwards, unless there is an error, in which case nothing was proposed. A replica
// with a full message queue loses the proposal silently, as a network would.
func (p *Proposer) Propose(token uint64, cmd []byte) error {
	if len(cmd) > wal.MaxRecordBytes/2 { // it shares a log record with other data
		return ErrTooLarge
	}
	s := p.host.shard(p.shardID)
	if s == nil {
		return ErrNotReady
	}
	e := pb.Entry{ // a key must not be 0
		Type: pb.EncodedEntry, Key: token + 1, ClientID: p.session.ClientID, SeriesID: p.session.SeriesID, Cmd: cmd,
	}
	wal.SumCommand(&e)
	taken := p.host.transport.deliver("", pb.Message{
		Type: pb.Propose, ShardID: p.shardID, To: s.replicaID, From: s.replicaID, Entries: []pb.Entry{e},
	})
	if !taken {
		return ErrNotReady
	}
	return nil
}

// Close stops the calls of onLost.
func (p *Proposer) Close() { p.host.proposers.Delete(p.session.ClientID) }

// dropped notifies proposers of entries that Raft did not append.
func (h *Host) dropped(entries []pb.Entry) {
	for i := range entries {
		if p, ok := h.proposers.Load(entries[i].ClientID); ok && entries[i].IsProposal() {
			p.(*Proposer).onLost(entries[i].Key - 1)
		}
	}
}
