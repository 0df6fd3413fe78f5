package main

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"strings"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	xdg "github.com/xdg-go/scram"
)

// secured holds the client settings for a secured cluster. The zero value is for an unsecured one.
var secured struct {
	tls            *tls.Config
	user, password string // empty: the certificate says who it is
}

// loadSecured reads the settings in $SECURED.librdkafka.properties, by librdkafka's names.
func loadSecured() error {
	name := os.Getenv("SECURED")
	if name == "" {
		return nil
	}
	raw, err := os.ReadFile(name + ".librdkafka.properties")
	if err != nil {
		return err
	}
	settings := make(map[string]string)
	for line := range strings.Lines(string(raw)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		settings[key] = value
	}
	ca, err := os.ReadFile(settings["ssl.ca.location"])
	if err != nil {
		return err
	}
	secured.tls = &tls.Config{RootCAs: x509.NewCertPool()}
	if !secured.tls.RootCAs.AppendCertsFromPEM(ca) {
		return fmt.Errorf("%s holds no certificate", settings["ssl.ca.location"])
	}
	if file := settings["ssl.certificate.location"]; file != "" {
		own, err := tls.LoadX509KeyPair(file, settings["ssl.key.location"])
		if err != nil {
			return err
		}
		secured.tls.Certificates = []tls.Certificate{own}
	}
	secured.user, secured.password = settings["sasl.username"], settings["sasl.password"]
	return nil
}

// newClient is kgo.NewClient with the settings in secured.
func newClient(opts ...kgo.Opt) (*kgo.Client, error) {
	if secured.tls != nil {
		opts = append(opts, kgo.DialTLSConfig(secured.tls))
	}
	if secured.user != "" {
		opts = append(opts, kgo.SASL(scram.Auth{User: secured.user, Pass: secured.password}.AsSha512Mechanism()))
	}
	return kgo.NewClient(opts...)
}

// secureSarama has sarama do the same.
func secureSarama(c *sarama.Config) {
	c.Net.TLS.Enable, c.Net.TLS.Config = secured.tls != nil, secured.tls
	if secured.user != "" {
		c.Net.SASL.Enable, c.Net.SASL.User, c.Net.SASL.Password = true, secured.user, secured.password
		c.Net.SASL.Mechanism = sarama.SASLTypeSCRAMSHA512
		c.Net.SASL.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient { return &conversation{} }
	}
}

// conversation is a login of sarama, which leaves SCRAM to others.
type conversation struct{ *xdg.ClientConversation }

// Begin starts the login of a user.
func (c *conversation) Begin(user, password, authzID string) error {
	client, err := xdg.SHA512.NewClient(user, password, authzID)
	if err == nil {
		c.ClientConversation = client.NewConversation()
	}
	return err
}
