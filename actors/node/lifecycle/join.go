package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"chronik/actors/node/core"

	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/actors/control/formation"
	"chronik/actors/runtime"
	"chronik/cluster/metafsm"
)

// Methods that serve nodes that are in no cluster yet, and may be of any version: requests and
// answers only ever get new fields.
const (
	// methodPromise asks a new node to found a cluster with others.
	methodPromise = "formation.promise"
	// methodStands asks a new node if a plan of its own still stands.
	methodStands = "formation.stands"
	// methodJoin asks a member to let a new node in.
	methodJoin = "cluster.join"
)

// Unclustered tells if nodes that are in no cluster may call a method, and be called.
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
	// Refused says why the node cannot be let in, whomever it asks.
	Refused string `msgpack:"refused"`
}

// Form begins to make a new node part of a cluster. Once opts.Decided is called, the owner
// writes the place down and tells it to [Node.Place].
func (l *Manager) Form(opts formation.Options, view func() formation.ViewChanged) error {
	brief := func(ref *runtime.Ref) { ref.Send(view()) }
	opts.Self, opts.Peers, opts.Resume = l.Name, formationPeers{l}, brief
	return l.Spawn(&l.formation, "formation", func() runtime.Actor { return formation.New(opts) }, brief)
}

// Founding returns the command that makes the metadata of the cluster that the node has founded,
// nil if it has founded none or knows that they are made.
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

// Registration returns the command by which the node tells the cluster that it has started.
func (l *Manager) Registration() *metafsm.RegisterBroker {
	return &metafsm.RegisterBroker{Name: l.Name, BootEpoch: l.BootEpoch, ID: l.ID(), Listeners: l.Listeners, Rack: l.Rack, MaxLevel: l.MaxLevel}
}

// AskToJoin asks a member for a place in its cluster, or for a new replica of the metadata if the
// node has a place. A [formation.Refusal] is what every member would say.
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

// formationPeers asks other nodes.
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

// askFormation sends the actor a question, and waits for the answer.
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

// answerJoin answers a node that wants to join. A founder is told its place in the
// plan, which needs nobody else: the cluster may wait for it. Any other node is
// registered and given a replica of the metadata shard.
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
	// Who has lost the place of a founder joins like others.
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

// place tells a founder its place; false if peer is none.
func (r *joinResponse) place(founders []formation.Founder, peer string) bool {
	i := slices.IndexFunc(founders, func(f formation.Founder) bool { return f.Name == peer })
	if i < 0 {
		return false
	}
	r.MetaReplica, r.Founders = founders[i].ReplicaID, founders
	return true
}
