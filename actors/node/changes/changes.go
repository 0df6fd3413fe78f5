package changes

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"chronik/actors/control/metadata"
	"chronik/actors/node/core"
	"chronik/actors/shards/progress"
	"chronik/cluster/metafsm"
	"chronik/cluster/placement"
	"chronik/protocol/adminapi"
)

// methodLeave notifies a node that it is being removed from the cluster, so it stops.
const methodLeave = "cluster.leave"

const (
	// Timeout bounds one request for a change.
	Timeout = 10 * time.Second
	// transferTimeout bounds one transfer of leadership.
	transferTimeout = 3 * time.Second
)

// Cluster reads and changes the state of the cluster.
type Cluster interface {
	Served() (*metafsm.Image, error)
	PresentImage(ctx context.Context) (*metafsm.Image, error)
	Client() *metadata.Client
	Placement() placement.Params
	LeaderOf(shard uint64) (*metafsm.Broker, error)
	IsOffline(shard uint64, node int32) bool
	Transfer(ctx context.Context, shard, replica uint64) error
	Ask(ctx context.Context, shard uint64) (progress.Shard, error)
	GatherProgress(ctx context.Context, image *metafsm.Image) (core.Known, []string)
	Sizes(ctx context.Context, image *metafsm.Image) (map[uint64]int64, error)
}

// Runner carries out cluster changes from one node.
type Runner struct {
	*core.Identity
	*core.Scheduler
	*core.RunState
	*core.Network
	Cluster
}

// Handle registers the peer method that stops a node removed by force.
func (n *Runner) Handle() {
	core.Handle(n.Network, methodLeave, core.Plain(func(*struct{}) (struct{}, error) {
		n.End(core.ErrRemoved)
		return struct{}{}, nil
	}))
}

// Step takes the next steps of a change. It may run on any node, and on several concurrently: each
// call plans from the current metadata, and each step is a metadata command that is rejected if it
// no longer applies.
func (n *Runner) Step(ctx context.Context, c adminapi.Change) (*adminapi.Progress, error) {
	if _, err := n.Served(); err != nil {
		return nil, err
	}
	ctx, cancel := n.Work.Within(ctx, Timeout)
	defer cancel()
	image, err := n.PresentImage(ctx)
	if err != nil {
		return nil, err
	}
	x := &change{n: n, image: image, out: &adminapi.Progress{Steps: []string{}, Waiting: []string{}}}
	switch c.Action {
	case adminapi.ActionTransfer:
		err = x.transferLeader(ctx, c.Shard, c.Node)
	case adminapi.ActionDrain:
		err = x.drain(ctx, c.Node)
	case adminapi.ActionUndrain:
		err = x.undrain(ctx, c.Node)
	case adminapi.ActionRemove:
		err = x.remove(ctx, c.Node, c.Force)
	case adminapi.ActionUpgrade:
		err = x.upgrade(ctx, c.DryRun)
	case adminapi.ActionRebalance:
		err = x.rebalance(ctx, c.DryRun)
	default:
		err = adminapi.Refuse("unknown cluster change %q", c.Action)
	}
	if err != nil {
		return nil, err
	}
	n.Logger.Info().Str("change", c.Action).Strs("steps", x.out.Steps).Bool("done", x.out.Done).Msg("cluster change")
	return x.out, nil
}

// Remove takes the next steps to remove a node that is down, and describes them. image must be
// current.
func (n *Runner) Remove(ctx context.Context, image *metafsm.Image, name string) ([]string, error) {
	x := &change{n: n, image: image, out: &adminapi.Progress{}}
	err := x.remove(ctx, name, false)
	return x.out.Steps, err
}

// Prefer balances the preferred leaders of the shards.
func (n *Runner) Prefer(ctx context.Context, image *metafsm.Image) error {
	x := &change{n: n, image: image}
	for _, p := range placement.EvenLeaders(image) {
		if err := x.propose(ctx, &p.Command); err != nil {
			return err
		}
	}
	return nil
}

// change is the state of one change request.
type change struct {
	n     *Runner
	image *metafsm.Image
	out   *adminapi.Progress
}

func (x *change) step(format string, a ...any) {
	x.out.Steps = append(x.out.Steps, fmt.Sprintf(format, a...))
}

func (x *change) wait(format string, a ...any) {
	x.out.Waiting = append(x.out.Waiting, fmt.Sprintf(format, a...))
}

// called returns the brokers that have the given display name.
func (x *change) called(name string) (named []*metafsm.Broker) {
	for _, b := range x.image.Brokers() {
		if name != "" && core.LabelOf(b) == name {
			named = append(named, b)
		}
	}
	return named
}

