package broker

import (
	"slices"

	"chronik/actors/health/doctor"
)

// weaknesses collects the node's security problems for the doctor. It runs every second and must
// not block. Each source returns nothing on a cluster that is not secured at all.
func (b *Broker) weaknesses() []doctor.Weakness {
	return slices.Concat(
		b.cfg.exposures(),
		b.rotationWeaknesses(),
		b.accessWeaknesses(),
	)
}

// authenticatesOn reports whether every client of a listener has to authenticate.
func (c *Config) authenticatesOn(l *Listener) bool {
	return l.usesSASL() || l.encrypts() && c.KafkaTLS.ClientCA != "" && !c.KafkaTLS.ClientsOptional
}

// authenticatesAny reports whether the node authenticates clients, operators or peers anywhere.
func (c *Config) authenticatesAny() bool {
	return c.KafkaTLS.ClientCA != "" || c.AdminAccess.Login || c.ClusterTLS.Cert != "" || c.GossipKeys != "" ||
		slices.ContainsFunc(c.Listeners, func(l Listener) bool { return l.usesSASL() })
}

// exposures returns the addresses that a partly secured node leaves unprotected.
func (c *Config) exposures() (out []doctor.Weakness) {
	secured := c.authenticatesAny()
	for i := range c.Listeners {
		l := &c.Listeners[i]
		w := doctor.Weakness{Subject: "listener " + l.Name}
		switch {
		case l.Protocol == ProtocolPlain && (secured || c.KafkaTLS.Cert != ""):
			w.Problem = w.Subject + " is a plaintext listener: it neither encrypts connections nor authenticates clients"
			w.Advice = "move its clients to a SASL_SSL or SSL listener, then remove it from --listeners and restart the node"
		case l.Protocol == ProtocolLogin && (len(c.Login.Mechanisms) == 0 || slices.Contains(c.Login.Mechanisms, "PLAIN")):
			w.Problem = w.Subject + " accepts SASL/PLAIN without TLS: passwords cross the network in plaintext"
			w.Advice = "change its protocol to SASL_SSL, or allow only SCRAM in --sasl-mechanisms"
		case l.Protocol == ProtocolLogin && slices.Contains(c.Login.Mechanisms, "OAUTHBEARER"):
			w.Problem = w.Subject + " accepts SASL/OAUTHBEARER without TLS: tokens cross the network in plaintext"
			w.Advice = "change its protocol to SASL_SSL"
		case secured && !c.authenticatesOn(l):
			w.Problem = w.Subject + " accepts clients that do not authenticate, as User:ANONYMOUS"
			w.Advice = "change its protocol to SASL_SSL, or set --kafka-tls-client-ca without --kafka-tls-client-optional"
		default:
			continue
		}
		out = append(out, w)
	}
	if !secured {
		return out
	}
	return slices.Concat(out, c.adminExposures(), c.peerExposures(), c.crlExposures())
}

// crlExposures reports a CA whose revocations apply to only one of the two servers that trust it.
func (c *Config) crlExposures() []doctor.Weakness {
	k, a := &c.KafkaTLS, &c.AdminAccess
	if k.ClientCA != a.ClientCA || (k.ClientCRL == "") == (a.ClientCRL == "") {
		return nil
	}
	return []doctor.Weakness{{
		Subject: "CRL",
		Problem: "the Kafka listeners and the admin API trust the same client CA, but only one has a CRL: the other accepts revoked certificates",
		Advice:  "restart the node with both --kafka-tls-client-crl and --admin-tls-client-crl",
	}}
}

// protection summarizes the node's security settings for comparison with other nodes.
func (c *Config) protection() doctor.Protection {
	all := func(has func(*Listener) bool) bool {
		return !slices.ContainsFunc(c.Listeners, func(l Listener) bool { return !has(&l) })
	}
	return doctor.ProtectionOf(map[doctor.Safeguard]bool{
		doctor.ClientAuthentication: all(c.authenticatesOn),
		doctor.ClientTLS:            all((*Listener).encrypts),
		doctor.AdminAuthentication:  c.AdminAccess.Login,
		doctor.PeerTLS:              c.ClusterTLS.Cert != "",
		doctor.Revocation:           c.KafkaTLS.ClientCRL != "" || c.AdminAccess.ClientCRL != "",
	})
}

func (c *Config) adminExposures() []doctor.Weakness {
	w := doctor.Weakness{Subject: "admin API"}
	switch {
	case !c.AdminAccess.Login:
		w.Problem = "the admin API does not require authentication: anyone who reaches --admin-addr has the permissions of User:ANONYMOUS, which are unlimited unless ACLs apply"
		w.Advice = "restart the node with --admin-login, --admin-tls-cert and --admin-tls-key"
	case c.AdminAccess.Cert == "":
		w.Subject = "admin API without TLS"
		w.Problem = "the admin API requires authentication without TLS: credentials cross the network in plaintext"
		w.Advice = "restart the node with --admin-tls-cert and --admin-tls-key"
	default:
		return nil
	}
	return []doctor.Weakness{w}
}

func (c *Config) peerExposures() (out []doctor.Weakness) {
	if c.ClusterTLS.Optional {
		out = append(out, doctor.Weakness{
			Subject: "optional cluster TLS",
			Problem: "--cluster-tls-optional is on: anyone who reaches --raft-addr or --gossip-addr can act as a node without a certificate or key",
			Advice:  "when all nodes have certificates and gossip keys, restart them one at a time without --cluster-tls-optional",
		})
	}
	if c.ClusterTLS.Cert == "" {
		out = append(out, doctor.Weakness{
			Subject: "peer links",
			Problem: "links between nodes are neither encrypted nor authenticated: anyone who reaches --raft-addr can act as a node",
			Advice:  "restart the nodes one at a time with --cluster-tls-cert, --cluster-tls-key, --cluster-tls-ca and --cluster-tls-optional, then again without the last",
		})
	}
	if c.GossipKeys == "" {
		out = append(out, doctor.Weakness{
			Subject: "gossip",
			Problem: "gossip is neither encrypted nor authenticated: anyone who reaches --gossip-addr can announce nodes and addresses",
			Advice:  "restart the nodes one at a time with --gossip-keys and --cluster-tls-optional, then again without the last",
		})
	}
	return out
}
