package shardfsm

import (
	"encoding/binary"
	"math/bits"

	"chronik/protocol/batch"
)

// chain is a running hash over everything a machine did: each entry's index and outcome, each
// item's result, and the checksum of each appended batch. It costs a few multiplications per item.
// The hashes of two replicas differ from the first item on which their results differ.
type chain uint64

const (
	chainMul1 = 0x9e3779b97f4a7c15
	chainMul2 = 0xd6e8feb86659fd93
)

func (c *chain) add(v uint64) {
	hi, lo := bits.Mul64(uint64(*c)^v^chainMul1, chainMul2)
	*c = chain(bits.RotateLeft64(uint64(*c), 23) ^ hi ^ lo)
}

func (c *chain) bytes(b []byte) {
	for ; len(b) >= 8; b = b[8:] {
		c.add(binary.LittleEndian.Uint64(b))
	}
	var last [8]byte
	last[7] = byte(len(b))
	copy(last[:7], b)
	c.add(binary.LittleEndian.Uint64(last[:]))
}

func (c *chain) entry(index uint64, out *Result) {
	c.add(index)
	c.add(uint64(out.Outcome) | uint64(out.Run)<<8)
	c.add(out.Term<<32 ^ out.Seq)
}

func (c *chain) item(res *ItemResult) {
	v := uint64(res.Kind) | uint64(res.Code)<<8 | uint64(uint32(res.LeaderEpoch))<<32
	if res.Changed {
		v |= 1 << 16
	}
	c.add(v)
	c.add(res.Partition)
	if res.Partition != 0 {
		c.add(uint64(res.BaseOffset))
		c.add(uint64(res.NextOffset) ^ bits.RotateLeft64(uint64(res.LogStart), 32))
		c.add(uint64(res.LastStable))
	}
	if res.Batch != nil {
		c.add(uint64(batch.Batch(res.Batch).CRC()))
	}
}

// Digest returns a hash over everything the machine has done. Replicas that
// applied the same entries have equal digests at equal applied index (R5);
// a restored machine continues the digest of the one it was encoded from.
func (m *Machine) Digest() uint64 { return uint64(m.chain) }

// StateDigest returns a hash over the complete current state. Unlike Digest, it encodes the whole
// shard, and it detects state that was corrupted after it was applied.
func (m *Machine) StateDigest() uint64 {
	var c chain
	buf := m.EncodeShard(nil)
	c.bytes(buf)
	for _, id := range m.ids {
		buf, _ = m.EncodePartition(buf[:0], id)
		c.bytes(buf)
	}
	return uint64(c)
}
