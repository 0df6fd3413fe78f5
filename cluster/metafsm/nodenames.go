package metafsm

import (
	"fmt"
	"strings"
)

// NodeName returns how messages refer to a node: "node 3 (kafka-2)", or "node 3" if it has no
// configured name or is not in the image.
func (i *Image) NodeName(id int32) string { return "node " + i.NodeNames(id) }

// NodeNames lists nodes for messages, as in "2, 3 (kafka-2)".
func (i *Image) NodeNames(ids ...int32) string {
	names := make([]string, len(ids))
	for n, id := range ids {
		names[n] = fmt.Sprint(id)
		if b := i.Broker(id); b != nil {
			names[n] = b.Display()
		}
	}
	return strings.Join(names, ", ")
}
