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
	"strconv"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"chronik/cmd/chronik/internal/access"
	"chronik/protocol/adminapi"
)

const (
	DefaultAdmin     = "127.0.0.1:9644"
	DefaultAdminPort = "9644"
	// AdminTimeout bounds one request to a node's admin address.
	AdminTimeout = 15 * time.Second
	// responseBytesMax bounds what is read of an answer.
	responseBytesMax = 64 << 20
)

// AdminFlags are what every command has that speaks to a node's admin address.
type AdminFlags struct {
	Addr string
	JSON bool
	Wait time.Duration // bounds one request; 0: adminAnswerTimeout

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

// Get reads path into out.
func (f *AdminFlags) Get(ctx context.Context, path string, out any) error {
	return f.do(ctx, http.MethodGet, path, nil, out)
}

// Delete deletes path and reads the answer into out.
func (f *AdminFlags) Delete(ctx context.Context, path string, out any) error {
	return f.do(ctx, http.MethodDelete, path, nil, out)
}

// Post sends in to path and reads the answer into out.
func (f *AdminFlags) Post(ctx context.Context, path string, in, out any) error {
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	return f.do(ctx, http.MethodPost, path, body, out)
}

// RetryableError is an error that the node may get over.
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
			return fmt.Errorf("%s does not answer like a chronik node, is it the admin address of one? %w", addr, err)
		}
		return nil
	}
	if method == http.MethodGet && resp.StatusCode == http.StatusMethodNotAllowed {
		return fmt.Errorf("%s answers %s: it runs an older version, or is no chronik node; give an upgraded node with --admin", addr, resp.Status)
	}
	var failure struct{ Error string }
	unknown := method == http.MethodGet && resp.StatusCode == http.StatusNotFound // each node has what is read
	if json.Unmarshal(raw, &failure) != nil || failure.Error == "" || unknown {
		return fmt.Errorf("%s answers %s: is it the admin address of a chronik node?", addr, resp.Status)
	}
	err = errors.New(failure.Error)
	if resp.StatusCode == http.StatusUnauthorized && f.Access.Made.UsesToken() {
		err = fmt.Errorf("%s rejected the token: %w", addr, err)
	} else if resp.StatusCode == http.StatusUnauthorized {
		err = fmt.Errorf("%s wants to know who asks: give a user with --sasl-user or --profile, and the right password", addr)
	}
	if resp.StatusCode == http.StatusServiceUnavailable {
		err = RetryableError{err}
	}
	return err
}

// unreachable explains why a node did not respond.
func (f *AdminFlags) unreachable(addr string, wait time.Duration, err error) error {
	var errno syscall.Errno
	switch {
	case errors.As(err, &errno):
		err = errno
	case errors.Is(err, context.DeadlineExceeded):
		err = fmt.Errorf("no answer within %v", wait)
	}
	return UnreachableError{fmt.Errorf("no node answers at %s: %w; check that it is running, and check %s", addr, err, f.Access.source(adminAPI))}
}

// TransferProgress asks how far copies of replicas and moves of partitions are. It is empty if there
// are none, or nobody says.
func (f *AdminFlags) TransferProgress(ctx context.Context) string {
	var c adminapi.Cluster
	if f.Get(ctx, "/api/v1/cluster", &c) != nil {
		return ""
	}
	return transferProgress(&c)
}
