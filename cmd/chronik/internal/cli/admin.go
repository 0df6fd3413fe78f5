package cli

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"chronik/cmd/chronik/internal/access"
	"chronik/protocol/adminapi"
)

// Defaults for the admin API.
const (
	DefaultAdmin     = "127.0.0.1:9644"
	DefaultAdminPort = "9644"
	// AdminTimeout bounds one request to the admin API.
	AdminTimeout = 15 * time.Second
	// responseBytesMax limits how much of a response is read.
	responseBytesMax = 64 << 20
)

// AdminFlags are the flags and the client of commands that use the admin API.
type AdminFlags struct {
	Addr string
	JSON bool
	Wait time.Duration // bounds one request; 0 means AdminTimeout

	Access    AccessFlags
	Plaintext bool // use plain HTTP regardless of the TLS settings
}

// Add defines the flags on cmd. jsonUsage is the help text of --json.
func (f *AdminFlags) Add(cmd *cobra.Command, jsonUsage string) {
	cmd.Flags().StringVar(&f.Addr, "admin", "", "admin API of any node, `HOST[:PORT]` (or CHRONIK_ADMIN; default "+DefaultAdmin+")")
	cmd.Flags().BoolVar(&f.JSON, "json", false, jsonUsage)
	cmd.Flags().BoolVar(&f.Plaintext, "admin-plaintext", false,
		"reach the admin API over plain HTTP, credentials included, even if the client settings use TLS (or CHRONIK_ADMIN_PLAINTEXT=true)")
	f.Access.api, f.Access.address = adminAPI, &f.Addr
	f.Access.add(cmd, "admin", "admin-plaintext")
}

// usesPlaintext reports whether the user chose plain HTTP. An explicit --tls overrides the settings
// file and the environment. A file on the command line that lists its admin API overrides the
// environment.
func (f *AdminFlags) usesPlaintext() bool {
	value := os.Getenv(EnvPrefix + "ADMIN_PLAINTEXT")
	if t := f.Access.target; t != nil && (value == "" || t.file.origin == onCommandLine && t.file.Settings[access.AdminServers] != "") {
		value = t.file.Settings[access.AdminPlaintext]
	}
	chosen, _ := strconv.ParseBool(value)
	return f.Plaintext || chosen && !f.Access.TLS
}

// Send sends a request with the command's TLS settings and credentials.
func (f *AdminFlags) Send(req *http.Request, wait time.Duration) (*http.Response, error) {
	if f.Plaintext && f.Access.TLS {
		return nil, Usagef("only one of --tls and --admin-plaintext can be given")
	}
	client, err := f.Access.Client()
	if err != nil {
		return nil, err
	}
	do := client.Do
	if f.usesPlaintext() {
		do = client.DoPlaintext
	}
	resp, err := do(req)
	switch {
	case err == nil:
		return resp, nil
	case errors.Is(err, access.ErrNoTLS), errors.Is(err, access.ErrExposed):
		return nil, fmt.Errorf("cannot use the admin API at %s: %w", req.URL.Host, err)
	}
	if isKafkaPort(req.Context(), req.URL.Host, client, err) {
		return nil, fmt.Errorf("%s is a Kafka port, not the admin API, whose default port is %s; check %s", req.URL.Host, DefaultAdminPort, f.Access.source(adminAPI))
	}
	if why := f.Access.refusal(err); why != "" {
		err = errors.New(why)
	}
	return nil, f.unreachable(req.URL.Host, wait, err)
}

// Get sends a GET request and decodes the response into out.
func (f *AdminFlags) Get(ctx context.Context, path string, out any) error {
	return f.do(ctx, http.MethodGet, path, nil, out)
}

// Delete sends a DELETE request and decodes the response into out.
func (f *AdminFlags) Delete(ctx context.Context, path string, out any) error {
	return f.do(ctx, http.MethodDelete, path, nil, out)
}

// Post sends in as JSON and decodes the response into out.
func (f *AdminFlags) Post(ctx context.Context, path string, in, out any) error {
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	return f.do(ctx, http.MethodPost, path, body, out)
}

// RetryableError is a 503 response: the same request may succeed later.
type RetryableError struct{ error }

// UnreachableError is a request to the admin API that got no response.
type UnreachableError struct{ error }

