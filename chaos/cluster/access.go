package cluster

import (
	"crypto/tls"
	"errors"
	"net/http"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// Access holds the credentials for a secured cluster. The zero value is for an unsecured one.
type Access struct {
	TLS            *tls.Config
	User, Password string
	CAFile         string // path of the CA certificate that TLS trusts
}

// Command returns the flags and environment variables with which a chronik command reaches the cluster.
func (a *Access) Command() (flags, env []string) {
	if a.TLS == nil {
		return nil, nil
	}
	return []string{"--tls", "--tls-ca", a.CAFile, "--sasl-user", a.User}, []string{"CHRONIK_SASL_PASSWORD=" + a.Password}
}

// Options returns the options that a Kafka client needs to connect.
func (a *Access) Options() []kgo.Opt {
	if a.TLS == nil {
		return nil
	}
	return []kgo.Opt{kgo.DialTLSConfig(a.TLS), kgo.SASL(scram.Auth{User: a.User, Pass: a.Password}.AsSha512Mechanism())}
}

// Do sends a request to a node's admin API.
func (a *Access) Do(req *http.Request) (*http.Response, error) {
	if a.TLS == nil {
		return http.DefaultClient.Do(req)
	}
	req.URL.Scheme = "https"
	req.SetBasicAuth(a.User, a.Password)
	c := http.Client{Transport: &http.Transport{TLSClientConfig: a.TLS, DisableKeepAlives: true}}
	return c.Do(req)
}

// Access returns what clients need to connect to the nodes.
func (c *Cluster) Access() *Access { return &c.access }

// ExchangeKeys performs the next step of rotating the certificates and gossip keys of a secured
// cluster, and makes all running nodes reload them.
func (c *Cluster) ExchangeKeys() error {
	if c.keys == nil {
		return errors.New("cannot rotate keys: the cluster is not secured")
	}
	if err := c.keys.exchange(); err != nil {
		return err
	}
	c.Reload()
	return nil
}
