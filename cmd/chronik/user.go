package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/protocol/scram"
	"chronik/protocol/text"
)

func newUser() *cobra.Command {
	cmd := &cobra.Command{
		Use: "user", Short: "Create, list and delete users, and change their passwords", GroupID: groupClient,
		Long: `Manage the users that authenticate with SCRAM, with PLAIN or at the admin API.
Passwords are hashed by this command. The cluster stores only SCRAM verifiers.`,
		Example: `  chronik user create alice
  chronik user list
  chronik user passwd alice
  chronik user delete alice`,
		Args: noSubcommand, RunE: needSubcommand,
	}
	cmd.AddCommand(newUserCreate(), newUserPasswd(), newUserList(), newUserDelete())
	return cmd
}

// userFlags are the flags of commands that set a password.
type userFlags struct {
	clientFlags
	file       string
	mechanisms []string
	iterations int
}

func newUserCreate() *cobra.Command {
	var f userFlags
	cmd := &cobra.Command{
		Use: "create NAME", Short: "Create a user", Args: oneArg("user name"),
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

func newUserPasswd() *cobra.Command {
	var f userFlags
	cmd := &cobra.Command{
		Use: "passwd NAME", Short: "Change a user's password", Args: oneArg("user name"),
		Long: `Change a user's password. Open connections stay authenticated; to close them, delete
the user and create it again.

--json prints an object with user and mechanisms.`,
		Example: "  chronik user passwd alice",
		RunE:    func(cmd *cobra.Command, a []string) error { return f.set(cmd, a[0], true) },
	}
	f.addPassword(cmd)
	return cmd
}

func (f *userFlags) addPassword(cmd *cobra.Command) {
	f.add(cmd, "print the user as JSON")
	fl := cmd.Flags()
	fl.StringVar(&f.file, "password-file", "", "`file` with the user's password, or - for standard input (default: prompt)")
	fl.StringSliceVar(&f.mechanisms, "mechanism", nil, "SCRAM-SHA-256 or SCRAM-SHA-512 (default: both, or for passwd those that the user has)")
	fl.IntVar(&f.iterations, "iterations", scram.MinIterations, "PBKDF2 iterations for hashing the password, 4096 to 16384")
}

// userInfo is a user in JSON output.
type userInfo struct {
	User       string   `json:"user"`
	Mechanisms []string `json:"mechanisms"`
}

// set sets a user's password. exists is whether the user must exist or must not.
func (f *userFlags) set(cmd *cobra.Command, user string, exists bool) error {
	if f.iterations < scram.MinIterations || f.iterations > scram.MaxIterations {
		return usagef("--iterations must be between %d and %d", scram.MinIterations, scram.MaxIterations)
	}
	for i, name := range f.mechanisms {
		f.mechanisms[i] = strings.ToUpper(name)
		if mechanismOf(f.mechanisms[i]) == 0 {
			return usagef("--mechanism %q is neither SCRAM-SHA-256 nor SCRAM-SHA-512", name)
		}
	}
	// Prompt before the request timeout starts.
	password, err := f.newPassword(cmd, user)
	if err != nil {
		return err
	}
	return f.withAdmin(cmd, func(ctx context.Context, a *kadm.Client) error {
		there, err := usersOf(ctx, a, user)
		switch {
		case err != nil:
			return err
		case len(there) == 0 && exists:
			return fmt.Errorf("there is no user %q; create it with 'chronik user create'", user)
		case len(there) > 0 && !exists:
			return fmt.Errorf("user %q exists; 'chronik user passwd' changes the password", user)
		}
		info := userInfo{User: user, Mechanisms: f.mechanisms}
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
		if exists {
			warnOfOldPassword(cmd, &there[0], info.Mechanisms)
		}
		if f.json {
			return printJSON(cmd.OutOrStdout(), info)
		}
		done := "created user"
		if exists {
			done = "changed the password of user"
		}
		_, err = text.Fprintf(cmd.OutOrStdout(), "%s %s\n", done, user)
		return err
	})
}

// warnOfOldPassword names the user's mechanisms for which the password was not changed.
func warnOfOldPassword(cmd *cobra.Command, u *userInfo, changed []string) {
	for _, name := range u.Mechanisms {
		if !slices.Contains(changed, name) {
			text.Fprintf(cmd.ErrOrStderr(), "warning: the old password of %s still works with %s; omit --mechanism to change both\n", u.User, name)
		}
	}
}

func (f *userFlags) newPassword(cmd *cobra.Command, user string) (string, error) {
	if f.file != "" {
		return readSecret(f.file, cmd.InOrStdin())
	}
	password, err := askSecret("New password of " + user)
	if err != nil {
		return "", usagef("no password: %w; give it in --password-file", err)
	}
	again, err := askSecret("Repeat the password")
	if err == nil && again != password {
		err = errors.New("the two passwords differ")
	}
	return password, err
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
		return kafkaError(denied(err, onCluster(toAlter)), "")
	}
	if res := all[user]; res.Err != nil {
		return fmt.Errorf("user %s: %w", user, kafkaError(denied(res.Err, onCluster(toAlter)), res.ErrMessage))
	}
	return nil
}

// usersOf returns those of the named users that exist, or all users if no name is given.
func usersOf(ctx context.Context, a *kadm.Client, names ...string) ([]userInfo, error) {
	all, err := reach(ctx, func() (kadm.DescribedUserSCRAMs, error) { return a.DescribeUserSCRAMs(ctx, names...) })
	if err != nil {
		return nil, kafkaError(denied(err, onCluster(toDescribe)), "")
	}
	infos := []userInfo{}
	for _, u := range all.Sorted() {
		if errors.Is(u.Err, kerr.ResourceNotFound) {
			continue
		}
		if u.Err != nil {
			return nil, kafkaError(denied(u.Err, onCluster(toDescribe)), u.ErrMessage)
		}
		info := userInfo{User: u.User}
		for _, c := range u.CredInfos {
			info.Mechanisms = append(info.Mechanisms, scram.Mechanism(c.Mechanism).String())
		}
		slices.Sort(info.Mechanisms)
		infos = append(infos, info)
	}
	return infos, nil
}

func newUserList() *cobra.Command {
	var f clientFlags
	cmd := &cobra.Command{
		Use: "list", Short: "List users", Aliases: []string{"ls"}, Args: args(cobra.NoArgs),
		Long: `List users by name.

--json prints an array of objects with user and mechanisms.`,
		Example: "  chronik user list\n  chronik user list --json | jq -r '.[].user'",
		RunE: func(cmd *cobra.Command, _ []string) error {
			return f.withAdmin(cmd, func(ctx context.Context, a *kadm.Client) error {
				users, err := usersOf(ctx, a)
				if err != nil {
					return err
				}
				if f.json {
					return printJSON(cmd.OutOrStdout(), users)
				}
				w := newTable(cmd.OutOrStdout(), "user", "mechanisms")
				for _, u := range users {
					w.AppendRow(table.Row{u.User, strings.Join(u.Mechanisms, ", ")})
				}
				w.Render()
				return nil
			})
		},
	}
	f.add(cmd, "print the users as JSON")
	return cmd
}

type userDeleteFlags struct {
	clientFlags
	yesFlag
}

func newUserDelete() *cobra.Command {
	var f userDeleteFlags
	cmd := &cobra.Command{
		Use: "delete NAME...", Short: "Delete users and close their connections", Aliases: []string{"rm"}, Args: args(cobra.MinimumNArgs(1)),
		Long: `Delete users. A Chronik cluster closes their connections within two seconds. The
command asks for confirmation on a terminal, and requires --yes otherwise.

--json prints an object with deleted, an array of names.`,
		Example: "  chronik user delete alice\n  chronik user delete alice bob --yes",
		RunE:    f.run,
	}
	f.add(cmd, "print the deleted users as JSON")
	f.addYes(cmd)
	return cmd
}

func (f *userDeleteFlags) run(cmd *cobra.Command, names []string) error {
	what := strings.Join(names, ", ")
	if err := f.confirmDelete(cmd, what, "users "+what); err != nil {
		return err
	}
	return f.withAdmin(cmd, func(ctx context.Context, a *kadm.Client) error {
		users, err := usersOf(ctx, a, names...)
		if err != nil {
			return err
		}
		deleted := []string{}
		var errs []error
		for _, name := range names {
			at := slices.IndexFunc(users, func(u userInfo) bool { return u.User == name })
			if at < 0 {
				errs = append(errs, fmt.Errorf("there is no user %q", name))
				continue
			}
			if err := deleteUser(ctx, a, &users[at]); err != nil {
				errs = append(errs, err)
				continue
			}
			deleted = append(deleted, name)
		}
		return errors.Join(append(errs, f.printDeleted(cmd, "user", deleted))...)
	})
}

func deleteUser(ctx context.Context, a *kadm.Client, u *userInfo) error {
	for _, name := range u.Mechanisms { // a request may name a user only once
		res, err := a.AlterUserSCRAMs(ctx, []kadm.DeleteSCRAM{{User: u.User, Mechanism: kadm.ScramMechanism(mechanismOf(name))}}, nil)
		if err := userError(u.User, res, err); err != nil {
			return err
		}
	}
	return nil
}
