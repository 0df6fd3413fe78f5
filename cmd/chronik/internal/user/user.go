// Package user implements "chronik user": it manages SCRAM credentials.
package user

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/scram"
	"chronik/protocol/text"
)

// Command returns the user command.
func Command() *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use: "user", Short: "Create, list and delete users, and change their passwords", GroupID: cli.GroupClient,
		Long: `Manage the users that authenticate with SCRAM, with PLAIN or at the admin API.
Passwords are hashed by this command. The cluster stores only SCRAM verifiers.`,
		Example: `  chronik user create alice
  chronik user list
  chronik user passwd alice
  chronik user delete alice`,
	}, newCreate(), newPasswd(), newList(), newDelete())
}

// passwordFlags are the flags of commands that set a password.
type passwordFlags struct {
	cli.ClientFlags
	file       string
	mechanisms []string
	iterations int
}

func newCreate() *cobra.Command {
	var f passwordFlags
	cmd := &cobra.Command{
		Use: "create NAME", Short: "Create a user", Args: cli.OneArg("user name"),
		Long: `Create a user that authenticates with a password. The command prompts for the password
unless --password-file is given. The file's only line is used unchanged.

--json prints an object with user and mechanisms.`,
		Example: `  chronik user create alice
  openssl rand -base64 24 | tee alice.password | chronik user create alice --password-file -`,
		RunE: func(cmd *cobra.Command, a []string) error { return f.set(cmd, a[0], false) },
	}
	f.addPassword(cmd)
	return cmd
}

func newPasswd() *cobra.Command {
	var f passwordFlags
	cmd := &cobra.Command{
		Use: "passwd NAME", Short: "Change a user's password", Args: cli.OneArg("user name"),
		Long: `Change a user's password. Open connections stay authenticated; to close them, delete
the user and create it again.

--json prints an object with user and mechanisms.`,
		Example: "  chronik user passwd alice",
		RunE:    func(cmd *cobra.Command, a []string) error { return f.set(cmd, a[0], true) },
	}
	f.addPassword(cmd)
	return cmd
}

func (f *passwordFlags) addPassword(cmd *cobra.Command) {
	f.Add(cmd, "print the user as JSON")
	fl := cmd.Flags()
	fl.StringVar(&f.file, "password-file", "", "`file` with the user's password, or - for standard input (default: prompt)")
	fl.StringSliceVar(&f.mechanisms, "mechanism", nil, "SCRAM-SHA-256 or SCRAM-SHA-512 (default: both, or for passwd those that the user has)")
	fl.IntVar(&f.iterations, "iterations", scram.MinIterations, "PBKDF2 iterations for hashing the password, 4096 to 16384")
}

// set sets a user's password. exists is whether the user must exist or must not.
func (f *passwordFlags) set(cmd *cobra.Command, user string, exists bool) error {
	if f.iterations < scram.MinIterations || f.iterations > scram.MaxIterations {
		return cli.Usagef("--iterations must be between %d and %d", scram.MinIterations, scram.MaxIterations)
	}
	for i, name := range f.mechanisms {
		f.mechanisms[i] = strings.ToUpper(name)
		if mechanismOf(f.mechanisms[i]) == 0 {
			return cli.Usagef("--mechanism %q is neither SCRAM-SHA-256 nor SCRAM-SHA-512", name)
		}
	}
	// Prompt before the request timeout starts.
	password, err := cli.NewPassword(cmd, f.file, user)
	if err != nil {
		return err
	}
	return f.WithAdmin(cmd, func(ctx context.Context, a *kadm.Client) error {
		there, err := cli.UsersOf(ctx, a, user)
		switch {
		case err != nil:
			return err
		case len(there) == 0 && exists:
			return fmt.Errorf("there is no user %q; create it with 'chronik user create'", user)
		case len(there) > 0 && !exists:
			return fmt.Errorf("user %q exists; 'chronik user passwd' changes the password", user)
		}
		info := cli.UserInfo{User: user, Mechanisms: f.mechanisms}
		if len(info.Mechanisms) == 0 && exists {
			info.Mechanisms = there[0].Mechanisms
		}
		if len(info.Mechanisms) == 0 {
			info.Mechanisms = []string{scram.SHA256.String(), scram.SHA512.String()}
		}
		for _, name := range info.Mechanisms { // a request may name a user only once
			if err := setPassword(ctx, a, user, mechanismOf(name), password, f.iterations); err != nil {
				return err
			}
		}
		done := "created user"
		if exists {
			warnOfOldPassword(cmd, &there[0], info.Mechanisms)
			done = "changed the password of user"
		}
		return cli.Printf(cmd, f.JSON, info, "%s %s\n", done, user)
	})
}

