package doctor

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"chronik/protocol/adminapi"
)

// Member holds the settings of a running member that must not conflict with those of others.
type Member struct {
	ID          int32
	Name        string   // --name, by default its first advertised address
	Addrs       []string // advertised to clients and to other nodes
	ClusterName string   // empty if it has none
	Protection  Protection
}

// Memory is the node's memory budget and the limit of its machine or control group, in bytes.
type Memory struct {
	Budget int64
	Limit  int64 // 0 if unknown
}

// Exceeded describes a budget that is above the limit. It returns "" for any other.
func (m Memory) Exceeded() string {
	if m.Limit == 0 || m.Budget <= m.Limit {
		return ""
	}
	return fmt.Sprintf("the memory budget of %d MiB is above the %d MiB that the machine or its control group allows: the node may be killed under load",
		m.Budget>>20, m.Limit>>20)
}

func judgeSettings(f *Facts) (out []symptom) {
	for _, c := range append(Conflicts(f.Members), f.Unworkable...) {
		out = append(out, symptom{Finding: c, lasts: conflictFor})
	}
	if problem := f.Memory.Exceeded(); problem != "" {
		out = append(out, symptom{Finding: adminapi.Finding{
			Kind: adminapi.KindMisconfigured, Subject: fmt.Sprintf("memory of node %d", f.Node), Problem: problem,
			Advice: "set --memory to at most three quarters of the limit and restart the node, or raise the limit",
		}})
	}
	return out
}

// Conflicts returns a finding for each address or name that several members share, and one if
// their cluster names differ.
func Conflicts(members []Member) (out []adminapi.Finding) {
	addrs, names, clusters := owners{}, owners{}, owners{}
	for _, m := range members {
		for _, addr := range m.Addrs {
			addrs.add(strings.ToLower(addr), m.ID)
		}
		names.add(m.Name, m.ID)
		clusters.add(m.ClusterName, m.ID)
	}
	named := memberNames(members)
	add := func(subject, problem, advice string) {
		out = append(out, adminapi.Finding{Kind: adminapi.KindMisconfigured, Subject: subject, Problem: problem, Advice: advice})
	}
	for _, addr := range addrs.sorted() {
		if ids := addrs[addr]; len(ids) > 1 {
			add("address "+addr, fmt.Sprintf("%s advertise the same address, %s: connections meant for one of them reach another", named.Nodes(ids...), addr),
				"give each node its own --advertise-kafka-addr, --advertised-listeners or --advertise-raft-addr and restart it; a load balancer can serve only as a bootstrap address")
		}
	}
	for _, name := range names.sorted() {
		if ids := names[name]; len(ids) > 1 && len(addrs[strings.ToLower(name)]) < 2 { // a default name is reported as an address
			add("name "+name, fmt.Sprintf("nodes %s have the same name, %s: a node with a new disk cannot identify the member that it replaces", nodesText(ids), name),
				"give each node its own --name and restart it")
		}
	}
	if len(clusters) > 1 {
		var parts []string
		for _, name := range clusters.sorted() {
			parts = append(parts, fmt.Sprintf("%q on %s", name, named.Nodes(clusters[name]...)))
		}
		add("cluster name", "the nodes have different cluster names, "+strings.Join(parts, " and ")+": new nodes with a cluster name cannot join",
			"restart the nodes one at a time with the same --cluster-name")
	}
	return out
}

// owners maps the value of a setting to the nodes that have it.
type owners map[string][]int32

func (o owners) add(value string, node int32) {
	if value != "" && !slices.Contains(o[value], node) {
		o[value] = append(o[value], node)
	}
}

func (o owners) sorted() []string { return slices.Sorted(maps.Keys(o)) }
