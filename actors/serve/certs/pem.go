package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"chronik/protocol/text"
)

// fileBytesMax is the size limit of a certificate, key, CA or CRL file.
const fileBytesMax = 32 << 20

func readFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	raw, err := io.ReadAll(io.LimitReader(f, fileBytesMax+1))
	if len(raw) > fileBytesMax {
		return nil, fmt.Errorf("%s is larger than the limit of %d MiB", path, fileBytesMax>>20)
	}
	return raw, err
}

var errNotPEM = errors.New("it is not a PEM file; convert DER with 'openssl x509' or 'openssl pkey', and PKCS #12 with 'openssl pkcs12'")

// pemBlocks returns all blocks of a file. Unlike [pem.Decode], it does not skip corrupt ones.
func pemBlocks(raw []byte) (blocks []*pem.Block, err error) {
	const begin = "-----BEGIN"
	raw = text.PEM(raw)
	rest := raw
	for {
		var block *pem.Block
		if block, rest = pem.Decode(rest); block == nil {
			break
		}
		blocks = append(blocks, block)
	}
	begun := 0
	for line := range bytes.Lines(raw) {
		if bytes.HasPrefix(line, []byte(begin)) {
			begun++
		}
	}
	switch rest = bytes.TrimSpace(rest); {
	case begun > len(blocks), len(rest) > 0 && strings.HasPrefix(begin, string(rest)):
		return nil, errors.New("a PEM block is truncated or corrupt; write the file again")
	case len(blocks) == 0:
		return nil, errNotPEM
	}
	return blocks, nil
}

// parsePair returns a certificate with its key, and its parsed chain.
func (f *Files) parsePair(cert, key []byte) (pair tls.Certificate, chain []*x509.Certificate, err error) {
	if _, err := pemBlocks(cert); err != nil {
		return pair, nil, fmt.Errorf("%s: %w", f.Cert, err)
	}
	blocks, err := pemBlocks(key)
	if err != nil {
		return pair, nil, fmt.Errorf("%s: %w", f.Key, err)
	}
	if pair, err = tls.X509KeyPair(text.PEM(cert), text.PEM(key)); err != nil {
		for _, b := range blocks {
			if b.Type == "ENCRYPTED PRIVATE KEY" || strings.Contains(b.Headers["Proc-Type"], "ENCRYPTED") {
				return pair, nil, fmt.Errorf("the private key in %[1]s is encrypted, and a node takes no passphrase; decrypt it with 'openssl pkey -in %[1]s -out NEW.key'", f.Key)
			}
		}
		return pair, nil, fmt.Errorf("%s with %s: %w", f.Cert, f.Key, err)
	}
	for i, der := range pair.Certificate {
		c, err := x509.ParseCertificate(der)
		if err != nil {
			return pair, nil, fmt.Errorf("%s: certificate %d: %w", f.Cert, i+1, err)
		}
		chain = append(chain, c)
	}
	return pair, chain, nil
}

// parseCAs returns the certificates of a CA file. It skips those that Go cannot parse, which
// operating systems' bundles contain.
func parseCAs(path string, raw []byte) (cas []*x509.Certificate, err error) {
	blocks, err := pemBlocks(raw)
	if err != nil {
		return nil, fmt.Errorf("%s holds no certificate that can be used: %w", path, err)
	}
	for _, b := range blocks {
		if c, err := x509.ParseCertificate(b.Bytes); err == nil && b.Type == "CERTIFICATE" {
			cas = append(cas, c)
		}
	}
	if len(cas) == 0 {
		return nil, fmt.Errorf("%s holds no certificate", path)
	}
	return cas, nil
}

func poolOf(certs []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range certs {
		pool.AddCert(c)
	}
	return pool
}
