package doctor

import (
	"slices"
	"strings"

	"chronik/cluster/metafsm"
	"chronik/protocol/adminapi"
)

// Names maps broker ids to the names that operators know the nodes by. It never holds internal
// names. A node without an entry is identified by its id alone.
type Names map[int32]string

// NamesOf returns the configured names of a cluster's nodes.
func NamesOf(image *metafsm.Image) Names {
	names := Names{}
	for _, b := range image.Brokers() {
		names[b.ID] = b.Label
	}
	return names
}

// NamesIn returns the display names in diagnoses: the configured name of each node, or else its
// address.
func NamesIn(all []*adminapi.Diagnosis) Names {
	names := Names{}
	for _, d := range all {
		names[d.Node] = d.Label
		for _, p := range d.Peers {
			names[p.ID] = p.Label
		}
	}
	return names
}

// memberNames returns the configured names of members. A default name only repeats an address.
func memberNames(members []Member) Names {
	names := Names{}
	for _, m := range members {
		if !slices.Contains(m.Addrs, m.Name) {
			names[m.ID] = m.Name
		}
	}
	return names
}

// Nodes refers to nodes in a message, as in "node 3 (kafka-2)" or "nodes 2, 3 (kafka-2)".
func (n Names) Nodes(ids ...int32) string {
	list := make([]string, len(ids))
	for i, id := range ids {
		list[i] = (&metafsm.Broker{ID: id, Label: n[id]}).Display()
	}
	if len(ids) == 1 {
		return "node " + list[0]
	}
	return "nodes " + strings.Join(list, ", ")
}
