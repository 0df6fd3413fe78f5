//go:build integration

package cluster_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
)

// A new node at the address of a missing member does not join that member's cluster unless its own
// settings lead there. Here the cluster's nodes contact the address as their seed.
func TestNewNodeAtAReusedAddress(t *testing.T) {
	t.Parallel()
	c := brokertest.StartCluster(t, 3, func(cfg *broker.Config) {
		fixedGossip(t)(cfg)
		cfg.KafkaAddr, cfg.ClusterName = brokertest.FreeAddr(t), "first"
	})
	ctx := brokertest.Context(t)
	brokertest.AwaitHealthy(ctx, t, c.Nodes[1], 3)
	c.Stop(0)

	// contacted starts a node and restarts a member, which then contacts its seed immediately.
	contacted := func(cfg broker.Config, reason string) {
		cfg.DataDir = t.TempDir()
		log := brokertest.CaptureLog(&cfg)
		wait, abort := context.WithCancel(ctx)
		defer abort()
		ended := make(chan error, 1)
		go func() {
			_, err := broker.Start(wait, cfg)
			ended <- err
		}()
		brokertest.Eventually(t, func() bool { return log.Count("gossip listens") > 0 })
		c.Restart(2)
		brokertest.Eventually(t, func() bool { return log.Count(reason) > 0 })
		abort()
		require.Error(t, <-ended)
		require.Zero(t, log.Count("this node is a member"))
	}
	other := c.Configs[0]
	other.Join = append(slices.Clone(other.Join), brokertest.FreeAddr(t))
	contacted(other, "has led to cluster")
	other = c.Configs[0]
	other.ClusterName = "second"
	contacted(other, "check --cluster-name")

	// With the member's own settings, a new disk takes its place.
	strip(t, c.Configs[0].DataDir)
	c.Stop(2)
	c.Start(0, 2)
	require.Equal(t, c.Nodes[1].ClusterID(), c.Nodes[0].ClusterID())
	require.EqualValues(t, 4, c.Nodes[0].NodeID())
}

// Nodes that share an advertised address, and so a default name, are reported. A fourth one does
// not replace the one that is being restarted, which returns with a cluster name.
func TestSharedAddressCostsNoMemberItsPlace(t *testing.T) {
	t.Parallel()
	shared := brokertest.FreeAddr(t)
	c := brokertest.StartCluster(t, 3, func(cfg *broker.Config) { cfg.AdvertiseKafkaAddr = shared })
	ctx := brokertest.Context(t)
	reported := func(nodes string) {
		brokertest.Eventually(t, func() bool {
			return strings.Contains(strings.Join(brokertest.Status(ctx, t, c.Nodes[0]).Problems, "\n"), "nodes "+nodes+" advertise the same address, "+shared)
		})
	}
	reported("1, 2, 3")
	// The member with the lowest id is the first candidate for replacement.
	restarted := 1
	if c.Nodes[2].NodeID() < c.Nodes[1].NodeID() {
		restarted = 2
	}
	id := c.Nodes[restarted].NodeID()
	c.Stop(restarted)

	cfg := brokertest.Config(t, brokertest.Small)
	cfg.Join, cfg.AdvertiseKafkaAddr = c.Configs[0].Join, shared
	log := brokertest.CaptureLog(&cfg)
	fourth := brokertest.StartConfig(t, cfg)
	defer brokertest.Stop(t, fourth)
	brokertest.Eventually(t, func() bool { return log.Count("this node replaces no member") > 0 })

	c.Configs[restarted].ClusterName = "named"
	c.Start(restarted)
	require.Equal(t, id, c.Nodes[restarted].NodeID())
	reported("1, 2, 3, 4")
}
