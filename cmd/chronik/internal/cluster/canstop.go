package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"chronik/actors/health/doctor"
	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/adminapi"
	"chronik/protocol/text"
)

func newClusterCanStop() *cobra.Command {
	var f clusterFlags
	var wait time.Duration
	var allowSingle bool
	cmd := &cobra.Command{
		Use: "can-stop [NODE]", Short: "Check that every shard keeps its quorum if a node is stopped now",
		Long: `Check that every shard keeps its quorum if a node is stopped now. NODE is an id or a
name; the default is the node at --admin. The exit code is 0 if the node can be
stopped, and 1 if it cannot or if that is unknown; the error says why.

A voter counts only if its node is serving and its replica is intact. It must also
acknowledge every entry that its leader held when the check began. The check takes no
lock, so stop one node at a time.

A shard with a single replica goes offline with its node, and so does a cluster of one
node: the check fails unless --allow-single-replica is given. In a cluster of two it
succeeds if the other node is caught up, but only a graceful stop (SIGTERM) lets that
node continue alone.

--json prints an object with node, label, can_stop, reasons and warnings.`,
		Example: `  chronik cluster can-stop 2
  chronik cluster can-stop --wait 1h && systemctl restart chronik`,
		Args: func(cmd *cobra.Command, a []string) error {
			if len(a) == 0 {
				return nil
			}
			return cli.OneArg("node")(cmd, a)
		},
		RunE: func(cmd *cobra.Command, a []string) error {
			query := url.Values{"allow_single_replica": {strconv.FormatBool(allowSingle)}, "node": a}
			check, err := awaitCanStop(cmd.Context(), &f, query, wait)
			if err != nil {
				return err
			}
			node := doctor.Names{check.Node: check.Label}.Nodes(check.Node)
			if !check.CanStop {
				err = fmt.Errorf("%s cannot be stopped now: %s", node, strings.Join(check.Reasons, "; "))
			}
			if f.JSON {
				return errors.Join(cli.PrintJSON(cmd.OutOrStdout(), check), err)
			}
			if err == nil {
				text.Fprintf(cmd.OutOrStdout(), "%s can be stopped\n", node)
			}
			for _, warning := range check.Warnings {
				text.Fprintf(cmd.ErrOrStderr(), "warning: %s\n", warning)
			}
			return err
		},
	}
	f.Add(cmd, "print the result as JSON")
	cmd.Flags().DurationVar(&wait, "wait", 0, "repeat the check for up to this long until it succeeds")
	cmd.Flags().BoolVar(&allowSingle, "allow-single-replica", false, "accept that shards whose only replica is on the node go offline")
	return cmd
}

// awaitCanStop repeats the check until it succeeds, fails permanently, or wait has passed. It
// returns the last result.
func awaitCanStop(ctx context.Context, f *clusterFlags, query url.Values, wait time.Duration) (*adminapi.StopCheck, error) {
	for begin := time.Now(); ; time.Sleep(changePause) {
		check := &adminapi.StopCheck{}
		err := f.Get(ctx, "/api/v1/cluster/can-stop?"+query.Encode(), check)
		_, unavailable := errors.AsType[cli.RetryableError](err)
		_, down := errors.AsType[cli.UnreachableError](err)
		retry := unavailable || down || err == nil && !check.CanStop
		if !retry || ctx.Err() != nil || time.Since(begin)+changePause >= wait {
			return check, err
		}
	}
}
