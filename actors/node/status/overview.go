package status

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"

	"chronik/actors/health/doctor"
	"chronik/actors/node/core"
	"chronik/cluster/metafsm"
	"chronik/protocol/adminapi"
)

const (
	// methodOutlook requests a node's findings and traffic.
	methodOutlook = "health.outlook"
	// outlookMax bounds the topics and the group-topic pairs in an outlook.
	outlookMax = 1000
)

// outlook is a node's part of an overview. It is sent as JSON and may only gain fields.
type outlook struct {
	Diagnosis *adminapi.Diagnosis `json:"diagnosis"`
	Load      adminapi.Load       `json:"load"`
}

func (x *Monitor) outlook() (*outlook, error) {
	d, err := x.Diagnosis()
	if err != nil {
		return nil, err
	}
	now := x.Load()
	now.Topics, _ = most(now.Topics, outlookMax, busier)
	now.Groups, _ = most(now.Groups, outlookMax, further)
	return &outlook{d, now}, nil
}

// Overview summarizes the cluster. It names the nodes that do not respond within a second.
func (x *Monitor) Overview(ctx context.Context) (*adminapi.Overview, error) {
	own, err := x.outlook()
	if err != nil {
		return nil, err
	}
	out := &adminapi.Overview{Load: adminapi.Load{Groups: []adminapi.GroupLag{}}, Notes: []string{}}
	all := []*outlook{own}
	var mu sync.Mutex // guards out, all and silent
	asking, cancel := x.Work.Within(ctx, core.AnswerTimeout)
	defer cancel()
	silent, nodes := new(adminapi.Diagnosis), x.Image.Load().Brokers()
	x.Each("overview", len(nodes)+1, func(i int) {
		if i == len(nodes) {
			out.Cluster, err = x.Cluster(ctx)
			return
		}
		n := nodes[i]
		if n.ID == x.ID() {
			return
		}
		o, err := x.askOutlook(asking, n)
		mu.Lock()
		defer mu.Unlock()
		switch {
		case err == nil:
			all = append(all, o)
		case x.IsLinked(n.Name):
			out.Notes = append(out.Notes, fmt.Sprintf("%s did not report its health: %v", x.Image.Load().NodeName(n.ID), err))
		default:
			silent.Findings = append(silent.Findings, doctor.Silence(n.ID, core.LabelOf(n), "unreachable from this node"))
		}
	})
	if err != nil {
		return nil, err
	}
	told := []*adminapi.Diagnosis{silent}
	topics := make(map[string]*adminapi.TopicLoad)
	for _, o := range all {
		told = append(told, o.Diagnosis)
		out.Groups = append(out.Groups, o.Load.Groups...)
		out.Txns.Open += o.Load.Txns.Open
		out.Txns.OldestSeconds = max(out.Txns.OldestSeconds, o.Load.Txns.OldestSeconds)
		for _, t := range o.Load.Topics {
			addLoad(topics, t)
		}
	}
	out.Findings = doctor.Merge(told)
	out.Topics = make([]adminapi.TopicLoad, 0, len(topics))
	for _, t := range topics {
		out.Topics = append(out.Topics, *t)
	}
	return out, nil
}

func addLoad(all map[string]*adminapi.TopicLoad, t adminapi.TopicLoad) {
	sum := all[t.Topic]
	if sum == nil {
		all[t.Topic] = &t
		return
	}
	sum.Partitions += t.Partitions
	sum.Bytes += t.Bytes
	sum.RecordsIn += t.RecordsIn
	sum.BytesIn += t.BytesIn
	sum.RecordsOut += t.RecordsOut
	sum.BytesOut += t.BytesOut
	sum.InRate += t.InRate
	sum.OutRate += t.OutRate
}

func (x *Monitor) askOutlook(ctx context.Context, n *metafsm.Broker) (*outlook, error) {
	var raw []byte
	if err := x.CallBulk(ctx, n.Name, methodOutlook, struct{}{}, &raw); err != nil {
		return nil, err
	}
	o := new(outlook)
	if err := json.Unmarshal(raw, o); err != nil {
		return nil, err
	}
	if o.Diagnosis == nil {
		return nil, errors.New("the response is incomplete")
	}
	return o, nil
}
