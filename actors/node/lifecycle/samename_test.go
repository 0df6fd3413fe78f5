package lifecycle

import (
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/node/core/coretest"
	"chronik/actors/node/datadir"
	"chronik/actors/peers/discovery"
	"chronik/cluster/gossip"
	"chronik/cluster/metafsm"
	"chronik/cluster/metafsm/metatest"
)

// Node 3 is new and has the address of node 1, which is fenced. Whether it may replace node 1
// depends on node 2.
func TestSharedNameIdentifiesNoPredecessor(t *testing.T) {
	t.Parallel()
	at := func(host string) []metafsm.Listener { return []metafsm.Listener{{Name: "L", Host: host, Port: 9092}} }
	for name, c := range map[string]struct {
		host, label   string // of node 2
		runs, fenced  bool
		former        string // in the data directory of node 3
		rival, absent bool
	}{
		"another address":            {host: "b", runs: true, absent: true},
		"same address":               {host: "a", runs: true, rival: true},
		"same address, own name":     {host: "a", label: "db2", runs: true, rival: true},
		"running but fenced":         {host: "a", runs: true, fenced: true, rival: true},
		"unreachable, not fenced":    {host: "a"},
		"an earlier incarnation":     {host: "a", fenced: true, absent: true},
		"known from the data itself": {host: "a", runs: true, former: "n1", absent: true},
	} {
		m, apply := metatest.New(t)
		apply(&metafsm.InitCluster{ClusterID: "c", MetaShard: 1, Members: []metafsm.Member{{Name: "n1", ReplicaID: 1}}})
		for _, b := range [][2]string{{"n1", "a"}, {"n2", c.host}, {"n3", "a"}} {
			apply(&metafsm.RegisterBroker{Name: b[0], BootEpoch: 1, Listeners: at(b[1]), MaxLevel: metafsm.MaxLevel})
		}
		apply(&metafsm.SetLevel{Level: metafsm.MaxLevel})
		apply(&metafsm.LabelBroker{ID: 2, Label: c.label})
		apply(&metafsm.FenceBroker{ID: 1, BootEpoch: 1, Fenced: true})
		apply(&metafsm.FenceBroker{ID: 2, BootEpoch: 1, Fenced: c.fenced})
		peers := new(coretest.Peers)
		if c.runs {
			peers.Nodes = []discovery.Entry{{Node: gossip.Node{Name: "n2"}}}
		}
		l := newManager(peers)
		l.Listeners = at("a")
		l.SetMembership(&datadir.Identity{NodeID: 3})
		s := &replacement{Manager: l, former: datadir.Former{Name: c.former}, began: l.Work.Now().Add(-rivalAfter)}
		old := s.predecessor(m.Image())
		require.EqualValues(t, 1, old.ID, name)
		rival, absent := s.rival(s.namesakes(m.Image(), old))
		require.Equal(t, c.rival, rival != nil, name)
		require.Equal(t, c.absent, absent, name)
	}
}
