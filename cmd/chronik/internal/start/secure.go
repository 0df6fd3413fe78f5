package start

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

	"github.com/rs/zerolog"

	"chronik/actors/broker"
	"chronik/actors/peers/invite"
	"chronik/cluster/metafsm"
	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/pki"
)

// tokenFlag is the one setting that is a secret.
const tokenFlag = "secure-token"

// redeemTimeout bounds how long a new node waits for the node that invited it.
const redeemTimeout = 30 * time.Second

// secured reports whether the settings ask for a secured node.
func (s *settings) secured() bool { return s.secure || s.secureBundle != "" || s.secureToken != "" }

// hasBundle reports whether the node was secured at an earlier start.
func (s *settings) hasBundle() bool {
	_, err := os.Stat(pki.PathsIn(filepath.Join(s.node.DataDir, broker.SecureDir)).Bundle)
	return err == nil
}

// keepSecured keeps a node secured when it is restarted without its flags.
func (s *settings) keepSecured(o *origins) {
	if _, told := o.from["secure"]; !told && s.hasBundle() {
		s.secure, o.from["secure"] = true, "the data directory"
	}
}

// joinInviter makes a node with a token join the node that issued it, unless --join is given.
func (s *settings) joinInviter(cfg *broker.Config) error {
	if s.secureToken == "" {
		return nil
	}
	token, err := invite.Parse(s.secureToken)
	switch {
	case err != nil:
		return fmt.Errorf("--%s: %w", tokenFlag, err)
	case s.secureBundle != "":
		return fmt.Errorf("--%s replaces --secure-bundle: give only one of them", tokenFlag)
	case len(cfg.Join) == 0:
		cfg.Join = []string{token.Gossip}
	}
	return nil
}

// redeem returns the bundle that the token stands for.
func (s *settings) redeem(ctx context.Context) (*pki.Bundle, error) {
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
	return pki.Parse(raw)
}

// applySecure fills in the settings that --secure implies, except those that are given explicitly. The
// files need not exist yet.
func (s *settings) applySecure(cfg *broker.Config) {
	if !s.secured() {
		return
	}
	if len(cfg.Listeners) == 0 {
		cfg.Listeners = []broker.Listener{{Name: broker.ProtocolTLSLogin, Addr: cmp.Or(cfg.KafkaAddr, cli.DefaultBootstrap), Advertise: cfg.AdvertiseKafkaAddr}}
	}
	files := pki.PathsIn(filepath.Join(cfg.DataDir, broker.SecureDir))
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

// checkSecure returns why a secured start would fail, and clears the files that a first start would write.
func (s *settings) checkSecure(cfg *broker.Config) error {
	if !s.secured() {
		return nil
	}
	dir := filepath.Join(cfg.DataDir, broker.SecureDir)
	if _, err := os.Stat(pki.PathsIn(dir).Clients); err == nil {
		return s.checkLaterBundle(dir)
	}
	cfg.KafkaTLS, cfg.ClusterTLS, cfg.GossipKeys, cfg.AdminAccess = broker.KafkaTLS{}, broker.ClusterTLS{}, "", broker.AdminAccess{}
	switch {
	case s.secureToken != "":
		return nil // checking the token would consume it
	case s.secureBundle == "":
		return s.checkSingleNode(cfg)
	}
	_, err := pki.Read(s.secureBundle)
	return err
}

// errNotAlone rejects --secure alone on a node that must share its bundle with others.
var errNotAlone = errors.New("--secure alone is for a new single node: generate a bundle with 'chronik secure init' and give it to each node as --secure-bundle, or invite this node into a secured cluster with 'chronik secure invite'")

// checkSingleNode returns an error unless the node can only be the first of a new cluster.
func (s *settings) checkSingleNode(cfg *broker.Config) error {
	_, err := os.Stat(filepath.Join(cfg.DataDir, broker.IdentityFile))
	if err == nil || len(cfg.Join) > 0 || cfg.Expect > 1 {
		return errNotAlone
	}
	return nil
}

// serveSecured is serve for a node that may have to be secured.
func (s *settings) serveSecured(ctx context.Context, cfg broker.Config, out io.Writer, begin time.Time) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if err := s.openSecure(ctx, &cfg); err != nil {
		return err
	}
	return serve(ctx, cfg, out, begin)
}

// openSecure writes the files of a secured node, and renews its certificates until ctx ends.
func (s *settings) openSecure(ctx context.Context, cfg *broker.Config) error {
	if !s.secured() {
		return nil
	}
	first, err := s.firstBundle(ctx, cfg)
	if err != nil {
		return err
	}
	node, err := pki.Open(filepath.Join(cfg.DataDir, broker.SecureDir), first, hostsOf(cfg))
	if err == nil && first == nil {
		err = s.offerBundle(node, &cfg.Logger)
	}
	if err != nil {
		return err
	}
	bundle, err := node.Bundle().Encode()
	if err != nil {
		return err
	}
	cfg.Bundle, cfg.FirstUser, cfg.FirstUserSeed = metafsm.Secret(bundle), node.Bundle().FirstUser(), node.Bundle().FirstUserSeed()
	cfg.Rotation = node
	go node.Keep(ctx, func(err error) {
		if err != nil {
			cfg.Logger.Error().Err(err).Msg("the node's certificates could not be renewed")
			return
		}
		cfg.Logger.Info().Msg("the node's certificates were renewed")
	})
	return nil
}

