package changes

import (
	"context"

	"chronik/cluster/metafsm"
	"chronik/protocol/adminapi"
)

// CommonLevel returns the highest feature level that all registered nodes support. Nodes that are
// down count, because they may return.
func CommonLevel(image *metafsm.Image) uint32 {
	level := uint32(0)
	for at, b := range image.Brokers() {
		// A founder that never registered supports what the cluster began with.
		supports := max(b.MaxLevel, image.Level())
		if at == 0 || supports < level {
			level = supports
		}
	}
	return level
}

// upgrade finalizes the highest feature level that all nodes support (R5). The metadata shard rises
// immediately and the leaders of the other shards follow. The change is irreversible, so an
// operator triggers it, not the start of the last upgraded binary.
func (x *change) upgrade(ctx context.Context, dryRun bool) error {
	from, to := x.image.Level(), CommonLevel(x.image)
	var old []int32
	for _, b := range x.image.Brokers() {
		if b.MaxLevel <= from {
			old = append(old, b.ID)
		}
	}
	switch {
	case to > from && dryRun:
		x.step("the cluster would go from feature level %d to %d; binaries that support only lower levels could no longer run", from, to)
		x.out.Done = true
		return nil
	case to > from:
		if err := x.propose(ctx, &metafsm.SetLevel{Level: to}); err != nil {
			return err
		}
		x.step("raising the feature level from %d to %d", from, to)
		return nil
	case len(old) < len(x.image.Brokers()):
		return adminapi.Refuse("the cluster stays at feature level %d: node %s supports no higher level; upgrade chronik there first", from, x.image.NodeNames(old...))
	}
	behind := 0
	for _, s := range x.image.Shards() {
		if s.Kind != metafsm.Meta && s.Level < from {
			behind++
		}
	}
	if x.out.Done = behind == 0; !x.out.Done {
		x.wait("%d shards are not at feature level %d yet", behind, from)
	}
	return nil
}
