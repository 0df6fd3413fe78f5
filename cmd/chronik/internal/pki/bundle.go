package pki

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"time"

	"chronik/cluster/metafsm"
	"chronik/protocol/scram"
)

// Bundle holds the secrets that all nodes of a secured cluster share. Its file has three PEM
// blocks: the CA certificate, the CA key, and a JSON object with the rest.
type Bundle struct {
	authority *x509.Certificate
	key       *ecdsa.PrivateKey
	rest      rest
}

type rest struct {
	GossipKey []byte `json:"gossip_key"` // AES
	Admin     string `json:"admin"`      // the first user
	Keys      []keys `json:"keys"`       // of the first user's password
	// Hosts are in the certificate of every node. Earlier versions ignore them.
	Hosts []string `json:"hosts,omitempty"`
	// Former are the bundles that this one replaces, oldest first.
	Former []former `json:"former,omitempty"`
}

// former is what a bundle remembers of a predecessor. None of it authenticates anything.
type former struct {
	Fingerprint string `json:"fingerprint"`
	Seed        []byte `json:"seed"` // decrypts the users in backups of its time
}

type keys struct {
	Mechanism  scram.Mechanism `json:"mechanism"`
	Iterations int             `json:"iterations"`
	Salt       []byte          `json:"salt"`
	StoredKey  []byte          `json:"stored_key"`
	ServerKey  []byte          `json:"server_key"`
}

// Kinds of PEM blocks.
const (
	certBlock = "CERTIFICATE"
	keyBlock  = "PRIVATE KEY"
	restBlock = "CHRONIK CLUSTER"
)

const (
	authorityLife = 20 * 365 * 24 * time.Hour
	// skew is how far the clocks of machines may differ.
	skew = time.Hour
)

// New generates the bundle of a new cluster whose first user has the given name and password.
func New(admin, password string) (*Bundle, error) {
	b := &Bundle{rest: rest{GossipKey: make([]byte, 32), Admin: admin}}
	rand.Read(b.rest.GossipKey)
	for _, m := range scram.Mechanisms() {
		salt := make([]byte, 24)
		rand.Read(salt)
		salted, err := m.Salted(password, salt, scram.MinIterations)
		if err != nil {
			return nil, err
		}
		k := m.KeysOf(salted, salt, scram.MinIterations)
		b.rest.Keys = append(b.rest.Keys, keys{m, k.Iterations, k.Salt, k.StoredKey, k.Server})
	}
	var err error
	if b.key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader); err != nil {
		return nil, err
	}
	now := time.Now()
	// The subject is unique because clients trust two of these CAs during a rotation.
	template := &x509.Certificate{
		SerialNumber: serial(), Subject: pkix.Name{CommonName: "Chronik cluster CA " + rand.Text()[:8]}, IsCA: true, BasicConstraintsValid: true,
		MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign, NotBefore: now.Add(-skew), NotAfter: now.Add(authorityLife),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &b.key.PublicKey, b.key)
	if err != nil {
		return nil, err
	}
	b.authority, err = x509.ParseCertificate(der)
	return b, err
}

// Successor generates the bundle that replaces b. It keeps the first user's name and the hosts.
func (b *Bundle) Successor(password string) (*Bundle, error) {
	next, err := New(b.rest.Admin, password)
	if err != nil {
		return nil, err
	}
	next.rest.Hosts = b.rest.Hosts
	next.rest.Former = append(slices.Clone(b.rest.Former), former{b.Fingerprint(), []byte(b.FirstUserSeed())})
	return next, nil
}

// Fingerprint identifies the bundle by its CA certificate. It is not secret.
func (b *Bundle) Fingerprint() string {
	sum := sha256.Sum256(b.authority.Raw)
	return hex.EncodeToString(sum[:16])
}

// Succeeds reports whether b is the direct successor of old.
func (b *Bundle) Succeeds(old *Bundle) bool {
	n := len(b.rest.Former)
	return n > 0 && b.rest.Former[n-1].Fingerprint == old.Fingerprint()
}

// replaces reports whether old is any of b's predecessors.
func (b *Bundle) replaces(old *Bundle) bool {
	return slices.ContainsFunc(b.rest.Former, func(f former) bool { return f.Fingerprint == old.Fingerprint() })
}

// CA returns the CA certificate.
func (b *Bundle) CA() *x509.Certificate { return b.authority }

func serial() *big.Int {
	n, _ := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 120)) // never fails
	return n.Add(n, big.NewInt(1))
}

