package cluster_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/wal/vfs"
)

func describeCluster(r *brokertest.Conn, version int16, endpoint int8) *kmsg.DescribeClusterResponse {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.SetVersion(version)
	req.EndpointType = endpoint
	return brokertest.Request[*kmsg.DescribeClusterResponse](r, req)
}

// DescribeCluster names the cluster, its controller and where its brokers are, and
// has no controllers to offer that are not brokers (KIP-919).
func TestDescribeCluster(t *testing.T) {
	t.Parallel()
	b, r := brokertest.StartAndDial(t, brokertest.OnFS(vfs.NewMem(1)), func(cfg *broker.Config) { cfg.Rack = "r1" })
	id := brokertest.Request[*kmsg.MetadataResponse](r, &kmsg.MetadataRequest{Version: 2}).ClusterID
	require.NotNil(t, id)
	for v := int16(0); v <= 2; v++ {
		got := describeCluster(r, v, 1)
		require.Zero(t, got.ErrorCode)
		require.Equal(t, *id, got.ClusterID)
		require.Equal(t, b.NodeID(), got.ControllerID)
		require.Len(t, got.Brokers, 1)
		require.Equal(t, b.NodeID(), got.Brokers[0].NodeID)
		require.Equal(t, b.Addrs().Kafka, hostPort(got.Brokers[0].Host, got.Brokers[0].Port))
		require.Equal(t, "r1", *got.Brokers[0].Rack)
		require.False(t, got.Brokers[0].IsFenced)
		if v >= 1 {
			require.EqualValues(t, 1, got.EndpointType)
			require.Equal(t, kerr.MismatchedEndpointType.Code, describeCluster(r, v, 2).ErrorCode)
			require.Equal(t, kerr.UnsupportedEndpointType.Code, describeCluster(r, v, 3).ErrorCode)
		}
	}
}

// A client that means another cluster or node is told so by ApiVersions 5 in an
// answer that it can read, and may ask again (KIP-1242). Older versions name nobody.
func TestMisroutedConnectionIsTold(t *testing.T) {
	t.Parallel()
	b, r := brokertest.StartAndDial(t, brokertest.OnFS(vfs.NewMem(1)))
	cluster, node := describeCluster(r, 2, 1).ClusterID, b.NodeID()
	ask := func(version int16, clusterID *string, nodeID int32) *kmsg.ApiVersionsResponse {
		req := kmsg.NewPtrApiVersionsRequest()
		req.SetVersion(version)
		req.ClientSoftwareName, req.ClientSoftwareVersion = "test", "1"
		req.ClusterID, req.NodeID = clusterID, nodeID
		return brokertest.Request[*kmsg.ApiVersionsResponse](r, req)
	}
	for _, c := range []struct {
		name    string
		cluster *string
		node    int32
		want    int16
	}{
		{"this node", &cluster, node, 0},
		{"nobody", nil, -1, 0},
		{"another cluster", new("other"), node, kerr.RebootstrapRequired.Code},
		{"a cluster without a name", new(""), node, kerr.RebootstrapRequired.Code},
		{"another node", &cluster, node + 1, kerr.RebootstrapRequired.Code},
		{"only a cluster", &cluster, -1, kerr.InvalidRequest.Code},
		{"only a node", nil, node, kerr.InvalidRequest.Code},
	} {
		got := ask(5, c.cluster, c.node)
		require.Equal(t, c.want, got.ErrorCode, c.name)
		require.Equal(t, c.want == 0, len(got.ApiKeys) > 0, c.name)
		for v := int16(0); v <= 4; v++ {
			got := ask(v, c.cluster, c.node)
			require.Zero(t, got.ErrorCode, "%s in v%d", c.name, v)
			require.NotEmpty(t, got.ApiKeys, "%s in v%d", c.name, v)
		}
	}
}
