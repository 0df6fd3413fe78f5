package broker

import (
	"context"
	"errors"

	"github.com/prometheus/client_golang/prometheus"

	"chronik/actors/health/doctor"
	"chronik/actors/serve/certs"
)

// certificates are those that the node shows, by whom; nil where it does not encrypt.
type certificates struct {
	clients, nodes, admin *certs.Store
	rules                 certs.Rules // for the names of clients that show one
}

func openCertificates(cfg *Config) (c certificates, err error) {
	var errs [4]error
	c.clients, errs[0] = cfg.KafkaTLS.open()
	c.nodes, errs[1] = cfg.ClusterTLS.open()
	c.admin, errs[2] = cfg.AdminAccess.open()
	c.rules, errs[3] = certs.ParseRules(cfg.KafkaTLS.Principals)
	return c, errors.Join(errs[:]...)
}

// shown is a certificate with what people are told about it.
type shown struct {
	*certs.Store
	to        string // who sees it
	subsystem string // of its metric
	flags     string // that name its files
}

// all returns the certificates that there are.
func (c *certificates) all() (out []shown) {
	for _, s := range []shown{
		{c.clients, "Kafka clients", "conn", "--kafka-tls-cert and --kafka-tls-key"},
		{c.admin, "operators", "admin", "--admin-tls-cert and --admin-tls-key"},
		{c.nodes, "other nodes", "link", "--cluster-tls-cert and --cluster-tls-key"},
	} {
		if s.Store != nil {
			out = append(out, s)
		}
	}
	return out
}

// watchCerts follows the files and tells how long the certificates hold.
func (b *Broker) watchCerts(ctx context.Context) {
	for _, s := range b.certs.all() {
		b.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Namespace: "chronik", Subsystem: s.subsystem, Name: "certificate_expiry_timestamp_seconds",
			Help: "When the certificate that " + s.to + " are shown expires, in seconds since 1970.",
		}, func() float64 { return float64(s.Expires().Unix()) }))
		b.servers.wg.Go(func() { s.Watch(ctx, func(err error) { b.tellCert(s, err) }) })
	}
}

func (b *Broker) tellCert(s shown, err error) {
	if err != nil {
		b.log.Error().Err(err).Msg("the certificate for " + s.to + " stays as it was: its new files cannot be used")
		return
	}
	b.log.Info().Time("expires", s.Expires()).Msg("certificate for " + s.to + " read again")
}

// certFacts tells the doctor of the certificates.
func (b *Broker) certFacts() (out []doctor.Certificate) {
	for _, s := range b.certs.all() {
		c := doctor.Certificate{To: s.to, Flags: s.flags, Expires: s.Expires()}
		if err := s.Problem(); err != nil {
			c.Problem = err.Error()
		}
		out = append(out, c)
	}
	return out
}

// ReloadFiles reads the files of keys and certificates again, so that they can be exchanged
// without a restart. What cannot be used leaves the old ones in force.
func (b *Broker) ReloadFiles() error {
	var errs []error
	if b.cfg.GossipKeys != "" {
		errs = append(errs, b.ReloadGossipKeys())
	}
	for _, s := range b.certs.all() {
		changed, err := s.Reload()
		if changed {
			b.tellCert(s, nil)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// followReload does what Config.Reload asks for until the node stops.
func (b *Broker) followReload() {
	for {
		select {
		case <-b.node.Living.Done():
			return
		case s := <-b.cfg.Reload:
			if b.cfg.GossipKeys == "" && len(b.certs.all()) == 0 {
				b.log.Info().Stringer("signal", s).Msg("there are no files of keys or certificates to read again")
			} else if err := b.ReloadFiles(); err != nil {
				b.log.Error().Err(err).Stringer("signal", s).Msg("not all files of keys and certificates could be read again")
			}
		}
	}
}
