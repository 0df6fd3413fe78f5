package broker

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"chronik/actors/health/doctor"
	"chronik/actors/peers/link"
	"chronik/actors/serve/certs"
)

// certificates are the TLS files of the node's servers. Each is nil if that server does not use TLS.
type certificates struct {
	clients, nodes, admin *certs.Store
	rules                 certs.Rules // map client certificates to users
}

func openCertificates(cfg *Config) (c certificates, err error) {
	var errs [4]error
	k, n, a := &cfg.KafkaTLS, &cfg.ClusterTLS, &cfg.AdminAccess
	c.clients, errs[0] = cfg.openTLS("kafka-tls", certs.Files{Cert: k.Cert, Key: k.Key, ClientCA: k.ClientCA, CRL: k.ClientCRL, Optional: k.ClientsOptional})
	c.nodes, errs[1] = cfg.openTLS("cluster-tls-cert, cluster-tls-key or cluster-tls-ca", certs.Files{Cert: n.Cert, Key: n.Key, ClientCA: n.CA, Mutual: true})
	c.admin, errs[2] = cfg.openTLS("admin-tls", certs.Files{Cert: a.Cert, Key: a.Key, ClientCA: a.ClientCA, CRL: a.ClientCRL, Optional: true})
	c.rules, errs[3] = certs.ParseRules(k.Principals)
	return c, errors.Join(errs[:]...)
}

// serverTLS is the TLS files of one server, with their names in messages and metrics.
type serverTLS struct {
	*certs.Store
	to        string // the server's clients
	subsystem string // of its metric
	prefix    string // of its flags
	caFlag    string
}

// all returns the servers that use TLS.
func (c *certificates) all() (out []serverTLS) {
	for _, s := range []serverTLS{
		{c.clients, "Kafka clients", "conn", "--kafka-tls", "--kafka-tls-client-ca"},
		{c.admin, "operators", "admin", "--admin-tls", "--admin-tls-client-ca"},
		{c.nodes, "other nodes", "link", "--cluster-tls", "--cluster-tls-ca"},
	} {
		if s.Store != nil {
			out = append(out, s)
		}
	}
	return out
}

// watchCerts reloads the files when they change, and exports the expiry of the certificates.
func (b *Broker) watchCerts(ctx context.Context) {
	for _, s := range b.certs.all() {
		b.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Namespace: "chronik", Subsystem: s.subsystem, Name: "certificate_expiry_timestamp_seconds",
			Help: "Unix time at which the certificate for " + s.to + ", or one of its intermediates, expires.",
		}, func() float64 { return float64(s.Expires().Unix()) }))
		b.servers.wg.Go(func() { s.Watch(ctx, func(err error) { b.logReload(s, err) }) })
	}
}

func (b *Broker) logReload(s serverTLS, err error) {
	if err != nil {
		b.log.Error().Err(err).Msg("a TLS file for " + s.to + " cannot be used; its previous contents stay in force")
		return
	}
	b.log.Info().Time("expires", s.Expires()).Msg("TLS files for " + s.to + " reloaded")
}

// certFacts describes the TLS files to the doctor.
func (b *Broker) certFacts() (out []doctor.Certificate) {
	for _, s := range b.certs.all() {
		status := s.Status()
		expiry := func(e certs.Expiry, flag string) doctor.Expiry {
			return doctor.Expiry{Subject: e.Subject, At: e.At, Flag: flag}
		}
		c := doctor.Certificate{
			To: s.to, Flags: s.prefix + "-cert and " + s.prefix + "-key", Expires: status.Leaf.NotAfter,
			Flaw:         cmp.Or(b.certFlaw(s.Store, status.Leaf), status.Gap),
			Intermediate: expiry(status.Intermediate, s.prefix+"-cert"), CA: expiry(status.CA, s.caFlag), CRL: expiry(status.CRL, s.prefix+"-client-crl"),
		}
		if err := s.Problem(); err != nil {
			c.Problem = err.Error()
		}
		out = append(out, c)
	}
	return out
}

// certFlaw returns why clients reject a server's certificate, apart from its expiry and its chain.
// The admin API advertises no name to check.
func (b *Broker) certFlaw(store *certs.Store, leaf *x509.Certificate) string {
	if time.Now().Before(leaf.NotBefore) {
		return "is not valid before " + leaf.NotBefore.UTC().Format(time.DateTime) + " UTC"
	}
	switch store {
	case b.certs.nodes:
		if link.CheckName(leaf, b.node.Name, b.net.raftAddr) != nil {
			return "lacks the host of the advertised Raft address " + b.net.raftAddr + " (--advertise-raft-addr)"
		}
	case b.certs.clients:
		for i, l := range b.servers.advertise {
			if b.cfg.Listeners[i].encrypts() && leaf.VerifyHostname(l.Host) != nil {
				return "lacks the name " + l.Host + ", which listener " + l.Name + " advertises"
			}
		}
	}
	return ""
}

// ReloadFiles reloads the key and certificate files, so that they can be replaced without a
// restart. If a file is unusable, its previous contents stay in use.
func (b *Broker) ReloadFiles() error {
	var errs []error
	if b.cfg.GossipKeys != "" {
		errs = append(errs, b.ReloadGossipKeys())
	}
	for _, s := range b.certs.all() {
		changed, err := s.Reload()
		if changed {
			b.logReload(s, nil)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// followReload reloads the files at each signal on Config.Reload until the node stops.
func (b *Broker) followReload() {
	for {
		select {
		case <-b.node.Living.Done():
			return
		case s := <-b.cfg.Reload:
			if b.cfg.GossipKeys == "" && len(b.certs.all()) == 0 {
				b.log.Info().Stringer("signal", s).Msg("no key or certificate files to reload")
			} else if err := b.ReloadFiles(); err != nil {
				b.log.Error().Err(err).Stringer("signal", s).Msg("cannot reload all key and certificate files")
			}
		}
	}
}