// warnOfOldPassword names the user's mechanisms for which the password was not changed.
func warnOfOldPassword(cmd *cobra.Command, u *cli.UserInfo, changed []string) {
	for _, name := range u.Mechanisms {
		if !slices.Contains(changed, name) {
			text.Fprintf(cmd.ErrOrStderr(), "warning: the old password of %s still works with %s; omit --mechanism to change both\n", u.User, name)
		}
	}
}

// mechanismOf returns a mechanism by its name, 0 if there is none.
func mechanismOf(name string) scram.Mechanism {
	for _, m := range scram.Mechanisms() {
		if m.String() == name {
			return m
		}
	}
	return 0
}

func setPassword(ctx context.Context, a *kadm.Client, user string, m scram.Mechanism, password string, iterations int) error {
	salt := make([]byte, 24)
	rand.Read(salt)
	salted, err := m.Salted(password, salt, iterations)
	if err != nil {
		return err
	}
	res, err := a.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{
		User: user, Mechanism: kadm.ScramMechanism(m), Iterations: int32(iterations), Salt: salt, SaltedPassword: salted,
	}})
	return userError(user, res, err)
}

// userError returns the broker's error for a user.
func userError(user string, all kadm.AlteredUserSCRAMs, err error) error {
	if err != nil {
		return cli.RequestError(err, cli.OnCluster(cli.ToAlter))
	}
	if res := all[user]; res.Err != nil {
		return fmt.Errorf("user %s: %w", user, cli.KafkaError(cli.Denied(res.Err, cli.OnCluster(cli.ToAlter)), res.ErrMessage))
	}
	return nil
}

func newList() *cobra.Command {
	var f cli.ClientFlags
	cmd := &cobra.Command{
		Use: "list", Short: "List users", Aliases: []string{"ls"}, Args: cli.Args(cobra.NoArgs),
		Long: `List users by name.

--json prints an array of objects with user and mechanisms.`,
		Example: "  chronik user list\n  chronik user list --json | jq -r '.[].user'",
		RunE: func(cmd *cobra.Command, _ []string) error {
			return f.WithAdmin(cmd, func(ctx context.Context, a *kadm.Client) error {
				users, err := cli.UsersOf(ctx, a)
				if err != nil {
					return err
				}
				return cli.PrintList(cmd, f.JSON, users, []string{"user", "mechanisms"}, func(u cli.UserInfo) table.Row {
					return table.Row{u.User, strings.Join(u.Mechanisms, ", ")}
				})
			})
		},
	}
	f.Add(cmd, "print the users as JSON")
	return cmd
}

func newDelete() *cobra.Command {
	return cli.DeleteCommand("user", "users %s", deleteUsers, &cobra.Command{
		Use: "delete NAME...", Short: "Delete users and close their connections",
		Long: `Delete users. A Chronik cluster closes their connections within two seconds. The
command asks for confirmation on a terminal, and requires --yes otherwise.

--json prints an object with deleted, an array of names.`,
		Example: "  chronik user delete alice\n  chronik user delete alice bob --yes",
	})
}

func deleteUsers(ctx context.Context, a *kadm.Client, names []string, outcome func(string, error)) error {
	users, err := cli.UsersOf(ctx, a, names...)
	if err != nil {
		return err
	}
	for _, name := range names {
		if at := slices.IndexFunc(users, func(u cli.UserInfo) bool { return u.User == name }); at >= 0 {
			outcome(name, deleteUser(ctx, a, &users[at]))
		} else {
			outcome(name, fmt.Errorf("there is no user %q", name))
		}
	}
	return nil
}

func deleteUser(ctx context.Context, a *kadm.Client, u *cli.UserInfo) error {
	for _, name := range u.Mechanisms { // a request may name a user only once
		res, err := a.AlterUserSCRAMs(ctx, []kadm.DeleteSCRAM{{User: u.User, Mechanism: kadm.ScramMechanism(mechanismOf(name))}}, nil)
		if err := userError(u.User, res, err); err != nil {
			return err
		}
	}
	return nil
}
