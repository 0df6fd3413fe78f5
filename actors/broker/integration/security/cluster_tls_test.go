package security_test

import (
	"context"
	"crypto/rand"
	"crypto/x509/pkix"
	"encoding/base64"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/actors/serve/certs/certstest"
	"chronik/internal/tier"
)

// certificates writes a new CA and a certificate that it has issued.
func certificates(t *testing.T) broker.ClusterTLS {
	ca := certstest.New(t)
	pair := ca.Issue(t, pkix.Name{CommonName: "node"}, time.Hour)
	return broker.ClusterTLS{CA: ca.File, Cert: pair.Cert, Key: pair.Key}
}

// A cluster works over encrypted links and gossip, and a node without its keys
// stays outside.
func TestEncryptedCluster(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	keys := filepath.Join(t.TempDir(), "keys")
	secret := make([]byte, 32)
	rand.Read(secret)
	require.NoError(t, os.WriteFile(keys, []byte("# the one\n"+base64.StdEncoding.EncodeToString(secret)+"\n"), 0o600))
	tlsFiles := certificates(t)
	c := brokertest.StartCluster(t, 3, func(cfg *broker.Config) { cfg.ClusterTLS, cfg.GossipKeys = tlsFiles, keys })
	cl := brokertest.Client(t, c.Nodes[0])
	brokertest.MustCreateTopic(t.Context(), t, cl, 3, 3, "t")
	for range 10 {
		require.NoError(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("x")}).FirstErr())
	}
	// Rotation, one step after the other on all nodes.
	next := make([]byte, 32)
	rand.Read(next)
	for _, step := range [][][]byte{{secret, next}, {next, secret}, {next}} {
		text := ""
		for _, k := range step {
			text += base64.StdEncoding.EncodeToString(k) + "\n"
		}
		require.NoError(t, os.WriteFile(keys, []byte("not a key\n"), 0o600))
		require.ErrorContains(t, c.Nodes[0].ReloadGossipKeys(), "is not base64")
		require.NoError(t, os.WriteFile(keys, []byte(text), 0o600))
		for _, b := range c.Nodes {
			require.NoError(t, b.ReloadGossipKeys())
		}
	}
	late := brokertest.Config(t, brokertest.Small)
	late.Join, late.ClusterTLS, late.GossipKeys = []string{c.Nodes[0].Addrs().Gossip}, tlsFiles, keys
	fourth := brokertest.StartConfig(t, late)
	defer fourth.Close(t.Context())

	for what, change := range map[string]func(*broker.Config){
		"no gossip key":   func(cfg *broker.Config) { cfg.ClusterTLS = tlsFiles },
		"no certificate":  func(cfg *broker.Config) { cfg.GossipKeys = keys },
		"other authority": func(cfg *broker.Config) { cfg.GossipKeys, cfg.ClusterTLS = keys, certificates(t) },
	} {
		t.Run(what, func(t *testing.T) {
			cfg := brokertest.Config(t, brokertest.Small)
			cfg.Join, cfg.FormTimeout = []string{c.Nodes[0].Addrs().Gossip}, 2*time.Second
			change(&cfg)
			_, err := broker.Start(t.Context(), cfg)
			require.ErrorContains(t, err, "no cluster within 2s")
		})
	}
}

// Goal: an open cluster is locked while it serves. Method: its nodes are restarted one by one, first
// with keys and certificates that are optional, then without that, and each time it takes a record.
func TestClusterIsLockedNodeByNode(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	keys := filepath.Join(t.TempDir(), "keys")
	require.NoError(t, os.WriteFile(keys, []byte("AAAAAAAAAAAAAAAAAAAAAA==\n"), 0o600))
	tlsFiles := certificates(t)
	c := brokertest.StartCluster(t, 3)
	cl := brokertest.Client(t, c.Nodes[0])
	brokertest.MustCreateTopic(t.Context(), t, cl, 3, 3, "t")
	for _, optional := range []bool{true, false} {
		for i := range c.Nodes {
			c.Stop(i)
			tlsFiles.Optional = optional
			c.Configs[i].ClusterTLS, c.Configs[i].GossipKeys = tlsFiles, keys
			c.Start(i)
			all, err := brokertest.NewClient(c.Seeds())
			require.NoError(t, err)
			ctx, cancel := context.WithTimeout(t.Context(), tier.Timeout)
			require.NoError(t, all.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: []byte("x")}).FirstErr(), "node %d, optional: %v", i+1, optional)
			cancel()
			all.Close()
		}
	}
	late := brokertest.Config(t, brokertest.Small)
	late.Join, late.FormTimeout = []string{c.Nodes[0].Addrs().Gossip}, 2*time.Second
	_, err := broker.Start(t.Context(), late)
	require.ErrorContains(t, err, "no cluster within 2s")
}

// Half a configuration is refused with a sentence.
func TestHalfConfiguredSecurityIsRefused(t *testing.T) {
	t.Parallel()
	full := certificates(t)
	empty := filepath.Join(t.TempDir(), "empty")
	require.NoError(t, os.WriteFile(empty, nil, 0o600))
	for says, change := range map[string]func(*broker.Config){
		"must be set together": func(cfg *broker.Config) { cfg.ClusterTLS.Cert = full.Cert },
		"cluster-tls-ca":       func(cfg *broker.Config) { cfg.ClusterTLS = full; cfg.ClusterTLS.CA = "nowhere.pem" },
		"holds no certificate": func(cfg *broker.Config) { cfg.ClusterTLS = full; cfg.ClusterTLS.CA = empty },
		"cluster-tls-cert":     func(cfg *broker.Config) { cfg.ClusterTLS = full; cfg.ClusterTLS.Key = full.CA },
		"gossip-keys":          func(cfg *broker.Config) { cfg.GossipKeys = "nowhere" },
		"holds no key":         func(cfg *broker.Config) { cfg.GossipKeys = empty },
		"is not base64":        func(cfg *broker.Config) { cfg.GossipKeys = full.CA },
	} {
		cfg := brokertest.Config(t, brokertest.Small)
		change(&cfg)
		_, err := broker.Start(t.Context(), cfg)
		require.ErrorContains(t, err, says)
	}
}
