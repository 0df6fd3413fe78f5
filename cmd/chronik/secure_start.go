package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"chronik/actors/broker"
	"chronik/actors/peers/invite"
	"chronik/cluster/metafsm"
	"chronik/cmd/chronik/secure"
)

// tokenFlag is the one setting that is a secret.
const tokenFlag = "secure-token"

// redeemTimeout bounds how long a new node waits for the one that has invited it.
const redeemTimeout = 30 * time.Second

// locked tells if the settings ask for a locked node.
func (s *settings) locked() bool { return s.secure || s.secureBundle != "" || s.secureToken != "" }

// hasBundle tells if the node was locked at an earlier start.
func (s *settings) hasBundle() bool {
	_, err := os.Stat(secure.PathsIn(filepath.Join(s.dataDir, broker.SecureDir)).Bundle)
	return err == nil
}

// stayLocked keeps a flag that somebody forgets from opening a node's records to all.
func (s *settings) stayLocked(o *origins) {
	if _, told := o.from["secure"]; !told && s.hasBundle() {
		s.secure, o.from["secure"] = true, "the data directory"
	}
}

// joinInviter has a node with a token join the one that made it, unless it is told of others.
func (s *settings) joinInviter(cfg *broker.Config) error {
	if s.secureToken == "" {
		return nil
	}
	token, err := invite.Parse(s.secureToken)
	switch {
	case err != nil:
		return fmt.Errorf("--%s: %w", tokenFlag, err)
	case s.secureBundle != "":
		return fmt.Errorf("--%s takes the place of --secure-bundle: give one of them", tokenFlag)
	case len(cfg.Join) == 0:
		cfg.Join = []string{token.Gossip}
	}
	return nil
}

// redeem returns the bundle that the token stands for.
func (s *settings) redeem(ctx context.Context) (*secure.Bundle, error) {
	token, err := invite.Parse(s.secureToken)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, redeemTimeout)
	defer cancel()
	raw, err := token.Redeem(ctx)
	if err != nil {
		return nil, err
	}
	return secure.Parse(raw)
}

// lock gives a configuration what --secure stands for, apart from what is given otherwise. The
// files need not exist yet.
func (s *settings) lock(cfg *broker.Config) {
	if !s.locked() {
		return
	}
	if len(cfg.Listeners) == 0 {
		cfg.Listeners = []broker.Listener{{Name: broker.ProtocolTLSLogin, Addr: cmp.Or(cfg.KafkaAddr, defaultBootstrap), Advertise: cfg.AdvertiseKafkaAddr}}
	}
	files := secure.PathsIn(filepath.Join(cfg.DataDir, broker.SecureDir))
	encrypts := func(l broker.Listener) bool {
		protocol := cmp.Or(l.Protocol, l.Name)
		return protocol == broker.ProtocolTLS || protocol == broker.ProtocolTLSLogin
	}
	if cfg.KafkaTLS.Cert == "" && slices.ContainsFunc(cfg.Listeners, encrypts) {
		cfg.KafkaTLS.Cert, cfg.KafkaTLS.Key = files.Clients, files.Clients
	}
	if cfg.ClusterTLS.Cert == "" {
		cfg.ClusterTLS.Cert, cfg.ClusterTLS.Key, cfg.ClusterTLS.CA = files.Nodes, files.Nodes, files.Authority
	}
	cfg.GossipKeys = cmp.Or(cfg.GossipKeys, files.GossipKeys)
	if cfg.AdminAccess.Cert == "" {
		cfg.AdminAccess.Cert, cfg.AdminAccess.Key = files.Clients, files.Clients
	}
	cfg.AdminAccess.Login = true
}

// checkLock tells what a first start would miss, and leaves out the files that it would make.
func (s *settings) checkLock(cfg *broker.Config) error {
	if !s.locked() {
		return nil
	}
	if _, err := os.Stat(secure.PathsIn(filepath.Join(cfg.DataDir, broker.SecureDir)).Clients); err == nil {
		return nil
	}
	cfg.KafkaTLS, cfg.ClusterTLS, cfg.GossipKeys, cfg.AdminAccess = broker.KafkaTLS{}, broker.ClusterTLS{}, "", broker.AdminAccess{}
	switch {
	case s.secureToken != "":
		return nil // to try it would use it up
	case s.secureBundle == "":
		return s.mayFound(cfg)
	}
	_, err := secure.Read(s.secureBundle)
	return err
}

