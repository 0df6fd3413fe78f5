package cli

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"chronik/cmd/chronik/internal/access"
	"chronik/protocol/adminapi"
)

// Delete deletes path and reads the answer into out.
func (f *AdminFlags) Delete(ctx context.Context, path string, out any) error {
	return f.do(ctx, http.MethodDelete, path, nil, out)
}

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

func (f *AdminFlags) Add(cmd *cobra.Command, jsonUsage string) {
	cmd.Flags().StringVar(&f.Addr, "admin", "", "admin address of any node, HOST[:PORT] (or CHRONIK_ADMIN; default "+DefaultAdmin+")")
	cmd.Flags().BoolVar(&f.JSON, "json", false, jsonUsage)
	cmd.Flags().BoolVar(&f.Plaintext, "admin-plaintext", false,
		"reach the admin API over plain HTTP, credentials included, even if the client settings use TLS (or CHRONIK_ADMIN_PLAINTEXT=true)")
	f.Access.add(cmd)
}

// Send sends a request with the command's TLS settings and credentials. An explicit --tls
// overrides CHRONIK_ADMIN_PLAINTEXT.
func (f *AdminFlags) Send(req *http.Request, wait time.Duration) (*http.Response, error) {
	if f.Plaintext && f.Access.TLS {
		return nil, Usagef("only one of --tls and --admin-plaintext can be given")
	}
	client, err := f.Access.Client()
	if err != nil {
		return nil, err
	}
	do := client.Do
	if fromEnv, _ := strconv.ParseBool(os.Getenv(EnvPrefix + "ADMIN_PLAINTEXT")); f.Plaintext || fromEnv && !f.Access.TLS {
		do = client.DoPlaintext
	}
	resp, err := do(req)
	switch {
	case err == nil:
		return resp, nil
	case errors.Is(err, access.ErrNoTLS), errors.Is(err, access.ErrExposed):
		return nil, fmt.Errorf("cannot use the admin API at %s: %w", req.URL.Host, err)
	}
	if why := f.Access.refusal(err); why != "" {
		err = errors.New(why)
	}
	return nil, adminUnreachable(req.URL.Host, wait, err)
}

// Addresses returns the admin APIs to use, with ports: those of the flag, or else of CHRONIK_ADMIN,
// or else that of a node configured by this environment, or else the default.
func (f *AdminFlags) Addresses() ([]string, error) {
	all, err := Addresses(cmp.Or(f.Addr, os.Getenv(EnvPrefix+"ADMIN"), OwnAdminAddress(os.Getenv(EnvPrefix+"ADMIN_ADDR")), DefaultAdmin), DefaultAdminPort)
	if err != nil {
		return nil, Usagef("--admin: %w", err)
	}
	return all, nil
}

// OwnAdminAddress returns where this machine reaches an admin API that listens at an address,
// empty if that is unknown.
func OwnAdminAddress(listen string) string {
	host, port, err := net.SplitHostPort(strings.TrimSpace(listen))
	if err != nil || port == "0" {
		return ""
	}
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host = "127.0.0.1" // Go's wildcard listeners accept IPv4 and IPv6
	}
	return net.JoinHostPort(host, port)
}

// Address returns the only one of them.
func (f *AdminFlags) Address() (string, error) {
	all, err := f.Addresses()
	if err == nil && len(all) > 1 {
		err = Usagef("--admin names %d addresses, one is enough here", len(all))
	}
	if err != nil {
		return "", err
	}
	return all[0], nil
}

// Get reads path into out.
func (f *AdminFlags) Get(ctx context.Context, path string, out any) error {
	return f.do(ctx, http.MethodGet, path, nil, out)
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
		return adminUnreachable(addr, wait, err)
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

// adminUnreachable explains why a node did not answer.
func adminUnreachable(addr string, wait time.Duration, err error) error {
	var errno syscall.Errno
	switch {
	case errors.As(err, &errno):
		err = errno
	case errors.Is(err, context.DeadlineExceeded):
		err = fmt.Errorf("no answer within %v", wait)
	}
	return UnreachableError{fmt.Errorf("no node answers at %s: %w; is it running, and is --admin right?", addr, err)}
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