// broker finds a broker by id or name.
func (x *change) broker(node string) (*metafsm.Broker, error) {
	if b := x.image.BrokerByName(node); b != nil {
		return b, nil
	}
	if id, err := strconv.ParseInt(node, 10, 32); err == nil {
		if b := x.image.Broker(int32(id)); b != nil {
			return b, nil
		}
	}
	if named := x.called(node); len(named) == 1 {
		return named[0], nil
	} else if len(named) > 1 {
		return nil, adminapi.Refuse("nodes %d and %d are both called %s; specify the node by its id", named[0].ID, named[1].ID, node)
	}
	if node == "" {
		return nil, adminapi.Refuse("no node specified; give a node name or id")
	}
	return nil, adminapi.Refuse("there is no node %s in the cluster", node)
}

// propose proposes a command and turns a rejection by the state machine into a refusal.
func (x *change) propose(ctx context.Context, cmd metafsm.Command) error {
	res, err := x.n.Client().Propose(ctx, cmd)
	switch {
	case err != nil:
		return err
	case res.Stale:
		return errors.New("the cluster metadata changed during the request; try again")
	case res.Code != 0:
		return adminapi.Refuse("%s", res.Message)
	}
	return nil
}

// transferLeader transfers a shard's leadership to a node and makes that node the preferred leader.
// Leadership would otherwise move back.
func (x *change) transferLeader(ctx context.Context, shardID uint64, node string) error {
	s := x.image.Shard(shardID)
	if s == nil {
		return adminapi.Refuse("there is no shard %d", shardID)
	}
	to, err := x.broker(node)
	if err != nil {
		return err
	}
	r, member := s.Replica(to.ID)
	switch {
	case !member:
		return adminapi.Refuse("%s has no replica of shard %d", x.image.NodeName(to.ID), s.ID)
	case r.Role != metafsm.Voter:
		return adminapi.Refuse("the replica of shard %d on %s is not a voter and cannot lead", s.ID, x.image.NodeName(to.ID))
	case to.Fenced:
		return adminapi.Refuse("%s is down; start it or choose another node", x.image.NodeName(to.ID))
	case x.n.IsOffline(s.ID, to.ID):
		return adminapi.Refuse("the replica of shard %d on %s is corrupt or diverged and must not lead", s.ID, x.image.NodeName(to.ID))
	}
	if p, err := x.ask(ctx, s.ID); err == nil {
		if rp, ok := p.Replica(r.ReplicaID); ok && !rp.InSync {
			return adminapi.Refuse("the replica of shard %d on %s is behind; try again when it is in sync", s.ID, x.image.NodeName(to.ID))
		}
	}
	if s.Kind != metafsm.Meta && s.Replicas[0] != r {
		if err := x.propose(ctx, &metafsm.PreferReplica{Shard: s.ID, ReplicaID: r.ReplicaID}); err != nil {
			return err
		}
		x.step("shard %d: %s is the preferred leader", s.ID, x.image.NodeName(to.ID))
	}
	x.out.Done = x.lead(ctx, s, r)
	return nil
}

// ask requests a shard's replication progress from its leader.
func (x *change) ask(ctx context.Context, shardID uint64) (progress.Shard, error) {
	ctx, cancel := x.n.Work.Within(ctx, core.AnswerTimeout)
	defer cancel()
	return x.n.Ask(ctx, shardID)
}

// lead transfers a shard's leadership to a replica and reports whether the replica now leads.
func (x *change) lead(ctx context.Context, s *metafsm.Shard, r metafsm.Replica) bool {
	if leader, err := x.n.LeaderOf(s.ID); err == nil && leader.ID == r.NodeID {
		return true
	}
	ctx, cancel := x.n.Work.Within(ctx, transferTimeout)
	defer cancel()
	if err := x.n.Transfer(ctx, s.ID, r.ReplicaID); err != nil {
		x.wait("shard %d: %s is not the leader yet: %v", s.ID, x.image.NodeName(r.NodeID), err)
		return false
	}
	x.step("shard %d: %s leads", s.ID, x.image.NodeName(r.NodeID))
	return true
}

// drain cordons a running node and moves its leaders and replicas to other nodes.
func (x *change) drain(ctx context.Context, node string) error {
	n, err := x.broker(node)
	if err != nil {
		return err
	}
	if n.Fenced {
		return adminapi.Refuse("%s is down and cannot be drained; start it, or remove it with 'chronik cluster remove %d'", x.image.NodeName(n.ID), n.ID)
	}
	if e := placement.Evacuate(x.image, n.ID, false, true, x.n.Placement()); e.Refused != "" {
		return adminapi.Refuse("%s", e.Refused)
	}
	if !n.Cordoned {
		if err := x.propose(ctx, &metafsm.CordonBroker{ID: n.ID, Cordoned: true}); err != nil {
			return err
		}
		x.step("%s gets no new leaders or replicas until 'chronik cluster undrain %d'", x.image.NodeName(n.ID), n.ID)
	}
	done, err := x.evacuate(ctx, n, false, true)
	if err != nil || !done {
		return err
	}
	x.out.Done = x.transferMetadata(ctx, n)
	return nil
}

