package main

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

	"chronik/cmd/chronik/access"
)

const (
	defaultAdmin     = "127.0.0.1:9644"
	defaultAdminPort = "9644"
	// adminAnswerTimeout bounds one request to a node's admin address.
	adminAnswerTimeout = 15 * time.Second
	// answerBytesMax bounds what is read of an answer.
	answerBytesMax = 64 << 20
)

func newCluster() *cobra.Command {
	cmd := &cobra.Command{
		Use: "cluster", Short: "Show, change and compare the nodes of a cluster", GroupID: groupNode,
		Example: `  chronik cluster status
  chronik cluster rebalance --dry-run
  chronik cluster remove 3`,
		Args: noSubcommand, RunE: needSubcommand,
	}
	cmd.AddCommand(newClusterStatus(), newClusterCanStop(), newClusterTransfer(), newClusterDrain(), newClusterUndrain(), newClusterRemove(), newClusterRebalance(), newClusterCompare(), newClusterFeatures())
	return cmd
}

// adminFlags are what every command has that speaks to a node's admin address.
type adminFlags struct {
	addr string
	json bool
	wait time.Duration // bounds one request; 0: adminAnswerTimeout

	access    accessFlags
	plaintext bool // use plain HTTP regardless of the TLS settings
}

func (f *adminFlags) add(cmd *cobra.Command, jsonUsage string) {
	cmd.Flags().StringVar(&f.addr, "admin", "", "admin address of any node, HOST[:PORT] (or CHRONIK_ADMIN; default "+defaultAdmin+")")
	cmd.Flags().BoolVar(&f.json, "json", false, jsonUsage)
	cmd.Flags().BoolVar(&f.plaintext, "admin-plaintext", false,
		"reach the admin API over plain HTTP, credentials included, even if the client settings use TLS (or CHRONIK_ADMIN_PLAINTEXT=true)")
	f.access.add(cmd)
}

// send sends a request with the command's TLS settings and credentials. An explicit --tls
// overrides CHRONIK_ADMIN_PLAINTEXT.
func (f *adminFlags) send(req *http.Request, wait time.Duration) (*http.Response, error) {
	if f.plaintext && f.access.tls {
		return nil, usagef("only one of --tls and --admin-plaintext can be given")
	}
	client, err := f.access.client()
	if err != nil {
		return nil, err
	}
	do := client.Do
	if fromEnv, _ := strconv.ParseBool(os.Getenv(envPrefix + "ADMIN_PLAINTEXT")); f.plaintext || fromEnv && !f.access.tls {
		do = client.DoPlaintext
	}
	resp, err := do(req)
	switch {
	case err == nil:
		return resp, nil
	case errors.Is(err, access.ErrNoTLS), errors.Is(err, access.ErrExposed):
		return nil, fmt.Errorf("cannot use the admin API at %s: %w", req.URL.Host, err)
	}
	if why := f.access.refusal(err); why != "" {
		err = errors.New(why)
	}
	return nil, adminUnreachable(req.URL.Host, wait, err)
}

// addresses returns the admin APIs to use, with ports: those of the flag, or else of CHRONIK_ADMIN,
// or else that of a node configured by this environment, or else the default.
func (f *adminFlags) addresses() ([]string, error) {
	all, err := addresses(cmp.Or(f.addr, os.Getenv(envPrefix+"ADMIN"), ownAdminAddress(os.Getenv(envPrefix+"ADMIN_ADDR")), defaultAdmin), defaultAdminPort)
	if err != nil {
		return nil, usagef("--admin: %w", err)
	}
	return all, nil
}

// ownAdminAddress returns where this machine reaches an admin API that listens at an address,
// empty if that is unknown.
func ownAdminAddress(listen string) string {
	host, port, err := net.SplitHostPort(strings.TrimSpace(listen))
	if err != nil || port == "0" {
		return ""
	}
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host = "127.0.0.1" // Go's wildcard listeners accept IPv4 and IPv6
	}
	return net.JoinHostPort(host, port)
}

// address returns the only one of them.
func (f *adminFlags) address() (string, error) {
	all, err := f.addresses()
	if err == nil && len(all) > 1 {
		err = usagef("--admin names %d addresses, one is enough here", len(all))
	}
	if err != nil {
		return "", err
	}
	return all[0], nil
}

// get reads path into out.
func (f *adminFlags) get(ctx context.Context, path string, out any) error {
	return f.do(ctx, http.MethodGet, path, nil, out)
}

// post sends in to path and reads the answer into out.
func (f *adminFlags) post(ctx context.Context, path string, in, out any) error {
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	return f.do(ctx, http.MethodPost, path, body, out)
}

// notYet is an error that the node may get over.
type notYet struct{ error }

// unreachableError is a request to the admin API that got no response.
type unreachableError struct{ error }

func (e unreachableError) Unwrap() error { return e.error }

func (f *adminFlags) do(ctx context.Context, method, path string, body []byte, out any) error {
	addr, err := f.address()
	if err != nil {
		return err
	}
	if _, err := f.access.client(); err != nil { // before the timeout starts: it may prompt for a password
		return err
	}
	wait := cmp.Or(f.wait, adminAnswerTimeout)
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, "http://"+addr+path, bytes.NewReader(body))
	if err != nil {
		return usagef("--admin %q: %w", addr, err)
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := f.send(req, wait)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	raw, err := io.ReadAll(io.LimitReader(resp.Body, answerBytesMax))
	if err != nil {
		return adminUnreachable(addr, wait, err)
	}
	if resp.StatusCode == http.StatusOK {
		if err := readAnswer(raw, out); err != nil {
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
	if resp.StatusCode == http.StatusUnauthorized && f.access.made.UsesToken() {
		err = fmt.Errorf("%s rejected the token: %w", addr, err)
	} else if resp.StatusCode == http.StatusUnauthorized {
		err = fmt.Errorf("%s wants to know who asks: give a user with --sasl-user or --profile, and the right password", addr)
	}
	if resp.StatusCode == http.StatusServiceUnavailable {
		err = notYet{err}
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
	return unreachableError{fmt.Errorf("no node answers at %s: %w; is it running, and is --admin right?", addr, err)}
}
