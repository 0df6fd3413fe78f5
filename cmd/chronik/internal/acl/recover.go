package acl

import (
	"crypto/rand"
	"strings"

	"github.com/spf13/cobra"

	"chronik/actors/broker"
	"chronik/cluster/authz"
	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/scram"
	"chronik/protocol/text"
	"chronik/wal/vfs"
)

func newRecover() *cobra.Command {
	var dataDir, passwordFile string
	var keepPassword bool
	cmd := &cobra.Command{
		Use: "recover USER", Short: "Regain a super user through a stopped node's data directory", Args: cli.OneArg("user name"),
		Long: `Make USER a super user and set its password, for example after the admin password was
lost. The user is created if it does not exist. Stop one node, run this command as the
owner of its data directory, and start the node: it applies the change to the whole
cluster, once. The other nodes keep running.

Below feature level 4 only the password is set; name the user in --super-users as well.`,
		Example: `  chronik acl recover admin --data-dir /var/lib/chronik
  chronik acl recover 'User:CN=ops,O=Acme' --data-dir /var/lib/chronik --no-password`,
		RunE: func(cmd *cobra.Command, a []string) error {
			switch {
			case dataDir == "":
				return cli.Usagef("--data-dir is required")
			case keepPassword && passwordFile != "":
				return cli.Usagef("--no-password and --password-file exclude each other")
			}
			r := &broker.SuperUserRecovery{User: strings.TrimPrefix(a[0], authz.UserType)}
			if !keepPassword {
				password, err := cli.NewPassword(cmd, passwordFile, r.User)
				if err != nil {
					return err
				}
				if r.Keys, err = recoveryKeys(password); err != nil {
					return err
				}
			}
			if err := broker.PrepareSuperUserRecovery(vfs.OS(), dataDir, r); err != nil {
				return err
			}
			_, err := text.Fprintf(cmd.OutOrStdout(), "start the node to make %s a super user\n", r.User)
			return err
		},
	}
	fl := cmd.Flags()
	fl.StringVar(&dataDir, "data-dir", "", "the stopped node's data `directory`")
	fl.StringVar(&passwordFile, "password-file", "", "`file` with the new password; - is standard input (default: prompt on the terminal)")
	fl.BoolVar(&keepPassword, "no-password", false, "set no password: the user has one, or authenticates with a certificate or token")
	return cmd
}

// recoveryKeys derives the keys of both SCRAM mechanisms from a password.
func recoveryKeys(password string) ([]scram.Keys, error) {
	var all []scram.Keys
	for _, m := range []scram.Mechanism{scram.SHA256, scram.SHA512} {
		salt := []byte(rand.Text())
		salted, err := m.Salted(password, salt, scram.MinIterations)
		if err != nil {
			return nil, err
		}
		all = append(all, m.KeysOf(salted, salt, scram.MinIterations))
	}
	return all, nil
}
