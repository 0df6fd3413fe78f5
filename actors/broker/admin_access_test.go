package broker

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/node"
	"chronik/actors/node/core/coretest"
	"chronik/cluster/authz"
	"chronik/cluster/metafsm"
)

// Goal: operators have the rights that they have as Kafka clients: who may describe the cluster
// looks, who may alter it changes it, and without an authorizer everybody who is logged in may.
func TestRightsOfOperators(t *testing.T) {
	t.Parallel()
	machine := metafsm.New()
	for i, c := range []metafsm.Command{
		&metafsm.InitCluster{ClusterID: "c", MetaShard: 1, Members: []metafsm.Member{{Name: "n", ReplicaID: 1}}},
		&metafsm.RegisterBroker{Name: "n", BootEpoch: 1, MaxLevel: metafsm.MaxLevel, ID: 1},
		&metafsm.SetLevel{Level: metafsm.MaxLevel},
		&metafsm.AlterACLs{Add: []authz.ACL{{
			Type: kmsg.ACLResourceTypeCluster, Pattern: kmsg.ACLResourcePatternTypeLiteral, Name: authz.ClusterName,
			Principal: "User:alice", Host: "10.0.0.1", Operation: kmsg.ACLOperationDescribe, Permission: kmsg.ACLPermissionTypeAllow,
		}}},
	} {
		raw, err := metafsm.Encode(c)
		require.NoError(t, err)
		res := machine.Apply(uint64(i+1), raw)
		require.Zero(t, res.Code, res.Message)
	}
	b := &Broker{node: node.New(coretest.Ports(nil), node.Settings{}), cfg: Config{SuperUsers: []string{"User:admin"}}}
	from := func(addr string) *http.Request { return &http.Request{RemoteAddr: addr} }
	near, far := from("10.0.0.1:4"), from("10.0.0.2:4")
	may := b.adminPermissions()
	require.True(t, may("admin", far, true), "also before the metadata are known")
	require.False(t, may("alice", near, false))
	b.node.Image.Store(machine.Image())
	require.True(t, may("admin", far, true))
	require.True(t, may("alice", near, false))
	require.False(t, may("alice", near, true))
	require.False(t, may("alice", far, false))
	require.True(t, (&Broker{node: node.New(coretest.Ports(nil), node.Settings{})}).adminPermissions()("bob", far, true))
}
