package status

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"chronik/actors/health/doctor"
	"chronik/actors/node/core"
	"chronik/actors/serve/handlers"
	"chronik/cluster/metafsm"
	"chronik/protocol/adminapi"
)

// Diagnosis returns the node's current health findings.
func (x *Monitor) Diagnosis() (*adminapi.Diagnosis, error) {
	last := x.last.Load()
	switch {
	case last == nil || !x.Ready.Load():
		return nil, errors.New(cmp.Or(x.Status(), "the node is starting or stopping"))
	case x.Since(last.at) > checkLimit:
		return nil, fmt.Errorf("the node's health check has been stuck since %s; restart the node", last.at.Format(time.TimeOnly))
	}
	image := x.Image.Load()
	d := &adminapi.Diagnosis{Node: x.ID(), Name: x.Name, Label: x.DisplayName(), Peers: x.peers(image), Findings: []adminapi.Finding{}}
	for _, f := range last.findings {
		f.Nodes = []int32{d.Node}
		x.addAffected(image, &f)
		if f.Kind == adminapi.KindStuckActor {
			f.Actor = x.actorState(f.Subject)
		}
		d.Findings = append(d.Findings, f)
	}
	return d, nil
}

// PeerDiagnosis returns the findings of any node, for callers that cannot reach its admin API.
func (x *Monitor) PeerDiagnosis(ctx context.Context, node int32) (*adminapi.Diagnosis, error) {
	if d, err := x.Diagnosis(); err != nil || d.Node == node {
		return d, err
	}
	broker := x.Image.Load().Broker(node)
	if broker == nil {
		return nil, adminapi.Refuse("there is no node %d", node)
	}
	o, err := x.askOutlook(ctx, broker)
	if err != nil {
		return nil, err
	}
	return o.Diagnosis, nil
}

// peers returns the other nodes.
func (x *Monitor) peers(image *metafsm.Image) []adminapi.Peer {
	out, view := []adminapi.Peer{}, x.Peers.View()
	for _, broker := range image.Brokers() {
		if broker.ID == x.ID() {
			continue
		}
		e, _ := view.Find(broker.Name)
		out = append(out, adminapi.Peer{ID: broker.ID, Name: broker.Name, Label: core.LabelOf(broker), AdminAddr: e.AdminAddr})
	}
	return out
}

// addAffected adds the topics in a finding's shards, and the groups whose coordinators are in the
// affected partitions.
func (x *Monitor) addAffected(image *metafsm.Image, f *adminapi.Finding) {
	f.Topics, f.Groups = slices.Clone(f.Topics), slices.Clone(f.Groups)
	if shards := slices.DeleteFunc(append([]uint64{f.Shard}, f.Shards...), func(id uint64) bool { return image.Shard(id) == nil }); len(shards) > 0 {
		f.Topics = topicsOf(image, shards)
	}
	for _, t := range f.Topics {
		if t.Topic != handlers.OffsetsTopic {
			continue
		}
		x.mu.Lock()
		for _, p := range t.Partitions {
			for _, s := range x.standings[p] {
				f.Groups = append(f.Groups, s.Group)
			}
		}
		x.mu.Unlock()
	}
	f.Topics, f.Groups = f.Topics[:min(len(f.Topics), maxAffected)], f.Groups[:min(len(f.Groups), maxAffected)]
	if f.Topics == nil {
		f.Topics = []adminapi.TopicPartitions{}
	}
	if f.Groups == nil {
		f.Groups = []string{}
	}
}

// topicsOf returns the partitions that shards carry, by topic.
func topicsOf(image *metafsm.Image, shards []uint64) []adminapi.TopicPartitions {
	byTopic := make(map[string][]int32)
	for _, shard := range shards {
		for id := range image.Shard(shard).Partitions() {
			if t, p, ok := image.Partition(id); ok {
				byTopic[t.Name] = append(byTopic[t.Name], p.Index)
			}
		}
	}
	out := make([]adminapi.TopicPartitions, 0, len(byTopic))
	for _, name := range slices.Sorted(maps.Keys(byTopic)) {
		slices.Sort(byTopic[name])
		out = append(out, adminapi.TopicPartitions{Topic: name, Partitions: byTopic[name]})
	}
	return out
}

// actorState returns an actor's mailbox and stack, if it is still backlogged.
func (x *Monitor) actorState(name string) *adminapi.ActorState {
	for _, a := range x.System.Backlogs(doctor.HotAfter) {
		if a.Ref.Name() != name {
			continue
		}
		out := &adminapi.ActorState{Depth: a.Depth, Messages: []adminapi.MailboxMessage{}}
		for _, w := range a.Inspect() {
			out.Messages = append(out.Messages, adminapi.MailboxMessage{Type: w.Type, Count: w.Count, WaitedSeconds: w.Waited.Seconds()})
		}
		out.Stack = string(a.Stack)
		return out
	}
	return nil
}
