// Package profile implements "chronik profile": named files with a cluster's addresses and
// credentials.
package profile

import (
	"cmp"
	"errors"
	"maps"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"chronik/cmd/chronik/internal/access"
	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/text"
)

// Command returns the profile command.
func Command() *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use: "profile", Short: "Save and select the addresses and credentials of clusters", GroupID: cli.GroupClient,
		Long: `Save and select the addresses and credentials of clusters. A profile is a Kafka client
properties file, NAME.properties in ~/.config/chronik (on macOS, in
~/Library/Application Support/chronik).

` + cli.TargetHelp,
		Example: `  chronik profile create test --bootstrap kafka1:9092 --admin kafka1:9644
  chronik topic list --profile test
  chronik profile use test`,
	}, newCreate(), newList(), newShow(), newUse(), newDelete())
}

// summary is one profile in the output of list.
type summary struct {
	Name      string `json:"name"`
	Selected  bool   `json:"selected"`
	Bootstrap string `json:"bootstrap"`
	Admin     string `json:"admin"`
	Protocol  string `json:"protocol"`
	User      string `json:"user"`
	Error     string `json:"error,omitempty"`
}

func summarize() ([]summary, error) {
	names, err := access.Profiles()
	if err != nil {
		return nil, err
	}
	selected, err := access.SelectedProfile()
	all := []summary{}
	for _, name := range names {
		_, s, err := read(name)
		one := summary{Name: name, Selected: name == selected, Bootstrap: s[access.Bootstrap], Admin: s[access.AdminServers], User: s[access.User]}
		if err != nil {
			one.Error = cli.ErrorLine(err)
		} else {
			one.Protocol = cmp.Or(s[access.Protocol], "PLAINTEXT")
		}
		all = append(all, one)
	}
	return all, err
}

func read(name string) (path string, s access.Settings, err error) {
	if path, err = access.FindProfile(name); err == nil {
		s, err = access.ReadFile(path)
	}
	return path, s, err
}

func newList() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use: "list", Short: "List profiles", Aliases: []string{"ls"},
		Long: `List profiles. An asterisk marks the selected one.

--json prints an array of objects with name, selected, bootstrap, admin, protocol, user
and, for a file that cannot be read, error.`,
		Example: `  chronik profile list`,
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			all, err := summarize()
			switch {
			case err != nil:
				return err
			case asJSON:
				return cli.PrintJSON(cmd.OutOrStdout(), all)
			case len(all) == 0:
				text.Fprintf(cmd.ErrOrStderr(), "no profiles; create one with 'chronik profile create'\n")
				return nil
			}
			w := cli.NewTable(cmd.OutOrStdout(), "profile", "bootstrap", "admin", "protocol", "user")
			for _, p := range all {
				if p.Selected {
					p.Name += " *"
				}
				if p.Error != "" {
					text.Fprintf(cmd.ErrOrStderr(), "warning: %s\n", p.Error)
				}
				w.AppendRow([]any{p.Name, cli.OrNone(p.Bootstrap), cli.OrNone(p.Admin), cli.OrNone(p.Protocol), cli.OrNone(p.User)})
			}
			w.Render()
			return nil
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print the profiles as JSON")
	return cmd
}

func newShow() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use: "show [NAME]", Short: "Show a profile's file and connection settings, without secrets", Aliases: []string{"describe"},
		Long: `Show a profile's file and connection settings. Passwords, keys and certificates are
hidden. The default NAME is CHRONIK_PROFILE, or else the selected profile.

--json prints an object with name, file and settings.`,
		Example: `  chronik profile show prod`,
		Args:    cli.Args(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			selected, err := access.SelectedProfile()
			name := cmp.Or(append(slices.Clone(a), os.Getenv(cli.EnvPrefix+"PROFILE"), selected)...)
			if name == "" {
				return cli.WithHint(cmd, cmp.Or(err, errors.New("no profile is selected: give a profile name")))
			}
			path, s, err := read(name)
			if err != nil {
				return err
			}
			s = s.Redacted()
			if asJSON {
				return cli.PrintJSON(cmd.OutOrStdout(), map[string]any{"name": name, "file": path, "settings": s})
			}
			text.Fprintf(cmd.OutOrStdout(), "profile %s, file %s\n\n", name, path)
			w := cli.NewTable(cmd.OutOrStdout(), "key", "value")
			for _, key := range slices.Sorted(maps.Keys(s)) {
				w.AppendRow([]any{key, s[key]})
			}
			w.Render()
			return nil
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print the profile as JSON")
	return cmd
}

func newUse() *cobra.Command {
	var none bool
	cmd := &cobra.Command{
		Use: "use NAME", Short: "Select the profile that commands use by default", Aliases: []string{"select"},
		Long: `Select the profile that commands use when neither their command line nor the environment
names a cluster. The selection applies to all shells of this user; for one shell, set
CHRONIK_PROFILE instead.`,
		Example: `  chronik profile use test
  chronik profile use --none`,
		Args: func(cmd *cobra.Command, a []string) error {
			if none {
				return cli.Args(cobra.NoArgs)(cmd, a)
			}
			return cli.OneArg("profile name")(cmd, a)
		},
		RunE: func(cmd *cobra.Command, a []string) error {
			name, result := "", "no profile is selected"
			if !none {
				name, result = a[0], "selected profile "+a[0]
				if _, _, err := read(name); err != nil {
					return err
				}
			}
			if err := access.SelectProfile(name); err != nil {
				return err
			}
			text.Fprintf(cmd.OutOrStdout(), "%s\n", result)
			for _, variable := range []string{"BOOTSTRAP", "ADMIN", "COMMAND_CONFIG", "PROFILE"} {
				if !none && os.Getenv(cli.EnvPrefix+variable) != "" {
					text.Fprintf(cmd.ErrOrStderr(), "warning: %s is set and overrides the selected profile\n", cli.EnvPrefix+variable)
				}
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&none, "none", false, "clear the selection")
	return cmd
}

func newDelete() *cobra.Command {
	var confirm cli.YesFlag
	cmd := &cobra.Command{
		Use: "delete NAME", Short: "Delete a profile and the credentials in it", Aliases: []string{"rm"},
		Example: `  chronik profile delete test --yes`,
		Args:    cli.OneArg("profile name"),
		RunE: func(cmd *cobra.Command, a []string) error {
			path, err := access.FindProfile(a[0])
			if err != nil {
				return err
			}
			if err := confirm.ConfirmDelete(cmd, "profile "+a[0], "profile "+a[0]+" and the credentials in it"); err != nil {
				return err
			}
			if err := os.Remove(path); err != nil {
				return err
			}
			text.Fprintf(cmd.OutOrStdout(), "deleted profile %s\n", a[0])
			if selected, err := access.SelectedProfile(); selected != a[0] {
				return err
			}
			text.Fprintf(cmd.OutOrStdout(), "no profile is selected\n")
			return access.SelectProfile("")
		},
	}
	confirm.AddYes(cmd)
	return cmd
}
