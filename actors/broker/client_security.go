package broker

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"chronik/actors/serve/audit"
	"chronik/actors/serve/certs"
	"chronik/actors/serve/conn"
	"chronik/actors/serve/sasl/oauth"
)

// Listener protocols, by Kafka's names.
const (
	ProtocolPlain = "PLAINTEXT"
	ProtocolTLS   = "SSL"
	// With SASL authentication.
	ProtocolLogin    = "SASL_PLAINTEXT"
	ProtocolTLSLogin = "SASL_SSL"
)

// protocols lists all listener protocols.
var protocols = []string{ProtocolPlain, ProtocolTLS, ProtocolLogin, ProtocolTLSLogin}

// KafkaTLS holds the PEM files of the listeners with the protocols SSL and SASL_SSL. They are
// reloaded when they change.
type KafkaTLS struct {
	Cert, Key string // the node's certificate chain and key
	// ClientCA holds the CAs of client certificates. If it is set, clients need a certificate, unless
	// ClientsOptional admits those without one as ANONYMOUS.
	ClientCA        string
	ClientsOptional bool
	// Principals are rules that map a certificate's subject to a user name, like Kafka's
	// ssl.principal.mapping.rules. Default: the subject itself.
	Principals string
	// ClientCRL holds certificate revocation lists of the CAs in ClientCA, in PEM or DER.
	ClientCRL string
}

// ProtocolsOf sets the protocols of listeners from NAME:PROTOCOL pairs, as in Kafka's
// listener.security.protocol.map.
func ProtocolsOf(listeners []Listener, pairs []string) error {
	for _, pair := range pairs {
		name, protocol, _ := strings.Cut(pair, ":")
		i := slices.IndexFunc(listeners, func(l Listener) bool { return l.Name == name })
		if i < 0 {
			return fmt.Errorf("listener-protocols: %q is not defined in listeners", name)
		}
		listeners[i].Protocol = strings.ToUpper(protocol)
	}
	return nil
}

// ensureProtocol takes a protocol from the listener's name, as Kafka does.
func (l *Listener) ensureProtocol() {
	if l.Protocol == "" {
		l.Protocol = ProtocolPlain
		if slices.Contains(protocols, l.Name) {
			l.Protocol = l.Name
		}
	}
}

func (l *Listener) encrypts() bool {
	return l.Protocol == ProtocolTLS || l.Protocol == ProtocolTLSLogin
}

func (l *Listener) usesSASL() bool {
	return l.Protocol == ProtocolLogin || l.Protocol == ProtocolTLSLogin
}

// validateTLS checks the protocols of the listeners and their TLS settings.
func (c *Config) validateTLS() error {
	encrypted := false
	for i := range c.Listeners {
		l := &c.Listeners[i]
		if !slices.Contains(protocols, l.Protocol) {
			return fmt.Errorf("listener %s: protocol %q is not one of %s", l.Name, l.Protocol, strings.Join(protocols, ", "))
		}
		encrypted = encrypted || l.encrypts()
	}
	f := &c.KafkaTLS
	switch {
	case encrypted && (f.Cert == "" || f.Key == ""):
		return errors.New("an SSL or SASL_SSL listener needs kafka-tls-cert and kafka-tls-key")
	case !encrypted && *f != (KafkaTLS{}):
		return errors.New("kafka-tls settings have no effect without an SSL or SASL_SSL listener, such as --listeners SSL://0.0.0.0:9093")
	case f.ClientCA == "" && (f.ClientsOptional || f.Principals != "" || f.ClientCRL != ""):
		return errors.New("kafka-tls-client-optional, kafka-tls-client-crl and kafka-tls-principals have no effect without kafka-tls-client-ca")
	}
	_, err := certs.ParseRules(f.Principals)
	_, versionErr := c.tlsMinVersion()
	return errors.Join(err, versionErr, c.Login.validate())
}

// Login configures authentication on the SASL listeners.
type Login struct {
	// Mechanisms that are enabled. Default: PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 and, with OAuth,
	// OAUTHBEARER.
	Mechanisms []string
	// Lifetime is how long a SASL session lasts until the client must re-authenticate on its
	// connection (connections.max.reauth.ms). Default: unlimited.
	Lifetime time.Duration
	// OAuth selects the tokens that OAUTHBEARER and the admin API accept. Default: none.
	OAuth OAuth
}

func (l *Login) validate() error {
	for _, m := range l.Mechanisms {
		switch known := l.defaultMechanisms(); {
		case slices.Contains(known, m):
		case m == oauth.Mechanism:
			return errors.New("sasl-mechanisms: OAUTHBEARER requires oauth-jwks, oauth-issuer and oauth-audience")
		default:
			return fmt.Errorf("sasl-mechanisms: %q is not one of %s", m, strings.Join(known, ", "))
		}
	}
	if l.Lifetime < 0 || l.Lifetime > 0 && l.Lifetime < minLifetime {
		return fmt.Errorf("sasl-lifetime must be %v or more", minLifetime)
	}
	return l.OAuth.Validate()
}

// minLifetime leaves clients time to re-authenticate before their session expires.
const minLifetime = 2 * time.Second

// clientTLS returns a listener's TLS configuration, or nil if it does not use TLS.
func (b *Broker) clientTLS(l *Listener) *conn.TLS {
	if !l.encrypts() {
		return nil
	}
	t := &conn.TLS{Config: b.certs.clients.Config(), Track: b.certs.clients.Track}
	t.Authenticated = func(from net.Addr, name string, err error) {
		b.audit.Authenticated(audit.Authentication{Via: audit.ViaTLS, Mechanism: audit.Certificate, Principal: name, From: from.String(), Err: err})
	}
	if !l.usesSASL() { // otherwise SASL determines the user
		t.UserOf = b.userOf
	}
	return t
}

// userOf returns the name of the user that a certificate belongs to.
func (b *Broker) userOf(c *x509.Certificate) (string, error) {
	subject, err := certs.Subject(c.RawSubject)
	if err != nil {
		return "", err
	}
	return b.certs.rules.Name(subject)
}
