package secure

import (
	"time"

	"github.com/spf13/cobra"

	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/adminapi"
	"chronik/protocol/text"
)

func newSecureInvite() *cobra.Command {
	var f cli.AdminFlags
	var life time.Duration
	cmd := &cobra.Command{
		Use: "invite", Short: "Issue a token with which a new node joins a secured cluster",
		Long: `Ask a node of a secured cluster for a token, and print it. A new node that is started with
the token fetches the cluster's bundle from that node and joins. It needs neither
--secure-bundle nor --join.

A token works once, only while the node that issued it runs, and only until a rotation of
the bundle begins. Until then it is as secret as the bundle. Issuing one needs ALTER on
the cluster.

--json prints an object with token, addr (where the new node will connect) and expires.`,
		Example: `  chronik secure invite --command-config chronik-data/secure/admin.properties
  chronik start --secure-token chronik-invite-…`,
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if life < time.Second || life > adminapi.InvitationMax {
				return cli.Usagef("--for %v is not between a second and a week", life)
			}
			var i adminapi.Invitation
			if err := f.Post(cmd.Context(), "/api/v1/invitations", adminapi.Invite{Seconds: int64(life / time.Second)}, &i); err != nil {
				return err
			}
			if f.JSON {
				return cli.PrintJSON(cmd.OutOrStdout(), i)
			}
			text.Fprintf(cmd.OutOrStdout(), "%s\n", i.Token)
			text.Fprintf(cmd.ErrOrStderr(), "start one new node with it until %s: chronik start --secure-token TOKEN\n", i.Expires.Local().Format(time.DateTime))
			if !cli.IsRemote(i.Addr) {
				text.Fprintf(cmd.ErrOrStderr(), "it has to run on the same machine: the cluster listens at %s, see --raft-addr and --gossip-addr\n", i.Addr)
			}
			return nil
		},
	}
	f.Add(cmd, "print the invitation as JSON")
	cmd.Flags().DurationVar(&life, "for", time.Hour, "how long the token is valid")
	return cmd
}
