package pki

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"chronik/wal/vfs"
)

// FirstAdmin is the default name of a secured cluster's first user.
const FirstAdmin = "admin"

// Generated is a generated bundle with its first user and the paths of its files.
type Generated struct {
	Secrets *Bundle `json:"-"`

	User       string `json:"user"`
	Password   string `json:"password"`
	Bundle     string `json:"bundle"`
	Authority  string `json:"authority"`
	Client     string `json:"client"`
	Librdkafka string `json:"librdkafka"`
}

// FilesIn returns the paths of a bundle's files in dir.
func FilesIn(dir, admin string) (*Generated, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	return &Generated{
		User: admin, Bundle: PathsIn(dir).Bundle, Authority: PathsIn(dir).Authority,
		Client: filepath.Join(dir, admin+".properties"), Librdkafka: filepath.Join(dir, admin+".librdkafka.properties"),
	}, nil
}

// Generate generates a bundle and writes its client files. The caller writes the bundle last:
// the password is stored only in the client files.
func Generate(dir, admin string, to Endpoint) (*Generated, error) {
	f, err := FilesIn(dir, admin)
	if err != nil {
		return nil, err
	}
	f.Password = rand.Text()
	if f.Secrets, err = New(admin, f.Password); err != nil {
		return nil, err
	}
	return f, f.WriteClientFiles(to)
}

// WriteClientFiles writes the CA certificate and the first user's client files for an endpoint.
func (f *Generated) WriteClientFiles(to Endpoint) error {
	if err := vfs.MkdirAllDurable(vfs.OS(), filepath.Dir(f.Bundle)); err != nil {
		return err
	}
	caPath := f.Authority
	if trusted := f.Secrets.TrustFile(to); trusted != nil {
		caPath = filepath.Join(filepath.Dir(f.Bundle), "truststore.pem")
		if err := Write(caPath, trusted); err != nil {
			return err
		}
	}
	return errors.Join(
		Write(f.Authority, f.Secrets.Authority()),
		Write(f.Client, f.Secrets.ClientFile(to, f.Password)),
		Write(f.Librdkafka, f.Secrets.LibrdkafkaFile(to, f.Password, caPath)),
	)
}

// Endpoint is the listener that a client file points to.
type Endpoint struct {
	Brokers  string
	Protocol string // Kafka's security.protocol; default SASL_SSL
	// Mechanisms are the enabled SASL mechanisms; default all.
	Mechanisms []string
	// trusted is PEM that the client trusts in addition to the cluster CA.
	trusted []byte
}

// Trust makes the client trust the chain in a PEM file, for a node that presents the operator's
// own certificate. Private keys in the file are skipped.
func (e *Endpoint) Trust(path string) error {
	raw, err := os.ReadFile(path)
	for block, rest := pem.Decode(raw); block != nil; block, rest = pem.Decode(rest) {
		if cert := pem.EncodeToMemory(block); block.Type == certBlock && !bytes.Contains(e.trusted, cert) {
			e.trusted = append(e.trusted, cert...)
		}
	}
	return err
}

func (e *Endpoint) header() string {
	return fmt.Sprintf("bootstrap.servers=%s\nsecurity.protocol=%s\n", e.Brokers, cmp.Or(e.Protocol, "SASL_SSL"))
}

// mechanism returns the first of the preferred mechanisms that is enabled.
func (e *Endpoint) mechanism(preferred ...string) string {
	at := slices.IndexFunc(preferred, func(m string) bool { return slices.Contains(e.Mechanisms, m) })
	return preferred[max(at, 0)]
}

// ClientFile returns the first user's properties file for Java clients and chronik commands.
// It refers to no other file.
func (b *Bundle) ClientFile(to Endpoint, password string) []byte {
	trusted := strings.TrimSpace(string(slices.Concat(b.Authority(), to.trusted)))
	return fmt.Appendf(nil, `%ssasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="%s" password="%s";
ssl.truststore.type=PEM
ssl.truststore.certificates=%s
`, to.header(), b.rest.Admin, password, strings.ReplaceAll(trusted, "\n", "\\n\\\n"))
}

// LibrdkafkaFile returns the same settings for clients based on librdkafka, which read the
// trusted certificates from the file at caPath.
func (b *Bundle) LibrdkafkaFile(to Endpoint, password, caPath string) []byte {
	mechanism := to.mechanism("SCRAM-SHA-512", "SCRAM-SHA-256")
	if cmp.Or(to.Protocol, "SASL_SSL") == "SASL_SSL" {
		// SCRAM fails with librdkafka before 2.6.1, which repeats its nonce. TLS protects the password.
		mechanism = to.mechanism("PLAIN", "SCRAM-SHA-512", "SCRAM-SHA-256")
	}
	return fmt.Appendf(nil, `%ssasl.mechanisms=%s
sasl.username=%s
sasl.password=%s
ssl.ca.location=%s
`, to.header(), mechanism, b.rest.Admin, password, caPath)
}

// TrustFile returns the cluster CA with the operator's own certificates, or nil if there are none.
// They are kept apart from the node's ca.pem, which authenticates other nodes.
func (b *Bundle) TrustFile(to Endpoint) []byte {
	if len(to.trusted) == 0 {
		return nil
	}
	return slices.Concat(b.Authority(), to.trusted)
}