func (e UnreachableError) Unwrap() error { return e.error }

func (f *AdminFlags) do(ctx context.Context, method, path string, body []byte, out any) error {
	addr, err := f.Address()
	if err != nil {
		return err
	}
	if _, err := f.Access.Client(); err != nil { // before the timeout starts: it may prompt for a password
		return err
	}
	wait := cmp.Or(f.Wait, AdminTimeout)
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, "http://"+addr+path, bytes.NewReader(body))
	if err != nil {
		return Usagef("--admin %q: %w", addr, err)
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := f.Send(req, wait)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	raw, err := io.ReadAll(io.LimitReader(resp.Body, responseBytesMax))
	if err != nil {
		return f.unreachable(addr, wait, err)
	}
	if resp.StatusCode == http.StatusOK {
		if err := decodeResponse(raw, out); err != nil {
			return fmt.Errorf("%s is not the admin API of a Chronik node: %w", addr, err)
		}
		return nil
	}
	if method == http.MethodGet && resp.StatusCode == http.StatusMethodNotAllowed {
		return fmt.Errorf("%s returned %s: it runs an older version or is not a Chronik node; give an upgraded node with --admin", addr, resp.Status)
	}
	var failure struct{ Error string }
	unknown := method == http.MethodGet && resp.StatusCode == http.StatusNotFound // every node serves every GET route
	if json.Unmarshal(raw, &failure) != nil || failure.Error == "" || unknown {
		return fmt.Errorf("%s returned %s: it is not the admin API of a Chronik node; check --admin", addr, resp.Status)
	}
	err = errors.New(failure.Error)
	if resp.StatusCode == http.StatusUnauthorized && f.Access.Made.UsesToken() {
		err = fmt.Errorf("%s rejected the token: %w", addr, err)
	} else if resp.StatusCode == http.StatusUnauthorized {
		err = fmt.Errorf("%s requires authentication: give --sasl-user or --profile, and check the password", addr)
	}
	if resp.StatusCode == http.StatusServiceUnavailable {
		err = RetryableError{err}
	}
	return err
}

// unreachable explains why a node did not respond.
func (f *AdminFlags) unreachable(addr string, wait time.Duration, err error) error {
	return UnreachableError{fmt.Errorf("no node responds at %s: %w; check that it is running, and check %s", addr, rootCause(err, wait), f.Access.source(adminAPI))}
}

// TransferProgress describes the running replica snapshots and partition moves. It returns "" if
// there are none or the request fails.
func (f *AdminFlags) TransferProgress(ctx context.Context) string {
	var c adminapi.Cluster
	if f.Get(ctx, "/api/v1/cluster", &c) != nil {
		return ""
	}
	return transferProgress(&c)
}

// errForeign reports a response that does not come from a Chronik node.
var errForeign = errors.New("unexpected response")

// decodeResponse decodes a node's response into out. JSON from another service would decode as a
// healthy cluster, so the response must have at least half of the type's fields. That holds across
// Chronik versions.
func decodeResponse(raw []byte, out any) error {
	if err := json.Unmarshal(raw, out); err != nil {
		return err
	}
	kind := reflect.TypeOf(out).Elem()
	if kind.Kind() != reflect.Slice {
		return resembles(raw, kind)
	}
	var items []json.RawMessage
	if err := json.Unmarshal(raw, &items); err != nil || items == nil {
		return errors.Join(errForeign, err)
	}
	for _, item := range items {
		if err := resembles(item, kind.Elem()); err != nil {
			return err
		}
	}
	return nil
}

// resembles fails unless a JSON object has at least half of a type's required fields.
func resembles(raw []byte, kind reflect.Type) error {
	var has map[string]json.RawMessage
	if err := json.Unmarshal(raw, &has); err != nil {
		return err
	}
	fields, found := 0, 0
	for _, f := range reflect.VisibleFields(kind) {
		name, optional, _ := strings.Cut(f.Tag.Get("json"), ",")
		if name == "" || optional != "" {
			continue
		}
		fields++
		if _, ok := has[name]; ok {
			found++
		}
	}
	if 2*found < fields || found == 0 {
		return fmt.Errorf("%w: it has %d of the %d expected fields", errForeign, found, fields)
	}
	return nil
}
