package broker_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"math/big"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/actors/broker"
	"chronik/internal/tier"
)

// certificates writes an authority and a certificate that it vouches for.
func certificates(t *testing.T) broker.ClusterTLS {
	t.Helper()
	dir := t.TempDir()
	write := func(name, kind string, der []byte) string {
		path := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600))
		return path
	}
	create := func(template, parent *x509.Certificate, key, signer *ecdsa.PrivateKey) []byte {
		template.NotBefore, template.NotAfter = time.Now().Add(-time.Hour), time.Now().Add(time.Hour)
		der, err := x509.CreateCertificate(rand.Reader, template, parent, &key.PublicKey, signer)
		require.NoError(t, err)
		return der
	}
	newKey := func() *ecdsa.PrivateKey {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		require.NoError(t, err)
		return key
	}
	caKey, key := newKey(), newKey()
	ca := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "authority"}, IsCA: true,
		BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	leaf := &x509.Certificate{
		SerialNumber: big.NewInt(2), Subject: pkix.Name{CommonName: "node"},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
	}
	keyDER, err := x509.MarshalECPrivateKey(key)
	require.NoError(t, err)
	return broker.ClusterTLS{
		CA:   write("ca.pem", "CERTIFICATE", create(ca, ca, caKey, caKey)),
		Cert: write("cert.pem", "CERTIFICATE", create(leaf, ca, key, caKey)),
		Key:  write("key.pem", "EC PRIVATE KEY", keyDER),
	}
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
	c := startTrioWith(t, func(cfg *broker.Config) { cfg.ClusterTLS, cfg.GossipKeys = tlsFiles, keys })
	cl := client(t, c.b[0])
	_, err := createWithin(t.Context(), kadm.NewClient(cl), 3, 3, nil, "t")
	require.NoError(t, err)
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
		require.ErrorContains(t, c.b[0].ReloadGossipKeys(), "is not base64")
		require.NoError(t, os.WriteFile(keys, []byte(text), 0o600))
		for _, b := range c.b {
			require.NoError(t, b.ReloadGossipKeys())
		}
	}
	late := nodeConfig(t)
	late.Join, late.ClusterTLS, late.GossipKeys = []string{c.b[0].Addrs().Gossip}, tlsFiles, keys
	fourth, err := broker.Start(t.Context(), late)
	require.NoError(t, err)
	defer fourth.Close(t.Context())

	for what, change := range map[string]func(*broker.Config){
		"no gossip key":   func(cfg *broker.Config) { cfg.ClusterTLS = tlsFiles },
		"no certificate":  func(cfg *broker.Config) { cfg.GossipKeys = keys },
		"other authority": func(cfg *broker.Config) { cfg.GossipKeys, cfg.ClusterTLS = keys, certificates(t) },
	} {
		t.Run(what, func(t *testing.T) {
			cfg := nodeConfig(t)
			cfg.Join, cfg.FormTimeout = []string{c.b[0].Addrs().Gossip}, 2*time.Second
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
	c := startTrio(t)
	cl := client(t, c.b[0])
	_, err := createWithin(t.Context(), kadm.NewClient(cl), 3, 3, nil, "t")
	require.NoError(t, err)
	for _, optional := range []bool{true, false} {
		for i := range c.b {
			c.stop(i)
			tlsFiles.Optional = optional
			c.cfgs[i].ClusterTLS, c.cfgs[i].GossipKeys = tlsFiles, keys
			c.start(i)
			all, err := newClient(c.seeds())
			require.NoError(t, err)
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			require.NoError(t, all.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: []byte("x")}).FirstErr(), "node %d, optional: %v", i+1, optional)
			cancel()
			all.Close()
		}
	}
	late := nodeConfig(t)
	late.Join, late.FormTimeout = []string{c.b[0].Addrs().Gossip}, 2*time.Second
	_, err = broker.Start(t.Context(), late)
	require.ErrorContains(t, err, "no cluster within 2s")
}

// Half a configuration is refused with a sentence.
func TestHalfConfiguredSecurityIsRefused(t *testing.T) {
	t.Parallel()
	full := certificates(t)
	empty := filepath.Join(t.TempDir(), "empty")
	require.NoError(t, os.WriteFile(empty, nil, 0o600))
	for says, change := range map[string]func(*broker.Config){
		"belong together":      func(cfg *broker.Config) { cfg.ClusterTLS.Cert = full.Cert },
		"cluster-tls-ca":       func(cfg *broker.Config) { cfg.ClusterTLS = full; cfg.ClusterTLS.CA = "nowhere.pem" },
		"holds no certificate": func(cfg *broker.Config) { cfg.ClusterTLS = full; cfg.ClusterTLS.CA = empty },
		"cluster-tls-cert":     func(cfg *broker.Config) { cfg.ClusterTLS = full; cfg.ClusterTLS.Key = full.CA },
		"gossip-keys":          func(cfg *broker.Config) { cfg.GossipKeys = "nowhere" },
		"holds no key":         func(cfg *broker.Config) { cfg.GossipKeys = empty },
		"is not base64":        func(cfg *broker.Config) { cfg.GossipKeys = full.CA },
	} {
		cfg := nodeConfig(t)
		change(&cfg)
		_, err := broker.Start(t.Context(), cfg)
		require.ErrorContains(t, err, says)
	}
}