// firstBundle returns the bundle for a node's first secured start, and nil at later starts.
func (s *settings) firstBundle(ctx context.Context, cfg *broker.Config) (*pki.Bundle, error) {
	switch {
	case s.hasBundle():
		return nil, nil
	case s.secureToken != "":
		given, err := s.redeem(ctx)
		if err != nil {
			return nil, fmt.Errorf("--%s: %w", tokenFlag, err)
		}
		return given, nil
	case s.secureBundle != "":
		given, err := pki.Read(s.secureBundle)
		if err != nil {
			return nil, fmt.Errorf("--secure-bundle: %w", err)
		}
		return given, nil
	}
	if err := s.checkSingleNode(cfg); err != nil {
		return nil, err
	}
	dir := filepath.Join(cfg.DataDir, broker.SecureDir)
	to, err := firstUserEndpoint(cfg, pki.PathsIn(dir))
	if err != nil {
		return nil, err
	}
	made, err := pki.Generate(dir, pki.FirstAdmin, to)
	if err != nil {
		return nil, err
	}
	cfg.Logger.Info().Str("file", made.Client).Msg("this node is secured; the file has the first user's client settings")
	return made.Secrets, nil
}

// offerBundle handles --secure-bundle and --secure-token on a node that already has a bundle.
// A successor begins a rotation, and an unrelated bundle is an error.
func (s *settings) offerBundle(node *pki.Node, log *zerolog.Logger) error {
	if s.secureToken != "" {
		log.Warn().Msg("--" + tokenFlag + " is ignored because the data directory already has a bundle; to replace that, see 'chronik secure rotate'")
	}
	given, err := s.laterBundle()
	if given != nil {
		err = node.Offer(given)
	}
	switch {
	case err == nil:
		return node.Sync()
	case given == nil, errors.Is(err, pki.ErrReplaced):
		log.Warn().Err(err).Str("file", s.secureBundle).Msg("--secure-bundle is ignored; the node uses the bundle in its data directory")
		return nil
	}
	return fmt.Errorf("--secure-bundle %s: %w", s.secureBundle, err)
}

// laterBundle reads --secure-bundle after the first start, when its file may have been deleted.
func (s *settings) laterBundle() (*pki.Bundle, error) {
	if s.secureBundle == "" {
		return nil, nil
	}
	given, err := pki.Read(s.secureBundle)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	return given, err
}

// checkLaterBundle returns the error with which offerBundle would stop a start.
func (s *settings) checkLaterBundle(dir string) error {
	node, err := pki.Load(dir)
	if err != nil {
		return err
	}
	if given, _ := s.laterBundle(); given != nil { // an unreadable file is only a warning
		if err := node.Check(given); err != nil && !errors.Is(err, pki.ErrReplaced) {
			return fmt.Errorf("--secure-bundle %s: %w", s.secureBundle, err)
		}
	}
	return nil
}

// firstUserEndpoint returns how the first user connects from this machine: to the first SASL_SSL
// listener, or else to the first one that comes closest to it.
func firstUserEndpoint(cfg *broker.Config, files pki.Paths) (pki.Endpoint, error) {
	preferred := []string{broker.ProtocolTLSLogin, broker.ProtocolLogin, broker.ProtocolTLS}
	rank := func(l broker.Listener) int {
		if i := slices.Index(preferred, cmp.Or(l.Protocol, l.Name)); i >= 0 {
			return i
		}
		return len(preferred)
	}
	l := slices.MinFunc(cfg.Listeners, func(a, b broker.Listener) int { return rank(a) - rank(b) })
	to := pki.Endpoint{Brokers: cmp.Or(l.Advertise, l.Addr), Protocol: "PLAINTEXT", Mechanisms: cfg.Login.Mechanisms}
	if i := rank(l); i < len(preferred) {
		to.Protocol = preferred[i]
	}
	host, port, err := net.SplitHostPort(to.Brokers)
	if ip := net.ParseIP(host); err == nil && (host == "" || ip != nil && ip.IsUnspecified()) {
		to.Brokers = net.JoinHostPort("localhost", port)
	}
	for _, own := range []string{cfg.KafkaTLS.Cert, cfg.AdminAccess.Cert} {
		if own != "" && own != files.Clients {
			if err := to.Trust(own); err != nil {
				return to, fmt.Errorf("read the node's own certificate: %w", err)
			}
		}
	}
	return to, nil
}

// hostsOf returns the names and addresses by which others reach the node.
func hostsOf(cfg *broker.Config) []string {
	addrs := []string{cfg.AdminAddr, cfg.RaftAddr, cfg.AdvertiseRaftAddr}
	for _, l := range cfg.Listeners {
		addrs = append(addrs, l.Addr, l.Advertise)
	}
	hosts := slices.DeleteFunc(slices.Clone(cfg.AdminNames), func(name string) bool { return name == "*" })
	hosts = append(hosts, cli.Hosts(addrs)...)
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
