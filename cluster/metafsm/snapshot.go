package metafsm

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"chronik/cluster/authz"
	"chronik/cluster/quota"
)

// A snapshot is
//
//	+----------+--------+--------+-----------+------------------+----------+
//	| "CHRNMD" | format | level  | body size | body (msgpack)   | digest   |
//	+----------+--------+--------+-----------+------------------+----------+
//	  6 bytes    u16      u32      u64         body size bytes    8 bytes
//
// with big-endian integers. The digest is the first 8 bytes of the SHA-256 of
// all before it. The body holds the state in a canonical order, so that equal
// states have equal bytes; what can be derived (indexes, the partitions of a
// shard, parsed configurations) is not in it.
const (
	snapshotMagic  = "CHRNMD"
	snapshotFormat = 1
	headerBytes    = len(snapshotMagic) + 2 + 4 + 8
	digestBytes    = 8
)

// SnapshotError reports a corrupt snapshot. Nothing was restored.
type SnapshotError struct{ Err error }

// Error returns the cause with its context.
func (e *SnapshotError) Error() string { return "metadata snapshot: " + e.Err.Error() }

// Unwrap returns the cause.
func (e *SnapshotError) Unwrap() error { return e.Err }

// AppendSnapshot appends the snapshot of the image to dst. The image is
// immutable, so this may run beside Apply.
func (i *Image) AppendSnapshot(dst []byte) []byte {
	x := newWriter()
	x.top(&state{image: i, topics: i.SortedTopics(), acls: i.acls.All(), quotas: i.quotas.All(), defaults: i.Defaults().Overrides, groupConfigs: i.GroupConfigs()})
	start := len(dst)
	dst = append(dst, snapshotMagic...)
	dst = binary.BigEndian.AppendUint16(dst, snapshotFormat)
	dst = binary.BigEndian.AppendUint32(dst, i.level)
	dst = binary.BigEndian.AppendUint64(dst, uint64(x.buf.Len())) //nolint:gosec // a length is not negative
	dst = append(dst, x.buf.Bytes()...)
	sum := sha256.Sum256(dst[start:])
	return append(dst, sum[:digestBytes]...)
}

// Digest returns a number that is equal on all replicas at equal Version (R5).
// It costs as much as a snapshot.
func (i *Image) Digest() uint64 {
	b := i.AppendSnapshot(nil)
	return binary.BigEndian.Uint64(b[len(b)-digestBytes:])
}

// Restore replaces the state with that of a snapshot. On error the state is unchanged. It returns a
// *SnapshotError if the snapshot is corrupt and a *LevelError if it needs a newer binary.
func (m *Machine) Restore(snapshot []byte) error {
	i, err := decodeSnapshot(snapshot, m.max)
	if err != nil {
		return err
	}
	m.image.Store(i)
	return nil
}

func decodeSnapshot(b []byte, limit uint32) (*Image, error) {
	if len(b) < headerBytes+digestBytes || string(b[:len(snapshotMagic)]) != snapshotMagic {
		return nil, &SnapshotError{errors.New("not a metadata snapshot")}
	}
	body, digest := b[:len(b)-digestBytes], b[len(b)-digestBytes:]
	sum := sha256.Sum256(body)
	if !bytes.Equal(sum[:digestBytes], digest) {
		return nil, &SnapshotError{errors.New("digest does not match")}
	}
	h := b[len(snapshotMagic):]
	format, level, size := binary.BigEndian.Uint16(h), binary.BigEndian.Uint32(h[2:]), binary.BigEndian.Uint64(h[6:])
	if format != snapshotFormat || level > limit {
		return nil, &LevelError{Needs: max(level, limit+1), Has: limit}
	}
	body = body[headerBytes:]
	if size != uint64(len(body)) {
		return nil, &SnapshotError{fmt.Errorf("body of %d bytes, header says %d", len(body), size)}
	}
	s := &state{image: &Image{}}
	x := newReader(body)
	x.top(s)
	if x.err != nil {
		return nil, &SnapshotError{x.err}
	}
	if s.image.level != level {
		return nil, &SnapshotError{errors.New("level in header and body differ")}
	}
	if err := s.rebuild(); err != nil {
		return nil, &SnapshotError{err}
	}
	return s.image, nil
}

