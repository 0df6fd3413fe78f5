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

// keys manages the files with which the nodes of a secured cluster authenticate each other: a CA,
// one certificate shared by all nodes, and the gossip keys. They are rotated repeatedly.
type keys struct {
	dir        string
	step       int
	authority  *authority // issuer of the current certificate
	former     []byte     // previous CA certificate, as PEM
	key, older string     // gossip keys
}

// secure runs "chronik secure init" and adds the flags for a secured cluster to opts.
func (c *Cluster) secure(ctx context.Context, opts *Options) error {
	k := &keys{dir: filepath.Join(opts.Dir, "keys"), key: newGossipKey()}
	out, err := exec.CommandContext(ctx, opts.Binary, "secure", "init", "--dir", k.dir, "--json").Output()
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
	opts.Flags = append(slices.Clone(opts.Flags), "--secure-bundle", made.Bundle, "--gossip-keys", k.file("gossip"),
		"--cluster-tls-cert", k.file("node"), "--cluster-tls-key", k.file("node"), "--cluster-tls-ca", k.file("trusted"))
	if k.authority, err = newAuthority(); err != nil {
		return err
	}
	c.keys = k
	return errors.Join(k.write("gossip", []byte(k.key)), k.write("trusted", k.authority.pem), k.issue())
}

func (k *keys) file(name string) string { return filepath.Join(k.dir, "exchanged-"+name) }

// write replaces a file atomically.
func (k *keys) write(name string, text []byte) error {
	next := k.file(name) + ".new"
	return errors.Join(os.WriteFile(next, text, 0o600), os.Rename(next, k.file(name)))
}

// exchange performs the next of the three rotation steps. Nodes that are one step apart can still
// communicate.
func (k *keys) exchange() (err error) {
	k.step++
	switch k.step % 3 {
	case 1: // trust the new keys, use the old ones
		k.older, k.key = k.key, newGossipKey()
		k.former = k.authority.pem
		if k.authority, err = newAuthority(); err != nil {
			return err
		}
		return errors.Join(k.write("gossip", []byte(k.older+"\n"+k.key)), k.write("trusted", bytes.Join([][]byte{k.former, k.authority.pem}, nil)))
	case 2: // use the new keys
		return errors.Join(k.write("gossip", []byte(k.key+"\n"+k.older)), k.issue())
	}
	return errors.Join(k.write("gossip", []byte(k.key)), k.write("trusted", k.authority.pem))
}

// issue replaces the nodes' certificate.
func (k *keys) issue() error {
	node, err := k.authority.issue()
	if err != nil {
		return err
	}
	return k.write("node", node)
}

func newGossipKey() string {
	key := make([]byte, 32)
	rand.Read(key)
	return base64.StdEncoding.EncodeToString(key)
}

// authority is a CA that issues node certificates.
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

// issue returns a certificate that is valid for every node, followed by its key, as PEM.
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
