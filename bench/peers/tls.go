package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/bench"
)

// encryption is the TLS 1.3 setup of both systems and their clients, with one shared certificate.
type encryption struct {
	file   string // certificate and key as PEM
	client *tls.Config
}

// encrypt makes a certificate for this machine in a directory.
func encrypt(dir string) (*encryption, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "peers"}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(48 * time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: true, BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		return nil, err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	cert := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	e := &encryption{file: filepath.Join(dir, "node.pem"), client: &tls.Config{RootCAs: x509.NewCertPool()}}
	e.client.RootCAs.AppendCertsFromPEM(cert)
	return e, os.WriteFile(e.file, append(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), cert...), 0o600)
}

// reached configures a job's clients for TLS, if it is enabled.
func (e *encryption) reached(c bench.Config) bench.Config {
	if e != nil {
		c.Client = []kgo.Opt{kgo.DialTLSConfig(e.client)}
		c.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			return (&tls.Dialer{Config: e.client}).DialContext(ctx, "tcp", addr)
		}
	}
	return c
}

// flags are those of a chronik node.
func (e *encryption) flags() []string {
	if e == nil {
		return nil
	}
	return []string{"--listeners", "SSL://127.0.0.1:0", "--kafka-tls-cert", e.file, "--kafka-tls-key", e.file}
}

// kafka adds the settings of a Kafka node, whose listener keeps its name.
func (e *encryption) kafka(all map[string]string) {
	if e != nil {
		all["listener.security.protocol.map"] = "CONTROLLER:PLAINTEXT,PLAINTEXT:SSL"
		for _, store := range []string{"keystore", "truststore"} {
			all["ssl."+store+".type"], all["ssl."+store+".location"] = "PEM", e.file
		}
	}
}
