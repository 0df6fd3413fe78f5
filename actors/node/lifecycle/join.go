package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/actors/control/formation"
	"chronik/actors/node/core"
	"chronik/actors/runtime"
	"chronik/cluster/metafsm"
)

// Peer methods for nodes that belong to no cluster yet. Those may run any version, so requests and
// responses may only gain fields.
const (
	// methodPromise asks a new node to commit to a bootstrap plan.
	methodPromise = "formation.promise"
	// methodStands asks a new node whether a plan that it proposed is still valid.
	methodStands = "formation.stands"
	// methodJoin asks a member to admit a new node.
	methodJoin = "cluster.join"
)

// Unclustered reports whether a method may be called by and on nodes that belong to no cluster.
func Unclustered(method string) bool {
	return method == methodJoin || method == methodPromise || method == methodStands
}

type promiseRequest struct {
	ClusterID string              `msgpack:"cluster_id"`
	By        string              `msgpack:"by"`
	Founders  []formation.Founder `msgpack:"founders"`
}

type standsRequest struct {
	ClusterID string `msgpack:"cluster_id"`
}

type standsResponse struct {
	Stands bool `msgpack:"stands"`
}

type joinRequest struct {
	BootEpoch uint64             `msgpack:"boot_epoch"`
	Listeners []metafsm.Listener `msgpack:"listeners"`
	Rack      string             `msgpack:"rack"`
	MaxLevel  uint32             `msgpack:"max_level"`
}

type joinResponse struct {
	ClusterID   string              `msgpack:"cluster_id"`
	NodeID      int32               `msgpack:"node_id"`
	MetaReplica uint64              `msgpack:"meta_replica"`
	Founders    []formation.Founder `msgpack:"founders"`
	// Refused is a reason for rejection that every member would give.
	Refused string `msgpack:"refused"`
}

// Form starts the formation actor. When opts.Decided is called, the caller must persist the
// membership and then publish it with [core.Identity.SetMembership].
func (l *Manager) Form(opts formation.Options, view func() formation.ViewChanged) error {
	brief := func(ref *runtime.Ref) { ref.Send(view()) }
	opts.Self, opts.Peers, opts.Resume = l.Name, formationPeers{l}, brief
	return l.Spawn(&l.formation, "formation", func() runtime.Actor { return formation.New(opts) }, brief)
}

// Founding returns the command that initializes the cluster metadata, or nil if this node is not a
// founder or the metadata is already initialized.
func (l *Manager) Founding() *metafsm.InitCluster {
	place := l.Place.Load()
	if len(place.Founders) == 0 || core.HasCluster(l.Image.Load()) {
		return nil
	}
	cmd := &metafsm.InitCluster{ClusterID: place.ClusterID, MetaShard: core.MetaShard}
	for _, f := range place.Founders {
		cmd.Members = append(cmd.Members, metafsm.Member(f))
	}
	return cmd
}

// Registration returns the command that registers this start with the cluster.
func (l *Manager) Registration() *metafsm.RegisterBroker {
	return &metafsm.RegisterBroker{Name: l.Name, BootEpoch: l.BootEpoch, ID: l.ID(), Listeners: l.Listeners, Rack: l.Rack, MaxLevel: l.MaxLevel}
}

// AskToJoin asks a member for admission, or for a new metadata replica if this node is already a
// member. Every member would return the same [formation.Refusal].
func (l *Manager) AskToJoin(peer string) (formation.Membership, error) {
	var resp joinResponse
	err := l.CallWithin(context.Background(), core.CallTimeout, peer, methodJoin, &joinRequest{BootEpoch: l.BootEpoch, Listeners: l.Listeners, Rack: l.Rack, MaxLevel: l.MaxLevel}, &resp)
	switch {
	case err != nil:
	case resp.Refused != "":
		err = &formation.Refusal{Reason: resp.Refused}
	case resp.ClusterID == "" || resp.MetaReplica == 0:
		err = errors.New("the peer's join response is incomplete")
	}
	return formation.Membership{ClusterID: resp.ClusterID, MetaReplica: resp.MetaReplica, NodeID: resp.NodeID, Founders: resp.Founders}, err
}

// formationPeers makes the formation actor's peer calls.
type formationPeers struct{ l *Manager }

