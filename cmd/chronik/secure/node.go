package secure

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
	"time"

	"chronik/wal/vfs"
)

// Node is a node's part of a locked cluster: files in a directory of its own, which only its
// owner can read.
type Node struct {
	dir    string
	bundle *Bundle
	hosts  names
}

// Files of a [Node]. Certificates are in one file with their keys, so that both change at once.
const (
	bundleFile    = "cluster.bundle"
	authorityFile = "ca.pem"
	forClients    = "node.pem" // names the node's hosts
	forNodes      = "link.pem" // names nothing: it is good for every node
	gossipFile    = "gossip.keys"
)

// Paths to files of a [Node], which need not exist yet.
type Paths struct{ Bundle, Authority, Clients, Nodes, GossipKeys string }

// PathsIn returns the paths of a node whose directory is dir.
func PathsIn(dir string) Paths {
	in := func(name string) string { return filepath.Join(dir, name) }
	return Paths{in(bundleFile), in(authorityFile), in(forClients), in(forNodes), in(gossipFile)}
}

// names are what a certificate for clients is for.
type names struct {
	dns []string
	ips []net.IP
}

// namesOf sorts hosts into names and addresses, with those that each machine has.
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

// Open makes what the node in dir needs. Its bundle is the one that is there already, or else
// the one given, which may then go. hosts are the names and addresses by which clients
// reach the node; its certificate also has those of the bundle.
func Open(dir string, given *Bundle, hosts []string) (*Node, error) {
	n := &Node{dir: dir, bundle: given}
	paths := PathsIn(dir)
	switch own, err := Read(paths.Bundle); {
	case err == nil:
		n.bundle = own
	case !errors.Is(err, fs.ErrNotExist):
		return nil, err
	case given == nil:
		return nil, fmt.Errorf("%s: %w", paths.Bundle, fs.ErrNotExist)
	default:
		if err := vfs.MkdirAllDurable(vfs.OS(), dir); err != nil {
			return nil, err
		}
		raw, err := given.Encode()
		if err != nil {
			return nil, err
		}
		if err := Write(paths.Bundle, raw); err != nil {
			return nil, err
		}
	}
	n.hosts = namesOf(slices.Concat(hosts, n.bundle.rest.Hosts))
	keys := base64.StdEncoding.EncodeToString(n.bundle.rest.GossipKey) + "\n"
	if err := errors.Join(Write(paths.Authority, n.bundle.Authority()), Write(paths.GossipKeys, []byte(keys))); err != nil {
		return nil, err
	}
	_, err := n.renew()
	return n, err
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
func (n *Node) Bundle() *Bundle { return n.bundle }

// renewEvery is the time between two looks at the certificates.
const renewEvery = time.Hour

// Keep renews the certificates until ctx ends, and tells of each time: nil, or why it failed.
func (n *Node) Keep(ctx context.Context, tell func(error)) {
	tick := time.NewTicker(renewEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			if renewed, err := n.renew(); renewed || err != nil {
				tell(err)
			}
		case <-ctx.Done():
			return
		}
	}
}

// renew makes the certificates that are missing, half over, or not for this node.
func (n *Node) renew() (renewed bool, err error) {
	paths := PathsIn(n.dir)
	for path, hosts := range map[string]names{paths.Clients: n.hosts, paths.Nodes: {}} {
		if n.isGood(path, hosts) {
			continue
		}
		raw, err := n.bundle.issue(hosts)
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

func (n *Node) isGood(path string, hosts names) bool {
	pair, err := tls.LoadX509KeyPair(path, path)
	if err != nil {
		return false
	}
	leaf := pair.Leaf
	return time.Until(leaf.NotAfter) > nodeLife/2 && leaf.CheckSignatureFrom(n.bundle.authority) == nil &&
		slices.Equal(leaf.DNSNames, hosts.dns) && slices.EqualFunc(leaf.IPAddresses, hosts.ips, net.IP.Equal)
}
