package metafsm

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Machine is the metadata state machine. Apply and Restore are for one
// goroutine at a time; Image may be called by any goroutine at any time.
type Machine struct {
	image atomic.Pointer[Image]
	max   uint32 // the highest feature level that it supports
}

// New returns a machine without a cluster. It accepts only InitCluster.
func New() *Machine { return NewUpTo(MaxLevel) }

// NewUpTo is like New but supports only the feature levels up to max. Tests use it to simulate
// older and newer binaries.
func NewUpTo(max uint32) *Machine {
	m := &Machine{max: max}
	m.image.Store(&Image{next: counters{broker: 1, shard: 1, partition: 1}})
	return m
}

// Image returns the current image. It never returns nil.
func (m *Machine) Image() *Image { return m.image.Load() }

// Apply applies a committed command. index is the Raft index of its entry and
// must exceed that of the image, otherwise the command is skipped with
// Result.Err set. Bytes that cannot be decoded are refused with a code, the
// same on every replica.
func (m *Machine) Apply(index uint64, cmd []byte) Result {
	before := m.image.Load()
	if index <= before.version {
		return Result{Err: fmt.Errorf("apply at index %d: already at %d", index, before.version)}
	}
	if before.level > m.max {
		return Result{Err: &LevelError{Needs: before.level, Has: m.max}}
	}
	c, res := decodeFor(before, cmd)
	if res.Code == 0 {
		d := newDraft(before)
		res = c.apply(d)
		if res.Code == 0 {
			d.image.version = index
			m.image.Store(&d.image)
			if d.image.level > m.max {
				res.Err = &LevelError{Needs: d.image.level, Has: m.max}
			}
			return res
		}
	}
	after := *before
	after.version = index
	m.image.Store(&after)
	return res
}

// decodeFor decodes a command at the level of the image. Before InitCluster
// the level is that of the format's first version.
func decodeFor(i *Image, cmd []byte) (Command, Result) {
	c, err := Decode(cmd, max(i.level, 1))
	if le, ok := errors.AsType[*LevelError](err); ok {
		// The limit here is the cluster's level, not the binary's.
		return nil, refuse(kerr.UnsupportedVersion,
			"the change requires feature level %d, but the cluster is at level %d: run 'chronik cluster features upgrade'", le.Needs, le.Has)
	}
	if err != nil {
		// The cause is not part of the replicated result: its text comes from a library and may
		// change.
		return nil, refuse(kerr.InvalidRequest, "%s", ErrMalformed.Error())
	}
	if _, ok := c.(*InitCluster); !ok && i.clusterID == "" {
		return nil, refuse(kerr.InvalidRequest, "the cluster has not been formed yet")
	}
	return c, Result{}
}

// Decide returns the result that a command would have on an image, without applying it. It runs the
// checks of Apply and this version's policy on configuration keys and replication factors.
// Proposers call it before proposing, and it answers validate-only requests. The commands in first
// are applied beforehand; IDs in the result assume that no other command intervenes. It is safe for
// concurrent use.
func Decide(i *Image, c Command, first ...Command) Result {
	for _, f := range first {
		d := newDraft(i)
		if res := f.apply(d); res.Code != 0 {
			return res
		}
		i = &d.image
	}
	if _, ok := c.(*InitCluster); !ok && i.clusterID == "" {
		return refuse(kerr.InvalidRequest, "the cluster has not been formed yet")
	}
	d := newDraft(i)
	res := c.apply(d)
	if res.Code != 0 {
		return res
	}
	if p, ok := c.(policed); ok {
		if r := p.policy(i, &d.image); r.Code != 0 {
			return r
		}
	}
	return res
}

// policed is a command with rules that may change between versions and are therefore checked by
// Decide, not by Apply. policy receives the image before and after the command.
type policed interface {
	policy(before, after *Image) Result
}

// draft is an image under construction: a shallow copy whose parts are copied on first write.
type draft struct {
	image       Image
	shardsOwned bool
	owned       map[uint64]*Shard // shards copied for this command; lookup only
}

func newDraft(i *Image) *draft { return &draft{image: *i} }

// shard returns this draft's own copy of a shard, or nil if there is none.
func (d *draft) shard(id uint64) *Shard {
	if s, ok := d.owned[id]; ok {
		return s
	}
	at, ok := d.image.shardAt(id)
	if !ok {
		return nil
	}
	s := *d.image.shards[at]
	d.ownShards()
	d.image.shards[at] = &s
	if d.owned == nil {
		d.owned = make(map[uint64]*Shard)
	}
	d.owned[id] = &s
	return &s
}

func (d *draft) ownShards() {
	if !d.shardsOwned {
		d.image.shards = slices.Clone(d.image.shards)
		d.shardsOwned = true
	}
}

// closePartition moves a partition from a shard's live set to its closing set.
func (d *draft) closePartition(shard, id uint64) {
	s := d.shard(shard)
	s.partitions = s.partitions.drop(id, id)
	s.closing = s.closing.put(id, id, struct{}{})
}

// putTopic stores t under its name and ID.
func (d *draft) putTopic(t *Topic) {
	x := &d.image.topics
	x.byName = x.byName.put(hashString(t.Name), t.Name, t)
	x.byID = x.byID.put(hashID(t.ID), t.ID, t)
}
