package cluster

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"
)

// lock has what the nodes of a locked cluster show to each other, in files that all of them read:
// an authority, a certificate and gossip keys of its own, which are exchanged again and again.
type lock struct {
	dir        string
	step       int
	authority  *authority // who has made the certificate in use
	former     []byte     // the authority before, as PEM
	key, older string     // of gossip
}

// secure makes a bundle and has the nodes lock the cluster with it.
func (c *Cluster) secure(ctx context.Context) error {
	l := &lock{dir: filepath.Join(c.opts.Dir, "keys"), key: newGossipKey()}
	out, err := exec.CommandContext(ctx, c.opts.Binary, "secure", "init", "--dir", l.dir, "--json").Output()
	if err != nil {
		return fmt.Errorf("secure init: %w", err)
	}
	var made struct{ User, Password, Bundle, Authority string }
	if err := json.Unmarshal(out, &made); err != nil {
		return err
	}
	ca, err := os.ReadFile(made.Authority)
	if err != nil {
		return err
	}
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(ca)
	c.access = Access{TLS: &tls.Config{RootCAs: trusted}, User: made.User, Password: made.Password, CAFile: made.Authority}
	c.opts.Flags = append(slices.Clone(c.opts.Flags), "--secure-bundle", made.Bundle, "--gossip-keys", l.file("gossip"),
		"--cluster-tls-cert", l.file("node"), "--cluster-tls-key", l.file("node"), "--cluster-tls-ca", l.file("trusted"))
	if l.authority, err = newAuthority(); err != nil {
		return err
	}
	c.lock = l
	return errors.Join(l.write("gossip", []byte(l.key)), l.write("trusted", l.authority.pem), l.issue())
}

func (l *lock) file(name string) string { return filepath.Join(l.dir, "exchanged-"+name) }

// write replaces a file at once.
func (l *lock) write(name string, text []byte) error {
	next := l.file(name) + ".new"
	return errors.Join(os.WriteFile(next, text, 0o600), os.Rename(next, l.file(name)))
}

// exchange takes the next step from one set of keys to another. In each of them nodes understand
// those that are one step away.
func (l *lock) exchange() (err error) {
	l.step++
	switch l.step % 3 {
	case 1: // all know the new ones, and use the old ones
		l.older, l.key = l.key, newGossipKey()
		l.former = l.authority.pem
		if l.authority, err = newAuthority(); err != nil {
			return err
		}
		return errors.Join(l.write("gossip", []byte(l.older+"\n"+l.key)), l.write("trusted", bytes.Join([][]byte{l.former, l.authority.pem}, nil)))
	case 2: // all use the new ones
		return errors.Join(l.write("gossip", []byte(l.key+"\n"+l.older)), l.issue())
	}
	return errors.Join(l.write("gossip", []byte(l.key)), l.write("trusted", l.authority.pem))
}

// issue replaces the nodes' certificate.
func (l *lock) issue() error {
	node, err := l.authority.issue()
	if err != nil {
		return err
	}
	return l.write("node", node)
}

func newGossipKey() string {
	key := make([]byte, 32)
	rand.Read(key)
	return base64.StdEncoding.EncodeToString(key)
}

// authority vouches for nodes.
type authority struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
	pem  []byte
}

func template(name string) *x509.Certificate {
	serial, _ := rand.Int(rand.Reader, big.NewInt(1<<62)) // never fails
	return &x509.Certificate{SerialNumber: serial, Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour)}
}

func newAuthority() (*authority, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	t := template(fmt.Sprintf("authority %d", time.Now().UnixNano()))
	t.IsCA, t.BasicConstraintsValid, t.KeyUsage = true, true, x509.KeyUsageCertSign
	der, err := x509.CreateCertificate(rand.Reader, t, t, &key.PublicKey, key)
	if err != nil {
		return nil, err
	}
	cert, err := x509.ParseCertificate(der)
	return &authority{cert, key, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})}, err
}

// issue returns a certificate that is good for every node, with its key.
func (a *authority) issue() ([]byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	t := template("node")
	t.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	der, err := x509.CreateCertificate(rand.Reader, t, a.cert, &key.PublicKey, a.key)
	if err != nil {
		return nil, err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	return append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})...), err
}
