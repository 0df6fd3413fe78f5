package core

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"chronik/actors/control/metadata"
	"chronik/cluster/metafsm"
)

// MetaClient reads the local metadata image and proposes changes to it.
type MetaClient struct {
	// Image is nil until the local metadata replica has loaded.
	Image atomic.Pointer[metafsm.Image]

	client *metadata.Client
	sched  *Scheduler
	store  *Store
	ready  *atomic.Bool
}

// Client returns the client that proposes metadata commands.
func (m *MetaClient) Client() *metadata.Client { return m.client }

// Propose proposes a metadata command and returns its result. A rejection is an error.
func (m *MetaClient) Propose(ctx context.Context, cmd metafsm.Command) (metafsm.Result, error) {
	res, err := m.client.Propose(ctx, cmd)
	if err == nil && res.Code != 0 && !res.Stale { // after a stale result the caller rereads the image
		err = errors.New(res.Message)
	}
	return res, err
}

const (
	// askTimeout bounds one attempt to confirm the metadata.
	askTimeout = time.Second
	// confirmPause is the time between attempts. Without a leader, each one fails immediately.
	confirmPause = 50 * time.Millisecond
)

// Confirm returns once the local image includes everything committed before the call. It waits for
// a leader until ctx is done.
func (m *MetaClient) Confirm(ctx context.Context) error {
	for {
		once, cancel := m.sched.Work.Within(ctx, askTimeout)
		err := m.store.Raft.ReadIndex(once, MetaShard)
		cancel()
		if err == nil {
			return nil
		}
		if m.sched.Pause(ctx, confirmPause) != nil {
			return fmt.Errorf("cannot confirm that the local metadata is current: %w: %w", metadata.ErrNotReady, err)
		}
	}
}

// confirmTimeout is how long a change waits for a metadata leader.
const confirmTimeout = 3 * time.Second

// PresentImage returns an image that includes everything committed before the call. With an older
// one, a change could be wrongly rejected or reported as done. It fails if the metadata shard has
// no leader for confirmTimeout.
func (m *MetaClient) PresentImage(ctx context.Context) (*metafsm.Image, error) {
	ctx, cancel := m.sched.Work.Within(ctx, confirmTimeout)
	defer cancel()
	if err := m.Confirm(ctx); err != nil {
		return nil, err
	}
	return m.Image.Load(), nil
}

// ErrNotMember is returned by a node that has not joined a cluster yet.
var ErrNotMember = errors.New("the node is starting and has not joined a cluster yet")

// Served returns the metadata of a node that is ready, or [ErrNotMember].
func (m *MetaClient) Served() (*metafsm.Image, error) {
	if image := m.Image.Load(); m.ready.Load() && HasCluster(image) {
		return image, nil
	}
	return nil, ErrNotMember
}

// PartitionName returns TOPIC-INDEX for a partition id.
func (m *MetaClient) PartitionName(id uint64) string {
	if image := m.Image.Load(); image != nil {
		if t, p, ok := image.Partition(id); ok {
			return fmt.Sprintf("%s-%d", t.Name, p.Index)
		}
	}
	return fmt.Sprintf("id %d", id)
}

// HasCluster reports whether image, which may be nil, belongs to an initialized cluster.
func HasCluster(image *metafsm.Image) bool { return image != nil && image.ClusterID() != "" }

// InitialMembers returns the members that a shard's Raft group was bootstrapped with. A replica
// that starts late needs all of them, because they are the first entries of every replica's log.
// Without them it would miss later membership changes or form a group of its own. A node that has
// since been removed therefore gets a unique placeholder name.
func InitialMembers(image *metafsm.Image, s *metafsm.Shard) []metafsm.Member {
	out := make([]metafsm.Member, 0, len(s.Initial))
	for _, r := range s.Initial {
		m := metafsm.Member{Name: fmt.Sprintf("removed-%d", r.NodeID), ReplicaID: r.ReplicaID}
		if b := image.Broker(r.NodeID); b != nil {
			m.Name = b.Name
		}
		out = append(out, m)
	}
	return out
}

// SetClient sets the result of Client, once the metadata actor runs.
func (m *MetaClient) SetClient(c *metadata.Client) { m.client = c }
