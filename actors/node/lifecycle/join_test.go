package lifecycle

import (
	"context"
	"testing"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"
	"github.com/vmihailenco/msgpack/v5"

	"chronik/actors/control/formation"
	"chronik/actors/node/core"
	"chronik/actors/runtime"
	"chronik/cluster/placement"
)

// silentPeers answer nothing until the test ends.
type silentPeers struct {
	core.Peers
	until context.Context
}

func (p silentPeers) Call(context.Context, string, string, []byte) ([]byte, error) {
	<-p.until.Done()
	return nil, p.until.Err()
}

// Goal: a node that is in no cluster says which of its plans stand, and one that is still
// starting says nothing. Method: the call, as it comes from another node.
func TestPlansThatStandAreTold(t *testing.T) {
	t.Parallel()
	system := runtime.NewSystem(runtime.Options{Name: "test", Logger: zerolog.Nop()})
	n := managerOf(core.New(core.Ports{System: system, Work: runtime.Goroutines{}, Peers: silentPeers{until: t.Context()}}, core.Self{Name: "n1"}, placement.Params{}))
	ask := func(id string) (resp standsResponse, err error) {
		raw, err := msgpack.Marshal(map[string]string{"cluster_id": id})
		require.NoError(t, err)
		require.True(t, Unclustered("formation.stands"))
		if raw, err = n.Answer(t.Context(), "n2", "formation.stands", raw); err != nil {
			return resp, err
		}
		return resp, msgpack.Unmarshal(raw, &resp)
	}
	_, err := ask("plan")
	require.Error(t, err)

	planned := make(chan struct{}, 1)
	require.NoError(t, n.Form(formation.Options{
		Expect: 3, NewClusterID: func() string { planned <- struct{}{}; return "plan" }, Decided: func(formation.Membership) {}, Status: func(string) {},
	}, func() formation.ViewChanged {
		return formation.ViewChanged{Nodes: []formation.Node{{Name: "n2", Expect: 3}, {Name: "n3", Expect: 3}}}
	}))
	<-planned
	for id, stands := range map[string]bool{"plan": true, "another": false} {
		resp, err := ask(id)
		require.NoError(t, err)
		require.Equal(t, stands, resp.Stands, id)
	}
	require.NoError(t, system.Shutdown(t.Context()))
}

// Goal: nodes of all versions name founders alike.
func TestFoundersOnTheWire(t *testing.T) {
	t.Parallel()
	raw, err := msgpack.Marshal(&joinResponse{Founders: []formation.Founder{{Name: "n1", ReplicaID: 1}}})
	require.NoError(t, err)
	var fields map[string]any
	require.NoError(t, msgpack.Unmarshal(raw, &fields))
	require.Equal(t, []any{map[string]any{"Name": "n1", "ReplicaID": uint64(1)}}, fields["founders"])
}
