package broker

import (
	"errors"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"chronik/actors/serve/audit"
	"chronik/actors/serve/certs"
	"chronik/actors/serve/httpapi"
	"chronik/cluster/metafsm"
	"chronik/protocol/scram"
)

// basicColonsMax is the largest number of colons in a user name at the admin API.
const basicColonsMax = 16

// basicLogin is one reading of the credentials of HTTP Basic authentication.
type basicLogin struct{ user, password string }

// basicLogins returns the readings to verify, at least one. HTTP Basic joins name and password
// with a colon, and both may contain colons themselves. So each colon that follows the name of an
// existing user gives a reading.
func basicLogins(user, password string, exists func(user string) bool) []basicLogin {
	var all []basicLogin
	next, found := basicLogin{user, password}, true
	for i := 0; found && i <= basicColonsMax; i++ {
		if exists(next.user) {
			all = append(all, next)
		}
		var part string
		part, next.password, found = strings.Cut(next.password, ":")
		next.user += ":" + part
	}
	if len(all) == 0 {
		return []basicLogin{{user, password}} // verified all the same, so that it takes as long
	}
	return all
}

// hasPassword returns a function that reports whether a user has a password in the image.
func hasPassword(image *metafsm.Image) func(user string) bool {
	return func(user string) bool {
		return slices.ContainsFunc(scram.Mechanisms(), func(m scram.Mechanism) bool { return image.Credential(user, m) != nil })
	}
}

// countAdminFailures adds audit records and the metric of failed authentications to a. A request
// without credentials does not count, because browsers begin with one.
func (b *Broker) countAdminFailures(a *httpapi.Access) {
	failed := prometheus.NewCounter(prometheus.CounterOpts{
		Namespace: "chronik", Subsystem: "admin", Name: "failed_logins_total",
		Help: "Passwords, tokens and client certificates that the admin API rejected.",
	})
	b.registry.MustRegister(failed)
	a.CertificateRejected = func(from net.Addr, err error) {
		failed.Inc()
		subject, _ := certs.Rejected(err)
		b.audit.Authenticated(audit.Authentication{Via: audit.ViaAdmin, Mechanism: audit.Certificate, Principal: subject, From: from.String(), Err: err})
	}
	authenticate := a.User
	if authenticate == nil {
		return
	}
	a.User = func(r *http.Request) (string, error) {
		user, err := authenticate(r)
		if errors.Is(err, httpapi.ErrLogin) && r.Header.Get("Authorization") != "" {
			failed.Inc()
		}
		b.auditAdminLogin(r, user, err)
		return user, err
	}
}

// auditAdminLogin records the authentication of a request that has credentials.
func (b *Broker) auditAdminLogin(r *http.Request, user string, err error) {
	a := audit.Authentication{Via: audit.ViaAdmin, Mechanism: audit.Basic, Principal: user, From: r.RemoteAddr, Err: err}
	switch scheme, _, _ := strings.Cut(r.Header.Get("Authorization"), " "); {
	case r.TLS != nil && len(r.TLS.VerifiedChains) > 0:
		a.Mechanism = audit.Certificate
	case scheme == "":
		return
	case strings.EqualFold(scheme, "Bearer"):
		a.Mechanism = audit.Bearer
	}
	if err == httpapi.ErrLogin { //nolint:errorlint // a wrapped one has its own reason
		a.Err = errors.New("invalid credentials")
	}
	b.audit.Authenticated(a)
}

// announceAdminAccess logs what clients of the admin API need. Securing a running cluster turns
// this on at the first restart, also while the plaintext Kafka listener is still open.
func (b *Broker) announceAdminAccess() {
	if a := &b.cfg.AdminAccess; a.Login || a.Cert != "" {
		b.log.Info().Str("addr", b.cfg.AdminAddr).Bool("tls", a.Cert != "").Bool("authentication", a.Login).
			Msg("the admin API and /metrics are secured: configure Prometheus and the chronik commands to match; /ready, /serving and /health stay public")
	}
}
