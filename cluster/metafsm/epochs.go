package metafsm

import (
	"math"
	"slices"
)

// epochsLevel is the feature level from which leader epochs are never reused. Below it, commands
// carry no terms.
const epochsLevel = 2

// A topic that is deleted and recreated is a different topic, but clients that address it by name
// can tell the two apart only by leader epoch. The epochs of new partitions therefore start above
// those of all deleted partitions. counters.epoch holds that bound for the whole cluster; deleted
// names are not recorded.

// ShardTerm is the latest Raft term of a shard that the proposer of a command knows. The metadata
// does not record elections.
type ShardTerm struct {
	Shard uint64
	Term  int32
}

func (s *ShardTerm) fields(x *codec) { x.u64(&s.Shard); x.i32(&s.Term) }

// terms encodes or decodes the terms of a command.
func terms(x *codec, ts *[]ShardTerm) {
	if x.level >= epochsLevel {
		list(x, ts, recordOf[ShardTerm])
	}
}

// levelOf returns the level that a command with these terms needs.
func levelOf(ts []ShardTerm) uint32 {
	if len(ts) > 0 {
		return epochsLevel
	}
	return 1
}

// TermsOf lists terms by shard for a command that changes the image's topics. It is
// empty if the cluster's level is too low for them.
func TermsOf(i *Image, terms map[uint64]uint64) []ShardTerm {
	if i.level < epochsLevel {
		return nil
	}
	var out []ShardTerm
	for _, s := range i.shards {
		if term, ok := terms[s.ID]; ok && s.Kind != Meta {
			out = append(out, ShardTerm{Shard: s.ID, Term: int32(min(term, maxEpoch))})
		}
	}
	return out
}

func termOf(ts []ShardTerm, shard uint64) (int32, bool) {
	at := slices.IndexFunc(ts, func(t ShardTerm) bool { return t.Shard == shard })
	if at < 0 {
		return 0, false
	}
	return max(ts[at].Term, 0), true
}

const (
	// electionMargin is the number of elections that the proposer of a deletion may have missed. It
	// is small because topics may be created and deleted continuously for years.
	electionMargin = 16
	// unknownMargin is the margin if the proposer does not know a shard's term.
	unknownMargin = 1024
	// maxEpoch leaves headroom for terms, moves and repairs.
	maxEpoch = math.MaxInt32 / 2
)

// retireEpochs raises the epoch bound above the epochs of partitions that are being deleted.
func (d *draft) retireEpochs(ps []Partition, ts []ShardTerm) {
	if d.image.level < epochsLevel {
		return
	}
	for i := range ps {
		margin := int64(electionMargin)
		term, known := termOf(ts, ps[i].Shard)
		if !known {
			margin = unknownMargin
		}
		d.exceed(int64(ps[i].EpochBase) + int64(term) + margin)
	}
}

func (d *draft) exceed(epoch int64) {
	d.image.next.epoch = max(d.image.next.epoch, int32(min(epoch, maxEpoch)))
}

// exceedUnknown initializes the epoch bound when a cluster reaches epochsLevel. The epochs of
// topics that were deleted earlier are unknown.
func (d *draft) exceedUnknown() {
	highest := int32(0)
	for t := range d.image.Topics() {
		for i := range t.Partitions {
			highest = max(highest, t.Partitions[i].EpochBase)
		}
	}
	if d.image.next.partition > 1 {
		d.exceed(int64(highest) + RecoverRaise)
	}
}

// epochBase returns the epoch base of a new partition in a shard: with the shard's term,
// which never falls, it exceeds the epochs of all deleted partitions.
func (d *draft) epochBase(shard uint64, ts []ShardTerm) int32 {
	term, _ := termOf(ts, shard)
	return max(d.image.next.epoch-term, 0)
}
