package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
)

// checkOAuth is franz-go's part of ../secured/oauth.
func checkOAuth(ctx context.Context, addr []string) error {
	ca, err := os.ReadFile(os.Getenv("CA"))
	if err != nil {
		return err
	}
	secured.tls = &tls.Config{RootCAs: x509.NewCertPool()}
	secured.tls.RootCAs.AppendCertsFromPEM(ca)
	shared := os.Getenv("SHARED")
	invalid, _ := filepath.Glob(filepath.Join(shared, "*.invalid"))
	if len(invalid) == 0 {
		return errors.New("there are no invalid tokens")
	}
	for _, path := range invalid {
		if err := tokenRejected(ctx, addr, path); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
	}
	summary, err := oauthTraffic(ctx, addr, shared)
	if err == nil {
		fmt.Printf("client franz-go %s with OAUTHBEARER: ok (%s, %d tokens rejected)\n", moduleVersion("github.com/twmb/franz-go"), summary, len(invalid))
	}
	return err
}

// tokenRejected checks both rounds of a rejection. franz-go's own mechanism gives up at the first.
func tokenRejected(ctx context.Context, addr []string, path string) error {
	token, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	stock := oauth.Auth{Token: string(token)}.AsMechanism()
	for want, mechanism := range map[string]sasl.Mechanism{
		"unexpected data in oauth response": stock, kerr.SaslAuthenticationFailed.Message: acknowledging{stock},
	} {
		c, err := newClient(kgo.SeedBrokers(addr...), kgo.SASL(mechanism))
		if err != nil {
			return err
		}
		err = c.Ping(ctx)
		c.Close()
		if err == nil || !strings.Contains(err.Error(), want) {
			return fmt.Errorf("want %q, got %v", want, err)
		}
	}
	return nil
}

// acknowledging answers the broker's challenge as RFC 7628 prescribes.
type acknowledging struct{ sasl.Mechanism }

func (a acknowledging) Authenticate(ctx context.Context, host string) (sasl.Session, []byte, error) {
	_, message, err := a.Mechanism.Authenticate(ctx, host)
	return a, message, err
}

func (acknowledging) Challenge(challenge []byte) (bool, []byte, error) {
	if len(challenge) == 0 {
		return true, nil, nil
	}
	return false, []byte{1}, nil
}

func fetchToken(ctx context.Context) (oauth.Auth, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, os.Getenv("TOKEN_URL")+"?grant_type=client_credentials", http.NoBody)
	if err != nil {
		return oauth.Auth{}, err
	}
	req.SetBasicAuth("clients", os.Getenv("CLIENT_SECRET"))
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return oauth.Auth{}, err
	}
	defer resp.Body.Close()
	var body struct {
		Token string `json:"access_token"`
	}
	err = json.NewDecoder(resp.Body).Decode(&body)
	return oauth.Auth{Token: body.Token}, err
}

func oauthTraffic(ctx context.Context, addr []string, shared string) (string, error) {
	const topic = "ci-oauth-franz-go"
	var renewed atomic.Int64 // authentications minus connections
	dialer := tls.Dialer{Config: secured.tls}
	c, err := kgo.NewClient(kgo.SeedBrokers(addr...), kgo.DefaultProduceTopic(topic), kgo.ConsumeTopics(topic),
		kgo.Dialer(func(ctx context.Context, network, host string) (net.Conn, error) {
			renewed.Add(-1)
			return dialer.DialContext(ctx, network, host)
		}),
		kgo.SASL(oauth.Oauth(func(ctx context.Context) (oauth.Auth, error) {
			renewed.Add(1)
			return fetchToken(ctx)
		})))
	if err != nil {
		return "", err
	}
	defer c.Close()
	count := 0
	for ; !exists(filepath.Join(shared, "stop")); count++ {
		if err := c.ProduceSync(ctx, kgo.StringRecord(strconv.Itoa(count))).FirstErr(); err != nil {
			return "", fmt.Errorf("produce record %d: %w", count, err)
		}
		fetches := c.PollFetches(ctx)
		if records := fetches.Records(); fetches.Err() != nil || len(records) != 1 || string(records[0].Value) != strconv.Itoa(count) {
			return "", fmt.Errorf("consume record %d: got %d records, error %v", count, len(records), fetches.Err())
		}
		if err := os.WriteFile(filepath.Join(shared, "franz-go.started"), nil, 0o600); err != nil {
			return "", err
		}
		time.Sleep(50 * time.Millisecond)
	}
	if renewed.Load() <= 0 {
		return "", errors.New("no connection re-authenticated")
	}
	return fmt.Sprintf("%d records, %d re-authentications", count, renewed.Load()), nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
