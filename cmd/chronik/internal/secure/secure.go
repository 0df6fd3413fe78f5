// Package secure implements "chronik secure": it generates and rotates bundles and invites
// nodes.
package secure

import (
	"fmt"
	"os"
	"regexp"
	"runtime"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/pki"
	"chronik/protocol/adminapi"
	"chronik/protocol/text"
)

// Command returns the secure command.
func Command() *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use: "secure", Short: "Secure a cluster, invite nodes and rotate its secrets", GroupID: cli.GroupNode,
		Example: `  chronik start --secure
  chronik secure init --bootstrap host1,host2,host3
  chronik secure invite
  chronik secure rotate --bundle chronik-secure/cluster.bundle --dir chronik-secure-2`,
	}, newSecureInit(), newSecureInvite(), newSecureRotate())
}

func newSecureInit() *cobra.Command {
	var dir, bootstrap, admin string
	var asJSON bool
	cmd := &cobra.Command{
		Use: "init", Short: "Generate the CA, keys and admin user for a secured cluster",
		Long: `Generate the bundle that all nodes of a secured cluster share: the cluster CA, the gossip
key and the first user. It is written to cluster.bundle in --dir. Each founding node needs
it for its first start; later nodes can be invited instead. Anyone who has the bundle can
act as a node, so store it like a password.

The directory also gets the first user's client files: one for chronik and Java clients,
and one for clients based on librdkafka.

--json prints an object with user, password, bundle, authority, client and librdkafka
(paths of the files).`,
		Example: `  chronik secure init --bootstrap host1,host2,host3
  chronik start --secure-bundle chronik-secure/cluster.bundle --expect 3 --join host1:9193
  chronik topic list --command-config chronik-secure/admin.properties`,
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !plainName.MatchString(admin) {
				return cli.Usagef("--admin %q: a name of letters, digits, '.', '_' and '-' is needed", admin)
			}
			brokers, err := cli.Addresses(bootstrap, cli.DefaultPort)
			if err != nil {
				return cli.Usagef("--bootstrap: %w", err)
			}
			if _, err := os.Stat(pki.PathsIn(dir).Bundle); err == nil {
				return fmt.Errorf("%s has a bundle already: choose another --dir for a new cluster, or replace the bundle with 'chronik secure rotate'", dir)
			}
			made, err := pki.Generate(dir, admin, pki.Endpoint{Brokers: cli.Joined(brokers)})
			if err != nil {
				return err
			}
			if err := made.Secrets.SetHosts(cli.Hosts(brokers)); err != nil {
				return cli.Usagef("--bootstrap: %w", err)
			}
			if err := made.Secrets.Write(made.Bundle); err != nil {
				return err
			}
			if asJSON {
				return cli.PrintJSON(cmd.OutOrStdout(), made)
			}
			text.Fprintf(cmd.OutOrStdout(), `user      %s
password  %s
          the password is stored only in the two client files below

nodes     chronik start --secure-bundle %s
          for other machines, copy that file and give the path of the copy
chronik   chronik topic list --command-config %s
Java      the same file
others    %s, for librdkafka
`, made.User, made.Password, shellWord(made.Bundle), shellWord(made.Client), made.Librdkafka)
			return nil
		},
	}
	f := cmd.Flags()
	f.StringVar(&dir, "dir", "chronik-secure", "`directory` for the files")
	f.StringVarP(&bootstrap, "bootstrap", "b", cli.DefaultBootstrap, "addresses that clients connect to, HOST[:PORT],...; every node's certificate includes these hosts")
	f.StringVar(&admin, "admin", pki.FirstAdmin, "`name` of the first user")
	f.BoolVar(&asJSON, "json", false, "print one JSON object")
	return cmd
}

var plainName = regexp.MustCompile(`^[A-Za-z0-9._-]{1,100}$`)

var plainPath = regexp.MustCompile(`^[A-Za-z0-9._/:,@+=-]+$`)

// shellWord quotes a path, if necessary, for a command that the operator pastes into a shell.
func shellWord(path string) string {
	if plainPath.MatchString(path) {
		return path
	}
	if runtime.GOOS == "windows" {
		return `"` + path + `"`
	}
	return "'" + strings.ReplaceAll(path, "'", `'\''`) + "'"
}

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
