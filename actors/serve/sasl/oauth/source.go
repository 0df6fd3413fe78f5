package oauth

import (
	"context"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"

	"github.com/go-jose/go-jose/v4"

	"chronik/protocol/text"
)

// Limits of a JWKS.
const (
	jwksBytesMax = 1 << 20
	rsaBitsMin   = 2048
)

// source loads a JWKS document.
type source func(ctx context.Context) ([]byte, error)

func fileSource(path string) source {
	return func(context.Context) ([]byte, error) {
		f, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		raw, err := readLimited(f)
		if err != nil {
			return nil, err
		}
		return text.Decode(raw)
	}
}

// urlSource reads the CA file for every request, so that it can be replaced without a restart.
func urlSource(url, caFile string) source {
	return func(ctx context.Context) ([]byte, error) {
		client, err := NewHTTPClient(caFile)
		if err != nil {
			return nil, err
		}
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
		if err != nil {
			return nil, err
		}
		req.Header.Set("Accept", "application/json, application/jwk-set+json")
		resp, err := client.Do(req)
		if err != nil {
			return nil, err
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return nil, fmt.Errorf("HTTP status %d instead of 200 (redirects are not followed)", resp.StatusCode)
		}
		return readLimited(resp.Body)
	}
}

// NewHTTPClient returns a client for a provider's endpoints. It follows no redirect and keeps no
// idle connection. It trusts the CAs in a PEM file, or the system's CAs if caFile is empty.
func NewHTTPClient(caFile string) (*http.Client, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if caFile != "" {
		raw, err := os.ReadFile(caFile)
		if err == nil {
			raw, err = text.Decode(raw)
		}
		if err != nil {
			return nil, err
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(raw) {
			return nil, fmt.Errorf("%s contains no PEM certificate", caFile)
		}
	}
	return &http.Client{
		Transport:     &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: config, DisableKeepAlives: true, MaxResponseHeaderBytes: 64 << 10},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}, nil
}

func readLimited(r io.Reader) ([]byte, error) {
	raw, err := io.ReadAll(io.LimitReader(r, jwksBytesMax+1))
	if err == nil && len(raw) > jwksBytesMax {
		err = fmt.Errorf("the document exceeds %d bytes", jwksBytesMax)
	}
	return raw, err
}

// parseKeys returns the public signature keys of a JWKS. It skips all other keys, as RFC 7517
// recommends. An empty list is valid: the issuer has withdrawn all its keys.
func parseKeys(raw []byte) ([]jose.JSONWebKey, error) {
	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if err := json.Unmarshal(raw, &set); err != nil || set.Keys == nil {
		return nil, errors.New(`the document is not a JWKS, a JSON object with a "keys" array; an OIDC discovery document names the JWKS in jwks_uri`)
	}
	var keys []jose.JSONWebKey
	for _, item := range set.Keys {
		var key jose.JSONWebKey
		if key.UnmarshalJSON(item) != nil || key.Use != "" && key.Use != "sig" {
			continue
		}
		key = key.Public() // invalid for a symmetric key
		if r, ok := key.Key.(*rsa.PublicKey); !key.Valid() || ok && r.N.BitLen() < rsaBitsMin {
			continue
		}
		keys = append(keys, key)
	}
	return keys, nil
}
