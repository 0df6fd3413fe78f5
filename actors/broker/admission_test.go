//go:build integration

package broker_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/broker"
)

// A new node at the address of a missing member does not join that member's cluster unless its own
// settings lead there. Here the cluster's nodes contact the address as their seed.
func TestNewNodeAtAReusedAddress(t *testing.T) {
	t.Parallel()
	c := startTrioWith(t, func(cfg *broker.Config) {
		fixedGossip(t)(cfg)
		cfg.KafkaAddr, cfg.ClusterName = freePort(t), "first"
	})
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	whole(ctx, t, c.b[1], 3)
	c.stop(0)

	// contacted starts a node and restarts a member, which then contacts its seed immediately.
	contacted := func(cfg broker.Config, reason string) {
		cfg.DataDir = t.TempDir()
		log := listen(&cfg)
		wait, abort := context.WithCancel(ctx)
		defer abort()
		ended := make(chan error, 1)
		go func() {
			_, err := broker.Start(wait, cfg)
			ended <- err
		}()
		eventually(t, func() bool { return log.count("gossip listens") > 0 })
		c.stop(2)
		c.start(2)
		eventually(t, func() bool { return log.count(reason) > 0 })
		abort()
		require.Error(t, <-ended)
		require.Zero(t, log.count("this node is a member"))
	}
	other := c.cfgs[0]
	other.Join = append(slices.Clone(other.Join), freePort(t))
	contacted(other, "has led to cluster")
	other = c.cfgs[0]
	other.ClusterName = "second"
	contacted(other, "check --cluster-name")

	// With the member's own settings, a new disk takes its place.
	strip(t, c.cfgs[0].DataDir)
	c.stop(2)
	c.start(0, 2)
	require.Equal(t, c.b[1].ClusterID(), c.b[0].ClusterID())
	require.EqualValues(t, 4, c.b[0].NodeID())
}

// Nodes that share an advertised address, and so a default name, are reported. A fourth one does
// not replace the one that is being restarted, which returns with a cluster name.
func TestSharedAddressCostsNoMemberItsPlace(t *testing.T) {
	t.Parallel()
	shared := freePort(t)
	c := startTrioWith(t, func(cfg *broker.Config) { cfg.AdvertiseKafkaAddr = shared })
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	reported := func(nodes string) {
		eventually(t, func() bool {
			return strings.Contains(strings.Join(status(ctx, t, c.b[0]).Problems, "\n"), "nodes "+nodes+" advertise the same address, "+shared)
		})
	}
	reported("1, 2, 3")
	// The member with the lowest id is the first candidate for replacement.
	restarted := 1
	if c.b[2].NodeID() < c.b[1].NodeID() {
		restarted = 2
	}
	id := c.b[restarted].NodeID()
	c.stop(restarted)

	cfg := nodeConfig(t)
	cfg.Join, cfg.AdvertiseKafkaAddr = c.cfgs[0].Join, shared
	log := listen(&cfg)
	fourth, err := broker.Start(ctx, cfg)
	require.NoError(t, err)
	defer closeBroker(t, fourth)
	eventually(t, func() bool { return log.count("this node replaces no member") > 0 })

	c.cfgs[restarted].ClusterName = "named"
	c.start(restarted)
	require.Equal(t, id, c.b[restarted].NodeID())
	reported("1, 2, 3, 4")
}