// undrain lets a node get leaders and replicas again.
func (x *change) undrain(ctx context.Context, node string) error {
	n, err := x.broker(node)
	if err != nil {
		return err
	}
	x.out.Done = true
	if !n.Cordoned {
		return nil
	}
	if err := x.propose(ctx, &metafsm.CordonBroker{ID: n.ID}); err != nil {
		return err
	}
	x.step("%s can get leaders and replicas again", x.image.NodeName(n.ID))
	return nil
}

// evacuate takes the next steps of an evacuation and reports whether it is done.
func (x *change) evacuate(ctx context.Context, n *metafsm.Broker, metadata, replace bool) (done bool, err error) {
	e := placement.Evacuate(x.image, n.ID, metadata, replace, x.n.Placement())
	if e.Refused != "" {
		return false, adminapi.Refuse("%s", e.Refused)
	}
	for i, cmd := range e.Commands {
		if err := x.propose(ctx, cmd); err != nil {
			return false, err
		}
		x.step("%s", e.Steps[i])
	}
	x.out.Waiting = append(x.out.Waiting, e.Waiting...)
	return e.Done(), nil
}

// transferMetadata moves the leadership of the metadata shard off a node and reports whether
// another node leads it now.
func (x *change) transferMetadata(ctx context.Context, n *metafsm.Broker) bool {
	s := x.image.Shard(core.MetaShard)
	if leader, err := x.n.LeaderOf(core.MetaShard); err == nil && leader.ID != n.ID {
		return true
	}
	p, err := x.ask(ctx, core.MetaShard)
	if err != nil {
		x.wait("metadata shard: %v", err)
		return false
	}
	for _, r := range s.Replicas {
		rp, ok := p.Replica(r.ReplicaID)
		if b := x.image.Broker(r.NodeID); r.NodeID != n.ID && r.Role == metafsm.Voter && ok && rp.InSync && b != nil && !b.Fenced && !b.Cordoned {
			return x.lead(ctx, s, r)
		}
	}
	x.wait("metadata shard: no other voter is in sync")
	return false
}

// remove takes a node out of the cluster.
func (x *change) remove(ctx context.Context, node string, force bool) error {
	n, err := x.broker(node)
	if err != nil {
		return x.removedAlready(node, err)
	}
	if !n.Fenced {
		if !force {
			return adminapi.Refuse("%s is running, or stopped only seconds ago; stop it first, or use --force", x.image.NodeName(n.ID))
		}
		return x.dismiss(ctx, n)
	}
	done, err := x.evacuate(ctx, n, true, false)
	if err != nil || !done {
		return err
	}
	if err := x.propose(ctx, &metafsm.RemoveBroker{ID: n.ID}); err != nil {
		return err
	}
	x.n.Peers.Forget(n.Name)
	x.step("%s was removed from the cluster", x.image.NodeName(n.ID))
	x.out.Done = true
	return nil
}

// removedAlready makes a repeated removal succeed. Node ids are never reused.
func (x *change) removedAlready(node string, unknown error) error {
	id, err := strconv.ParseInt(node, 10, 32)
	if err != nil || id < 1 || int32(id) >= x.image.NextBrokerID() {
		return unknown
	}
	x.step("node %d was already removed from the cluster", id)
	x.out.Done = true
	return nil
}

// dismiss moves what it can off a running node and asks the node to stop. Once fenced, the node is
// removed like any other.
func (x *change) dismiss(ctx context.Context, n *metafsm.Broker) error {
	if n.ID == x.n.ID() {
		return adminapi.Refuse("%s cannot remove itself; send the request to another node", x.image.NodeName(n.ID))
	}
	if e := placement.Evacuate(x.image, n.ID, true, false, x.n.Placement()); e.Refused != "" {
		return adminapi.Refuse("%s", e.Refused)
	}
	done, err := x.evacuate(ctx, n, false, true)
	if _, refused := errors.AsType[*adminapi.Refusal](err); refused {
		done, err = true, nil // no node can take the rest, and the shards keep a quorum without it
	}
	if err != nil || !done {
		return err
	}
	if err := x.n.CallWithin(ctx, core.AnswerTimeout, n.Name, methodLeave, struct{}{}, nil); err == nil {
		x.step("%s was asked to stop", x.image.NodeName(n.ID))
	}
	x.wait("%s is stopping", x.image.NodeName(n.ID))
	return nil
}
