package broker

import (
	"crypto/tls"
	"fmt"
	"path/filepath"
	"strings"

	"chronik/actors/serve/certs"
)

// tlsMinVersion returns the version that TLSMinVersion names.
func (c *Config) tlsMinVersion() (uint16, error) {
	switch strings.TrimPrefix(c.TLSMinVersion, "TLSv") {
	case "", "1.2":
		return tls.VersionTLS12, nil
	case "1.3":
		return tls.VersionTLS13, nil
	}
	return 0, fmt.Errorf("tls-min-version %q is neither 1.2 nor 1.3", c.TLSMinVersion)
}

// bundleCAFile is the file in [SecureDir] with the CA of the node's bundle.
const bundleCAFile = "ca.pem"

// openTLS loads the files of a TLS server, with the settings that all servers share. It returns nil
// if the server has no certificate. setting names the files in an error.
func (c *Config) openTLS(setting string, files certs.Files) (store *certs.Store, err error) {
	if files.Cert == "" {
		return nil, nil
	}
	if files.MinVersion, err = c.tlsMinVersion(); err != nil {
		return nil, err
	}
	files.KnownCAs = []string{c.KafkaTLS.ClientCA, c.AdminAccess.ClientCA, c.ClusterTLS.CA, filepath.Join(c.DataDir, SecureDir, bundleCAFile)}
	if store, err = certs.Open(files); err != nil {
		return nil, fmt.Errorf("%s: %w", setting, err)
	}
	return store, nil
}
