package broker

import (
	"errors"
	"net/http"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	"chronik/actors/serve/httpapi"
	"chronik/actors/serve/sasl"
	"chronik/actors/serve/sasl/oauth"
	"chronik/cluster/authz"
)

// AdminAccess controls who may use AdminAddr. /ready, /serving and /health are always public.
// With the zero value, requests need credentials only if the cluster enforces ACLs and User:ANONYMOUS
// lacks the permission.
type AdminAccess struct {
	// Cert and Key are PEM files that enable TLS. They are reloaded when they change.
	Cert, Key string
	// Login requires authentication with the passwords (HTTP Basic) or tokens of the SASL listeners.
	Login bool
	// ClientCA is a PEM file with the CA of client certificates, which replace the password.
	ClientCA string
	// ClientCRL holds certificate revocation lists of the CAs in ClientCA, in PEM or DER.
	ClientCRL string
}

func (a *AdminAccess) validate() error {
	switch {
	case (a.Cert == "") != (a.Key == ""):
		return errors.New("admin-tls-cert and admin-tls-key must be set together")
	case a.ClientCA != "" && (a.Cert == "" || !a.Login):
		return errors.New("admin-tls-client-ca has no effect without admin-tls-cert and admin-login")
	case a.ClientCRL != "" && a.ClientCA == "":
		return errors.New("admin-tls-client-crl has no effect without admin-tls-client-ca")
	}
	return nil
}

// adminAccess returns the authentication, authorization and auditing of the admin API.
func (b *Broker) adminAccess() (a httpapi.Access) {
	a.Done = func(r *http.Request, user string, status int, body string) {
		b.audit.AdminRequest(r, user, status, httpapi.Handled(r), body)
	}
	if b.certs.admin != nil {
		a.TLS, a.Track = b.certs.admin.Config(), b.certs.admin.Track
	}
	gate := sasl.New(sasl.Options{Image: b.node.Image.Load})
	a.User = func(r *http.Request) (string, error) { return b.adminUser(gate, r) }
	a.Allowed, a.Hidden, a.Permissions = b.adminPermissions(), b.adminHidden, b.adminMay
	if !b.cfg.AdminAccess.Login {
		// The admin API is then treated like a PLAINTEXT listener, but it also accepts credentials.
		a.Anonymous, a.Open = conn.Anonymous, func() bool { return b.authorizer().ExemptsPlaintext() }
	}
	b.countAdminFailures(&a)
	b.announceAdminAccess()
	return a
}

// adminUser authenticates a request.
func (b *Broker) adminUser(gate *sasl.Gate, r *http.Request) (string, error) {
	if r.TLS != nil && len(r.TLS.VerifiedChains) > 0 {
		return b.userOf(r.TLS.VerifiedChains[0][0])
	}
	if token, ok := oauth.Bearer(r.Header.Get("Authorization")); ok {
		return b.bearerUser(r.Context(), token)
	}
	user, password, given := r.BasicAuth()
	if !given {
		return "", httpapi.ErrLogin
	}
	image := b.node.Image.Load()
	if image == nil {
		return "", errors.New("this node is starting and does not know the cluster's users yet; /ready says what it waits for")
	}
	logins := basicLogins(user, password, hasPassword(image))
	for _, l := range logins {
		if gate.Check(r.Context(), r.RemoteAddr, l.user, l.password) == nil {
			return l.user, nil
		}
	}
	gate.Hold(r.Context())
	return logins[0].user, httpapi.ErrLogin
}

// adminPermissions returns the check for DESCRIBE, or ALTER, on the cluster.
func (b *Broker) adminPermissions() func(user string, r *http.Request, change bool) bool {
	return func(user string, r *http.Request, change bool) bool {
		operation := kmsg.ACLOperationDescribe
		if change {
			operation = kmsg.ACLOperationAlter
		}
		var rules *authz.Rules
		if image := b.node.Image.Load(); image != nil {
			rules = image.ACLs()
		}
		return b.authorizer().Allowed(rules, adminClient(user, r), kmsg.ACLResourceTypeCluster, authz.ClusterName).Has(operation)
	}
}