// errNoBundle rejects a file without quoting its content, which may be secret.
var errNoBundle = errors.New("the file is incomplete, or not the bundle that 'chronik secure init' or 'chronik secure rotate' wrote")

// Parse reads what Encode has written.
func Parse(raw []byte) (*Bundle, error) {
	b := &Bundle{}
	for {
		block, left := pem.Decode(raw)
		if block == nil {
			break
		}
		raw = left
		var err error
		switch block.Type {
		case certBlock:
			b.authority, err = x509.ParseCertificate(block.Bytes)
		case keyBlock:
			var key any
			key, err = x509.ParsePKCS8PrivateKey(block.Bytes)
			b.key, _ = key.(*ecdsa.PrivateKey)
		case restBlock:
			err = json.Unmarshal(block.Bytes, &b.rest)
		}
		if err != nil {
			return nil, errNoBundle
		}
	}
	if b.authority == nil || b.key == nil || !b.key.PublicKey.Equal(b.authority.PublicKey) || len(b.rest.GossipKey) != 32 || b.rest.Admin == "" || len(b.rest.Keys) == 0 {
		return nil, errNoBundle
	}
	for _, k := range b.rest.Keys {
		if !k.Mechanism.Known() || k.Iterations < scram.MinIterations || k.Iterations > scram.MaxIterations || len(k.StoredKey) != k.Mechanism.Size() || len(k.ServerKey) != k.Mechanism.Size() {
			return nil, errNoBundle
		}
	}
	return b, nil
}

// Encode returns the bundle as a file.
func (b *Bundle) Encode() ([]byte, error) {
	key, err := x509.MarshalPKCS8PrivateKey(b.key)
	if err != nil {
		return nil, err
	}
	more, err := json.Marshal(&b.rest)
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	for _, block := range []*pem.Block{{Type: certBlock, Bytes: b.authority.Raw}, {Type: keyBlock, Bytes: key}, {Type: restBlock, Bytes: more}} {
		if err := pem.Encode(&out, block); err != nil {
			return nil, err
		}
	}
	return out.Bytes(), nil
}

// Authority returns the CA certificate as PEM. Clients must trust it.
func (b *Bundle) Authority() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: certBlock, Bytes: b.authority.Raw})
}

// FirstUser returns the credentials of the cluster's first user.
func (b *Bundle) FirstUser() (out []metafsm.Credential) {
	for _, k := range b.rest.Keys {
		out = append(out, metafsm.NewCredential(b.rest.Admin, &scram.Keys{
			Mechanism: k.Mechanism, Iterations: k.Iterations, Salt: k.Salt, StoredKey: k.StoredKey, Server: k.ServerKey,
		}))
	}
	return out
}

// FirstUserSeed returns the seed that the metadata store with the first user. It shows that the
// user comes from this bundle.
func (b *Bundle) FirstUserSeed() metafsm.Secret {
	seed := hmac.New(sha256.New, b.rest.GossipKey)
	seed.Write([]byte("first user"))
	return metafsm.Secret(seed.Sum(nil))
}

// SetHosts sets the names and addresses that every node's certificate includes, such as those of
// a load balancer or a Kubernetes service. It fails if a certificate cannot hold them.
func (b *Bundle) SetHosts(hosts []string) error {
	if _, err := b.issue(namesOf(hosts)); err != nil {
		return err
	}
	b.rest.Hosts = hosts
	return nil
}

// Admin returns the name of the first user.
func (b *Bundle) Admin() string { return b.rest.Admin }

// nodeLife is how long a node's certificates are valid. They are renewed after half of that.
const nodeLife = 90 * 24 * time.Hour

// issue returns a certificate with its key as PEM, for a node with these names.
func (b *Bundle) issue(hosts names) ([]byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	now := time.Now()
	end := now.Add(nodeLife)
	if b.authority.NotAfter.Before(end) {
		end = b.authority.NotAfter
	}
	if !now.Before(end) {
		return nil, fmt.Errorf("the cluster CA expired at %s: generate a new bundle", end.UTC().Format(time.DateTime))
	}
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
		SerialNumber: serial(), Subject: pkix.Name{CommonName: "chronik node"}, NotBefore: now.Add(-skew), NotAfter: end,
		DNSNames: hosts.dns, IPAddresses: hosts.ips, KeyUsage: x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}, b.authority, &key.PublicKey, b.key)
	if err != nil {
		return nil, err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	out := pem.EncodeToMemory(&pem.Block{Type: certBlock, Bytes: der})
	return append(out, pem.EncodeToMemory(&pem.Block{Type: keyBlock, Bytes: private})...), nil
}
