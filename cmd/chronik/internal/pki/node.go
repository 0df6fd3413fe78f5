package pki

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"chronik/actors/peers/rotation"
	"chronik/wal/vfs"
)

// Node manages a secured node's bundle, certificates and keys: files in one directory that only
// their owner can read. It implements [rotation.Store].
type Node struct {
	dir   string
	hosts []string

	mu     sync.Mutex // guards the rest, and the files
	bundle *Bundle
	next   *Bundle // nil unless a rotation is in progress
	phase  rotation.Phase
}

// Files of a [Node]. Certificates are in one file with their keys, so that both change at once.
const (
	bundleFile    = "cluster.bundle"
	authorityFile = "ca.pem"
	forClients    = "node.pem" // names the node's hosts
	forNodes      = "link.pem" // names nothing: it is valid for every node
	gossipFile    = "gossip.keys"
	deliveryFile  = "next.bundle"   // written by the operator
	rotationFile  = "rotation.json" // exists while a rotation is in progress
)

// Paths to files of a [Node], which need not exist yet.
type Paths struct{ Bundle, Authority, Clients, Nodes, GossipKeys, Delivery string }

// PathsIn returns the paths of a node whose directory is dir.
func PathsIn(dir string) Paths {
	in := func(name string) string { return filepath.Join(dir, name) }
	return Paths{in(bundleFile), in(authorityFile), in(forClients), in(forNodes), in(gossipFile), in(deliveryFile)}
}

// names are the subject alternative names of a node's certificate for clients.
type names struct {
	dns []string
	ips []net.IP
}

// namesOf sorts hosts into names and addresses, and adds those of loopback.
func namesOf(hosts []string) (n names) {
	all := append([]string{"localhost", "127.0.0.1", "::1"}, hosts...)
	slices.Sort(all)
	for _, h := range slices.Compact(all) {
		if ip := net.ParseIP(h); ip != nil {
			if !ip.IsUnspecified() {
				n.ips = append(n.ips, ip)
			}
		} else if h != "" {
			n.dns = append(n.dns, h)
		}
	}
	return n
}

// Open writes the files of the node in dir. It uses the bundle that is stored there, or else stores
// the given one. hosts are the names and addresses by which clients reach the node; its
// certificate also has those of the bundle.
func Open(dir string, given *Bundle, hosts []string) (*Node, error) {
	n, err := Load(dir)
	if errors.Is(err, fs.ErrNotExist) && given != nil {
		n = &Node{dir: dir, bundle: given}
		if err = vfs.MkdirAllDurable(vfs.OS(), dir); err == nil {
			err = given.Write(PathsIn(dir).Bundle)
		}
	}
	if err != nil {
		return nil, err
	}
	n.hosts = hosts
	return n, n.Sync()
}

// Load reads the bundle and the rotation state of the node in dir, and writes nothing.
func Load(dir string) (*Node, error) {
	bundle, err := Read(PathsIn(dir).Bundle)
	if err != nil {
		return nil, err
	}
	n := &Node{dir: dir, bundle: bundle}
	return n, n.readRotation()
}

// Sync implements rotation.Store. Trust is written before the certificates, so that the files
// are usable after each step.
func (n *Node) Sync() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	var cas, keys []byte
	for _, b := range n.trusted() {
		cas = append(cas, b.Authority()...)
		keys = append(base64.StdEncoding.AppendEncode(keys, b.rest.GossipKey), '\n')
	}
	paths := PathsIn(n.dir)
	if err := errors.Join(Write(paths.Authority, cas), Write(paths.GossipKeys, keys)); err != nil {
		return err
	}
	_, err := n.renew()
	return err
}

// Write stores the bundle in a file that only its owner can read.
func (b *Bundle) Write(path string) error {
	raw, err := b.Encode()
	if err != nil {
		return err
	}
	return Write(path, raw)
}

// Read reads the file of a bundle.
func Read(path string) (*Bundle, error) {
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	b, err := Parse(raw)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return b, nil
}

// Write replaces a file atomically and durably, readable only by its owner. A file that already has
// this content and belongs to another user keeps its mode: the node may run under a new user id and
// have access through its group.
func Write(path string, raw []byte) error {
	old, err := os.ReadFile(path)
	if err == nil && bytes.Equal(old, raw) {
		if err := os.Chmod(path, 0o600); !errors.Is(err, fs.ErrPermission) {
			return err
		}
		return nil
	}
	f, err := os.CreateTemp(filepath.Dir(path), ".new-*") // with 0600
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) //nolint:errcheck // after the renaming there is nothing to remove
	_, err = f.Write(raw)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return err
	}
	return vfs.OS().SyncDir(filepath.Dir(path))
}

// Bundle returns the node's bundle.
func (n *Node) Bundle() *Bundle {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.bundle
}

// renewEvery is the time between two checks of the certificates.
const renewEvery = time.Hour

// Keep renews the certificates until ctx ends, and reports the outcome of each renewal.
func (n *Node) Keep(ctx context.Context, tell func(error)) {
	tick := time.NewTicker(renewEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			n.mu.Lock()
			renewed, err := n.renew()
			n.mu.Unlock()
			if renewed || err != nil {
				tell(err)
			}
		case <-ctx.Done():
			return
		}
	}
}

// renew issues the certificates that are missing, past half their life, for other hosts or of
// another CA. The caller holds mu.
func (n *Node) renew() (renewed bool, err error) {
	paths := PathsIn(n.dir)
	issuer := n.trusted()[0]
	for path, hosts := range map[string]names{paths.Clients: namesOf(slices.Concat(n.hosts, issuer.rest.Hosts)), paths.Nodes: {}} {
		if issuer.hasIssued(path, hosts) {
			continue
		}
		raw, err := issuer.issue(hosts)
		if err == nil {
			err = Write(path, raw)
		}
		if err != nil {
			return renewed, err
		}
		renewed = true
	}
	return renewed, nil
}

// hasIssued reports whether the file has a fresh certificate of this CA for exactly these hosts.
func (b *Bundle) hasIssued(path string, hosts names) bool {
	pair, err := tls.LoadX509KeyPair(path, path)
	if err != nil {
		return false
	}
	leaf := pair.Leaf
	return time.Until(leaf.NotAfter) > nodeLife/2 && leaf.CheckSignatureFrom(b.authority) == nil &&
		slices.Equal(leaf.DNSNames, hosts.dns) && slices.EqualFunc(leaf.IPAddresses, hosts.ips, net.IP.Equal)
}