// errNotAlone is why a node does not make a bundle by itself.
var errNotAlone = errors.New("--secure alone is for a new node without others: make a bundle for all nodes with 'chronik secure init', and give it to each as --secure-bundle; or have a locked cluster invite it with 'chronik secure invite'")

// mayFound tells if a node can only be the first of a new cluster.
func (s *settings) mayFound(cfg *broker.Config) error {
	_, err := os.Stat(filepath.Join(cfg.DataDir, broker.IdentityFile))
	if err == nil || len(cfg.Join) > 0 || cfg.Expect > 1 {
		return errNotAlone
	}
	return nil
}

// serveLocked is serve for a node that may have to be locked.
func (s *settings) serveLocked(ctx context.Context, cfg broker.Config, out io.Writer, begin time.Time) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if err := s.makeLock(ctx, &cfg); err != nil {
		return err
	}
	return serve(ctx, cfg, out, begin)
}

// makeLock makes the files of a locked node, and keeps its certificates fresh until ctx ends.
func (s *settings) makeLock(ctx context.Context, cfg *broker.Config) error {
	if !s.locked() {
		return nil
	}
	dir := filepath.Join(cfg.DataDir, broker.SecureDir)
	var given *secure.Bundle
	var err error
	switch {
	case s.hasBundle():
	case s.secureToken != "":
		if given, err = s.redeem(ctx); err != nil {
			return fmt.Errorf("--%s: %w", tokenFlag, err)
		}
	case s.secureBundle != "":
		if given, err = secure.Read(s.secureBundle); err != nil {
			return fmt.Errorf("--secure-bundle: %w", err)
		}
	default:
		if err := s.mayFound(cfg); err != nil {
			return err
		}
		// The password is nowhere else, and so its files come before the bundle.
		made, err := foundCluster(dir, firstAdmin, reachedAt(cfg))
		if err != nil {
			return err
		}
		given = made.bundle
		cfg.Logger.Info().Str("file", made.Client).Msg("this node is locked: the file says how its first user connects")
	}
	node, err := secure.Open(dir, given, hostsOf(cfg))
	if err != nil {
		return err
	}
	bundle, err := node.Bundle().Encode()
	if err != nil {
		return err
	}
	cfg.Bundle, cfg.FirstUser, cfg.FirstUserSeed = metafsm.Secret(bundle), node.Bundle().FirstUser(), node.Bundle().FirstUserSeed()
	go node.Keep(ctx, func(err error) {
		if err != nil {
			cfg.Logger.Error().Err(err).Msg("the node's certificates could not be renewed")
			return
		}
		cfg.Logger.Info().Msg("the node's certificates were renewed")
	})
	return nil
}

// reachedAt returns the address that clients on this machine connect to.
func reachedAt(cfg *broker.Config) string {
	l := cfg.Listeners[0]
	addr := cmp.Or(l.Advertise, l.Addr)
	host, port, err := net.SplitHostPort(addr)
	if ip := net.ParseIP(host); err == nil && (host == "" || ip != nil && ip.IsUnspecified()) {
		return net.JoinHostPort("localhost", port)
	}
	return addr
}

// hostsOf returns the names and addresses by which others reach the node.
func hostsOf(cfg *broker.Config) []string {
	addrs := []string{cfg.AdminAddr, cfg.RaftAddr, cfg.AdvertiseRaftAddr}
	for _, l := range cfg.Listeners {
		addrs = append(addrs, l.Addr, l.Advertise)
	}
	hosts := slices.DeleteFunc(slices.Clone(cfg.AdminNames), func(name string) bool { return name == "*" })
	for _, addr := range addrs {
		if host, _, err := net.SplitHostPort(addr); err == nil {
			hosts = append(hosts, host)
		}
	}
	if name, err := os.Hostname(); err == nil {
		hosts = append(hosts, name)
	}
	own, _ := net.InterfaceAddrs() // without them the certificate has the names that are given
	for _, a := range own {
		if ip, ok := a.(*net.IPNet); ok && !ip.IP.IsLinkLocalUnicast() {
			hosts = append(hosts, ip.IP.String())
		}
	}
	return hosts
}
