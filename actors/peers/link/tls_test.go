package link

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/cluster/raft"
)

// authority signs the certificates of a test.
type authority struct {
	t    *testing.T
	key  *ecdsa.PrivateKey
	cert *x509.Certificate
	pool *x509.CertPool
}

func newAuthority(t *testing.T) *authority {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	tmpl := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "test authority"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, tmpl, tmpl, &key.PublicKey, key)
	require.NoError(t, err)
	cert, err := x509.ParseCertificate(der)
	require.NoError(t, err)
	pool := x509.NewCertPool()
	pool.AddCert(cert)
	return &authority{t: t, key: key, cert: cert, pool: pool}
}

// config returns what a node with a certificate for the given names uses.
func (a *authority) config(names ...string) *tls.Config {
	return a.configFor([]x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth}, names...)
}

func (a *authority) configFor(usage []x509.ExtKeyUsage, names ...string) *tls.Config {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(a.t, err)
	tmpl := &x509.Certificate{
		SerialNumber: big.NewInt(2), Subject: pkix.Name{CommonName: "node"}, DNSNames: names,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		ExtKeyUsage: usage,
	}
	der, err := x509.CreateCertificate(rand.Reader, tmpl, a.cert, &key.PublicKey, a.key)
	require.NoError(a.t, err)
	return &tls.Config{
		MinVersion: tls.VersionTLS13, RootCAs: a.pool,
		Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}},
	}
}

func with(c *tls.Config) func(*Options) {
	return func(o *Options) { o.TLS = func() *tls.Config { return c } }
}

// Goal: a guest gets its answer and nothing else, and only where guests are expected.
func TestGuestsNeverBecomePeers(t *testing.T) {
	w, ca := newTown(), newAuthority(t)
	a := w.node(t, "n1", func(o *Options) {
		with(ca.config())(o)
		o.OnGuest = func(_ net.Addr, ticket Ticket) []byte { return ticket[:1] }
	})
	b := w.node(t, "n2", with(ca.config()))
	answer, err := Visit(t.Context(), a.net.opts.Listener.Addr().String(), Ticket{7})
	require.NoError(t, err)
	require.Equal(t, []byte{7}, answer)
	_, err = Visit(t.Context(), b.net.opts.Listener.Addr().String(), Ticket{7})
	require.Error(t, err)

	posing := ca.config()
	posing.NextProtos = []string{guestProtocol}
	c := w.node(t, "n3", with(posing))
	_, err = c.net.Call(t.Context(), "n1", "x", nil)
	require.ErrorIs(t, err, ErrUnreachable)
	_, err = b.net.Call(t.Context(), "n1", "x", nil)
	require.NoError(t, err)
}

func TestTLS(t *testing.T) {
	w, ca := newTown(), newAuthority(t)
	a := w.node(t, "n1", with(ca.config("n1")))
	b := w.node(t, "n2", with(ca.config())) // no names: good for any node
	body := strings.Repeat("z", 3<<20)
	a.post("n2", raft.LaneLog, "one", body, "two")
	await(t, b.frames, "n1:one"+body+"two")
	b.post("n1", raft.LaneLog, "back")
	await(t, a.frames, "n2:back")
	_, err := a.net.CallBulk(t.Context(), "n2", "x", []byte(body))
	require.NoError(t, err)

	// A node that bears a name its certificate does not have.
	c := w.node(t, "n3", with(ca.config("n9")))
	_, err = a.net.Call(t.Context(), "n3", "x", nil)
	require.ErrorIs(t, err, ErrUnreachable)
	require.ErrorContains(t, err, "the certificate is for [n9], not for n3")
	_, err = c.net.Call(t.Context(), "n1", "x", nil)
	require.ErrorIs(t, err, ErrUnreachable)
	require.ErrorContains(t, err, "the certificate is for [n9], not for n3")

	// Another authority, and no certificate at all, and no TLS.
	d := w.node(t, "n4", with(newAuthority(t).config("n4")))
	bare := ca.config()
	bare.Certificates = nil
	e := w.node(t, "n5", with(bare))
	f := w.node(t, "n6", nil)
	g := w.node(t, "n7", with(ca.configFor([]x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}))) // a client's
	for _, n := range []*testNode{d, e, f, g} {
		_, err = n.net.Call(t.Context(), "n1", "x", nil)
		require.ErrorIs(t, err, ErrUnreachable, n.name)
		_, err = a.net.Call(t.Context(), n.name, "x", nil)
		require.ErrorIs(t, err, ErrUnreachable, n.name)
	}
	require.True(t, a.net.peer("n2").up.Load())

	_, err = Start(nil, Options{
		Self: a.net.opts.Self, Listener: a.net.opts.Listener, Resolve: w.resolve, TLS: func() *tls.Config { return &tls.Config{MinVersion: tls.VersionTLS13} },
	})
	require.ErrorContains(t, err, "trusted")
}

