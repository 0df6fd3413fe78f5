package pki

import (
	"crypto/rand"
	"errors"
	"path/filepath"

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
