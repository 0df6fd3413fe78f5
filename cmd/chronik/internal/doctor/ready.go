package doctor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"chronik/cmd/chronik/internal/access"
	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/text"
)

// readyPause is the polling interval of --wait.
const readyPause = 200 * time.Millisecond

func newDoctorReady() *cobra.Command {
	var f doctorFlags
	var wait time.Duration
	cmd := &cobra.Command{
		Use: "ready", Short: "Check that a node serves Kafka clients and has caught up",
		Long: `Check that a node is ready: it serves Kafka clients, has caught up since its start,
and has become a voter in every shard that needs it. In a rolling restart, wait for
this before you stop the next node.

The exit code is 0 if the node is ready. It is 1 if the node is not ready or does not
respond, and the error gives the reason.

--json prints the node's response to /ready: an object with ready, reasons and
degraded (features that are unavailable). /ready needs no credentials, so the command
uses plain HTTP unless --tls, --tls-ca or --tls-cert is given.`,
		Example: `  chronik doctor ready
  chronik doctor ready --wait 1m && chronik topic create orders
  systemctl restart chronik && chronik doctor ready --wait 1h`,
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			addr, err := f.Address()
			if err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), max(wait, cli.AdminTimeout))
			defer cancel()
			for begin := time.Now(); ; time.Sleep(readyPause) {
				r, err := f.askReady(ctx, addr)
				if err != nil && time.Since(begin)+readyPause < wait {
					continue
				}
				if f.JSON && r != nil {
					return errors.Join(cli.PrintJSON(cmd.OutOrStdout(), r), err)
				}
				if err == nil {
					text.Fprintf(cmd.OutOrStdout(), "the node at %s serves Kafka clients and has caught up\n", addr)
				}
				return err
			}
		},
	}
	f.Add(cmd, "print the response as JSON")
	cmd.Flags().DurationVar(&wait, "wait", 0, "wait up to this long for the node to become ready")
	return cmd
}

// readiness is the response of /ready.
type readiness struct {
	Ready    bool     `json:"ready"`
	Reasons  []string `json:"reasons,omitempty"`
	Degraded []string `json:"degraded,omitempty"`
}

// askReady queries /ready. If the node is not ready, it returns an error along with the response,
// if any.
func (f *doctorFlags) askReady(ctx context.Context, addr string) (*readiness, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+"/ready", nil)
	if err != nil {
		return nil, cli.Usagef("--admin %q: %w", addr, err)
	}
	if !f.Access.TLS && f.Access.CA+f.Access.Cert == "" {
		// The probe is public, and a settings file may not exist before the node has started.
		f = &doctorFlags{AdminFlags: cli.AdminFlags{Plaintext: true, Access: cli.AccessFlags{Made: new(access.Client)}}}
	}
	resp, err := f.Send(req, cli.AdminTimeout)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	r := &readiness{}
	if err := json.NewDecoder(resp.Body).Decode(r); err != nil || !r.Ready && len(r.Reasons) == 0 {
		return nil, fmt.Errorf("%s responded with %s: is it the admin API of a chronik node?", addr, resp.Status)
	}
	if !r.Ready {
		return r, fmt.Errorf("the node at %s is not ready: %s", addr, strings.Join(r.Reasons, "; "))
	}
	return r, nil
}
