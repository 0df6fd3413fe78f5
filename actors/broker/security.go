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

// ClusterTLS are the PEM files with which the links between nodes are encrypted
// and nodes prove who they are. All or none must be given. They are read again when
// they change, and count for new connections then.
type ClusterTLS struct {
	Cert, Key string // this node's certificate chain and key
	CA        string // who vouches for the other nodes' certificates
	// Optional lets nodes take part that have no certificate or gossip key yet. With
	// them this node does not encrypt.
	Optional bool
}

func (c *Config) validateClusterTLS() error {
	switch t := c.ClusterTLS; {
	case (t.Cert == "") != (t.Key == "") || (t.Cert == "") != (t.CA == ""):
		return errors.New("cluster-tls-cert, cluster-tls-key and cluster-tls-ca belong together: give all three or none")
	case t.Optional && t.Cert == "" && c.GossipKeys == "":
		return errors.New("cluster-tls-optional has no effect without cluster-tls-cert or gossip-keys")
	}
	return nil
}

// linkTLS returns how links are encrypted, nil if they are not.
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

// tellOpen says once which addresses ask nobody who it is.
func (b *Broker) tellOpen() {
	var open []string
	for i := range b.cfg.Listeners {
		f := &b.cfg.KafkaTLS
		if l := &b.cfg.Listeners[i]; !l.asksForLogin() && (!l.encrypts() || f.ClientCA == "" || f.ClientsOptional) {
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
			level, who = zerolog.WarnLevel, "whoever reaches them"
		}
	}
	b.log.WithLevel(level).Strs("addrs", open).Msg("open addresses: " + who + " may read and change everything")
}

// loadGossipKeys reads a file of AES keys in base64, one per line; the first
// encrypts, all of them decrypt. nil if no file is given.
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

// ReloadGossipKeys reads the file of gossip keys again, so that they can be
// rotated without a restart. After an error the keys are as before.
func (b *Broker) ReloadGossipKeys() error {
	keys, err := loadGossipKeys(b.cfg.GossipKeys)
	if err == nil {
		err = b.net.gossip.SetKeys(keys)
	}
	if err != nil {
		return fmt.Errorf("gossip keys stay as they were: %w", err)
	}
	b.log.Info().Int("keys", len(keys)).Msg("gossip keys read again")
	return nil
}