// Goal: the nodes of an open cluster get their certificates one after the other, and all reach each
// other all the time; a certificate that is wrong is refused nevertheless.
func TestNodesGetCertificatesOneByOne(t *testing.T) {
	t.Parallel()
	w, ca := newTown(), newAuthority(t)
	both := func(c *tls.Config) func(*Options) {
		return func(o *Options) { with(c)(o); o.PlainToo = true }
	}
	none, first, second, only := w.node(t, "none", nil), w.node(t, "first", both(ca.config())), w.node(t, "second", both(ca.config())), w.node(t, "only", with(ca.config()))
	for _, pair := range [][2]*testNode{{none, first}, {first, second}, {second, only}} {
		for _, way := range [][2]*testNode{pair, {pair[1], pair[0]}} {
			_, err := way[0].net.Call(t.Context(), way[1].name, "x", nil)
			require.NoError(t, err, "%s to %s", way[0].name, way[1].name)
		}
	}
	_, err := none.net.Call(t.Context(), "only", "x", nil)
	require.ErrorIs(t, err, ErrUnreachable)
	wrong := w.node(t, "wrong", both(newAuthority(t).config()))
	_, err = wrong.net.Call(t.Context(), "first", "x", nil)
	require.ErrorIs(t, err, ErrUnreachable)
}

// Goal: a new authority is in force without a restart, for connections that are made from then on.
func TestCertificatesAreExchanged(t *testing.T) {
	t.Parallel()
	w, old, next := newTown(), newAuthority(t), newAuthority(t)
	var now atomic.Pointer[tls.Config]
	now.Store(old.config())
	a := w.node(t, "a", func(o *Options) { o.TLS = now.Load })
	b := w.node(t, "b", with(next.config()))
	_, err := b.net.Call(t.Context(), "a", "x", nil)
	require.ErrorIs(t, err, ErrUnreachable)
	now.Store(next.config())
	require.Eventually(t, func() bool {
		_, err := a.net.Call(t.Context(), "b", "x", nil)
		return err == nil
	}, 4*time.Minute, 5*time.Millisecond)
}

// Goal: a certificate with DNS names is valid for the node at one of those hosts, in both directions,
// and for no other.
func TestCertificatesWithHostNames(t *testing.T) {
	t.Parallel()
	w, ca := newTown(), newAuthority(t)
	byName := func(names ...string) func(*Options) {
		return func(o *Options) {
			with(ca.config(names...))(o)
			o.Resolve = func(name string) (string, bool) {
				addr, ok := w.resolve(name)
				return strings.Replace(addr, "127.0.0.1", "localhost", 1), ok
			}
		}
	}
	a, b := w.node(t, "n1", byName("one.example", "localhost")), w.node(t, "n2", byName("localhost"))
	_, err := a.net.Call(t.Context(), "n2", "x", nil)
	require.NoError(t, err)
	_, err = b.net.Call(t.Context(), "n1", "x", nil)
	require.NoError(t, err)

	web := w.node(t, "n3", byName("www.example"))
	_, err = a.net.Call(t.Context(), "n3", "x", nil)
	require.ErrorContains(t, err, "not for n3 at localhost")
	_, err = web.net.Call(t.Context(), "n1", "x", nil)
	require.ErrorContains(t, err, "not for n3 at localhost")
	require.ErrorContains(t, CheckName(&x509.Certificate{DNSNames: []string{"localhost"}}, "n4", ""), "not announced")
}