// state is the body of a snapshot.
type state struct {
	image  *Image
	topics []*Topic // sorted by name
	acls   []*authz.ACL
	quotas []*quota.Entry

	defaults     []Override
	groupConfigs []*GroupConfig // sorted by name
}

func (s *state) fields(x *codec) {
	i := s.image
	x.u64(&i.version)
	x.str(&i.clusterID)
	x.u32(&i.level)
	x.level = i.level
	x.record(&i.next)
	list(x, &i.features, recordOf[Feature])
	list(x, &i.brokers, pointerTo[Broker])
	list(x, &i.shards, pointerTo[Shard])
	list(x, &s.topics, pointerTo[Topic])
	list(x, &i.moves, pointerTo[Move])
	if x.level >= credentialsLevel {
		list(x, &i.credentials, pointerTo[Credential])
		x.str((*string)(&i.decoySeed))
	}
	if x.level >= aclsLevel {
		list(x, &s.acls, pointerToACL)
	}
	if x.level >= accessLevel {
		x.record(&i.access)
	}
	if x.level >= ConfigLevel {
		list(x, &s.defaults, recordOf[Override])
		list(x, &s.groupConfigs, pointerTo[GroupConfig])
	}
	if x.level >= QuotaLevel {
		list(x, &s.quotas, pointerToQuota)
	}
}

// pointerTo makes an element handler for a slice of pointers.
func pointerTo[T any, P interface {
	*T
	record
}](x *codec, v **T) {
	if x.mode == reading {
		*v = new(T)
	}
	x.record(P(*v))
}

func (c *counters) fields(x *codec) {
	x.i32(&c.broker)
	x.u64(&c.shard)
	x.u64(&c.partition)
	x.i64(&c.producer)
	if x.level >= epochsLevel {
		x.i32(&c.epoch)
	}
}

func (b *Broker) fields(x *codec) {
	x.i32(&b.ID)
	x.str(&b.Name)
	x.u64(&b.BootEpoch)
	list(x, &b.Listeners, recordOf[Listener])
	x.str(&b.Rack)
	x.boolean(&b.Fenced)
	x.u32(&b.MaxLevel)
	x.boolean(&b.Cordoned)
	if x.level >= labelsLevel {
		x.str(&b.Label)
	}
	if x.level >= brokerConfigLevel {
		list(x, &b.Overrides, recordOf[Override])
	}
}

func (r *Replica) fields(x *codec) { x.i32(&r.NodeID); x.u64(&r.ReplicaID); small(x, &r.Role) }

func (s *Shard) fields(x *codec) {
	x.u64(&s.ID)
	small(x, &s.Kind)
	x.i16(&s.Factor)
	x.u32(&s.Level)
	list(x, &s.Replicas, recordOf[Replica])
	list(x, &s.Initial, recordOf[Replica])
	x.u64(&s.nextReplica)
	var closing []uint64
	if x.mode == writing {
		closing = slices.Sorted(s.Closing())
	}
	list(x, &closing, (*codec).u64)
	if x.mode == reading {
		for _, id := range closing {
			s.closing = s.closing.put(id, id, struct{}{})
		}
	}
}

func (p *Partition) fields(x *codec) { x.u64(&p.ID); x.u64(&p.Shard); x.i32(&p.EpochBase) }

func (t *Topic) fields(x *codec) {
	x.str(&t.Name)
	x.id(&t.ID)
	x.boolean(&t.Internal)
	x.i16(&t.Factor)
	x.boolean(&t.FollowsTarget)
	list(x, &t.Partitions, recordOf[Partition])
	list(x, &t.Overrides, recordOf[Override])
}

func (m *Move) fields(x *codec) {
	x.u64(&m.Partition)
	x.u64(&m.NewID)
	x.id(&m.Topic)
	x.i32(&m.Index)
	x.u64(&m.From)
	x.u64(&m.To)
	x.i32(&m.EpochBase)
	small(x, &m.Phase)
}