// Promise implements formation.Peers.
func (p formationPeers) Promise(peer string, plan formation.Plan, reply func(error)) {
	p.l.Work.Go("formation", func() {
		reply(p.l.CallWithin(context.Background(), core.CallTimeout, peer, methodPromise, new(promiseRequest(plan)), nil))
	})
}

// Stands implements formation.Peers.
func (p formationPeers) Stands(peer, clusterID string, reply func(bool, error)) {
	p.l.Work.Go("formation", func() {
		var resp standsResponse
		err := p.l.CallWithin(context.Background(), core.CallTimeout, peer, methodStands, &standsRequest{ClusterID: clusterID}, &resp)
		reply(resp.Stands, err)
	})
}

// Join implements formation.Peers.
func (p formationPeers) Join(peer string, reply func(formation.Membership, error)) {
	p.l.Work.Go("formation", func() { reply(p.l.AskToJoin(peer)) })
}

func (l *Manager) promise(ctx context.Context, peer string, req *promiseRequest) (struct{}, error) {
	plan := formation.Plan{ClusterID: req.ClusterID, By: peer, Founders: req.Founders}
	_, err := l.askFormation(ctx, func(reply func(bool, error)) any {
		return &formation.PromiseAsked{Plan: plan, Reply: func(err error) { reply(true, err) }}
	})
	return struct{}{}, err
}

func (l *Manager) stands(ctx context.Context, _ string, req *standsRequest) (*standsResponse, error) {
	stands, err := l.askFormation(ctx, func(reply func(bool, error)) any { return &formation.PlanAsked{ClusterID: req.ClusterID, Reply: reply} })
	return &standsResponse{Stands: stands}, err
}

// askFormation sends a request to the formation actor and waits for the reply.
func (l *Manager) askFormation(ctx context.Context, question func(reply func(bool, error)) any) (bool, error) {
	if !l.formation.Runs() {
		return false, errors.New("the node already belongs to a cluster or is still starting")
	}
	var (
		yes     bool
		refusal error
	)
	done := make(chan struct{})
	l.formation.Send(question(func(answer bool, err error) {
		yes, refusal = answer, err
		close(done)
	}))
	if err := l.Work.Await(ctx, done); err != nil {
		return false, err
	}
	return yes, refusal
}

// answerJoin handles a join request. A founder gets its membership from the bootstrap plan, without
// a quorum, because the cluster may be waiting for it. Any other node is registered and gets a
// metadata replica.
func (l *Manager) answerJoin(ctx context.Context, peer string, req *joinRequest) (*joinResponse, error) {
	own, image := l.Place.Load(), l.Image.Load()
	if own == nil {
		return nil, errors.New("the node does not belong to a cluster yet")
	}
	resp := &joinResponse{ClusterID: own.ClusterID}
	if !core.HasCluster(image) {
		if resp.place(own.Founders, peer) {
			return resp, nil
		}
		return nil, errors.New("the node's cluster has not finished its bootstrap")
	}
	var founders []formation.Founder
	for _, m := range core.InitialMembers(image, image.Shard(core.MetaShard)) {
		founders = append(founders, formation.Founder(m))
	}
	// A founder whose replica was removed joins like any other node.
	if resp.place(founders, peer) && !image.Shard(core.MetaShard).Forgotten(resp.MetaReplica) {
		return resp, nil
	}
	resp.Founders = nil
	res, err := l.Propose(ctx, &metafsm.RegisterBroker{
		Name: peer, BootEpoch: req.BootEpoch, Listeners: req.Listeners, Rack: req.Rack, MaxLevel: req.MaxLevel,
	})
	if res.Code == kerr.UnsupportedVersion.Code {
		return &joinResponse{Refused: res.Message}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("register: %w", err)
	}
	resp.NodeID = res.BrokerID
	if res, err = l.Propose(ctx, &metafsm.AddReplica{Shard: core.MetaShard, Node: resp.NodeID}); err != nil {
		return nil, fmt.Errorf("add a metadata replica: %w", err)
	}
	resp.MetaReplica = res.ReplicaID
	return resp, nil
}

// place fills in a founder's membership and reports whether peer is a founder.
func (r *joinResponse) place(founders []formation.Founder, peer string) bool {
	i := slices.IndexFunc(founders, func(f formation.Founder) bool { return f.Name == peer })
	if i < 0 {
		return false
	}
	r.MetaReplica, r.Founders = founders[i].ReplicaID, founders
	return true
}
