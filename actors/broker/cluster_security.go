package broker

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"os"

	"github.com/rs/zerolog"

	"chronik/protocol/text"
)

// ClusterTLS holds the PEM files for mutual TLS between nodes. Set all three or none. They are
// reloaded when they change, and then apply to new connections.
type ClusterTLS struct {
	Cert, Key string // this node's certificate chain and key
	CA        string // the CA of the other nodes' certificates
	// Optional also accepts nodes that have no certificate or gossip key yet. Traffic with them is
	// not encrypted.
	Optional bool
}

func (c *Config) validateClusterTLS() error {
	switch t := c.ClusterTLS; {
	case (t.Cert == "") != (t.Key == "") || (t.Cert == "") != (t.CA == ""):
		return errors.New("cluster-tls-cert, cluster-tls-key and cluster-tls-ca must be set together")
	case t.Optional && t.Cert == "" && c.GossipKeys == "":
		return errors.New("cluster-tls-optional has no effect without cluster-tls-cert or gossip-keys")
	}
	return nil
}

// linkTLS returns the TLS configuration of links, or nil if they are not encrypted.
func (b *Broker) linkTLS() func() *tls.Config {
	store := b.certs.nodes
	if store == nil {
		return nil
	}
	return func() *tls.Config {
		c := store.Current().Clone()
		c.MinVersion, c.RootCAs = tls.VersionTLS13, c.ClientCAs
		return c
	}
}

// logUnauthenticated logs the addresses that do not require authentication.
func (b *Broker) logUnauthenticated() {
	var open []string
	for i := range b.cfg.Listeners {
		if !b.cfg.authenticatesOn(&b.cfg.Listeners[i]) {
			open = append(open, b.addrs.Listeners[i].Addr)
		}
	}
	if !b.cfg.AdminAccess.Login {
		open = append(open, b.addrs.Admin)
	}
	if t := &b.cfg.ClusterTLS; t.Cert == "" || t.Optional {
		open = append(open, b.addrs.Raft)
	}
	if len(open) == 0 {
		return
	}
	level, who := zerolog.InfoLevel, "every user of this machine"
	for _, addr := range open {
		if host, _, err := net.SplitHostPort(addr); err != nil || !net.ParseIP(host).IsLoopback() {
			level, who = zerolog.WarnLevel, "anyone who can reach them"
		}
	}
	b.log.WithLevel(level).Strs("addrs", open).Msg("addresses without authentication: " + who + " may read and change everything")
}

// loadGossipKeys reads a file of base64 AES keys, one per line. The first encrypts, and all
// decrypt. It returns nil for an empty path.
func loadGossipKeys(path string) ([][]byte, error) {
	if path == "" {
		return nil, nil
	}
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("gossip-keys: %w", err)
	}
	if raw, err = text.Decode(raw); err != nil {
		return nil, fmt.Errorf("gossip-keys %s: %w", path, err)
	}
	var keys [][]byte
	for lines := bufio.NewScanner(bytes.NewReader(raw)); lines.Scan(); {
		line := bytes.TrimSpace(lines.Bytes())
		if len(line) == 0 || line[0] == '#' {
			continue
		}
		key, err := base64.StdEncoding.DecodeString(string(line))
		if err != nil {
			return nil, fmt.Errorf("gossip-keys %s: key %d is not base64", path, len(keys)+1)
		}
		keys = append(keys, key)
	}
	if len(keys) == 0 {
		return nil, fmt.Errorf("gossip-keys %s holds no key", path)
	}
	return keys, nil
}

// ReloadGossipKeys reloads the gossip key file, so that keys can be rotated without a restart.
// After an error, the previous keys stay in use.
func (b *Broker) ReloadGossipKeys() error {
	keys, err := loadGossipKeys(b.cfg.GossipKeys)
	if err == nil {
		err = b.net.gossip.SetKeys(keys)
	}
	if err != nil {
		return fmt.Errorf("cannot reload the gossip keys; the previous keys stay in use: %w", err)
	}
	b.log.Info().Int("keys", len(keys)).Msg("gossip keys reloaded")
	return nil
}
