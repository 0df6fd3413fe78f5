package start

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"chronik/actors/broker"
	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/text"
)

// check prints the settings that a node would start with, and all problems: loadErr and validation
// errors, or else unusable files and ports. It starts nothing.
func (s *settings) check(cmd *cobra.Command, from *origins, loadErr error) error {
	cfg, err := s.brokerConfig(io.Discard)
	s.print(cmd, from, effective(&cfg))
	out := cmd.OutOrStdout()
	fmt.Fprintln(out)
	for _, name := range from.unknown {
		text.Fprintf(out, "! %s is not known and has no effect", name)
		if meant := from.meant[name]; meant != "" {
			text.Fprintf(out, ", did you mean %s?", meant)
		} else if hint := from.hints[name]; hint != "" {
			text.Fprintf(out, ": %s", hint)
		}
		fmt.Fprintln(out)
	}
	if warning := cfg.MemoryWarning(); warning != "" {
		text.Fprintf(out, "! %s\n", warning)
	}
	wrong := errors.Join(loadErr, err)
	all := wrong
	if wrong == nil { // otherwise the same problem would be reported twice
		secureErr := s.checkSecure(&cfg)
		all = errors.Join(secureErr, explainResources(broker.Check(cfg)))
	}
	if all == nil {
		fmt.Fprintln(out, "a node can start with these settings")
		return nil
	}
	problems := strings.Split(all.Error(), "\n")
	for _, p := range problems {
		text.Fprintf(out, "! %s\n", p)
	}
	err = fmt.Errorf("a node cannot start with these settings: %s", cli.Count(len(problems), "problem"))
	if _, mistake := errors.AsType[*cli.UsageError](all); mistake || loadErr != nil {
		return &cli.UsageError{Err: err}
	}
	return err
}

// print prints all settings. chosen has the effective values of those that were not given.
func (s *settings) print(cmd *cobra.Command, from *origins, chosen map[string]string) {
	w := cli.NewTable(cmd.OutOrStdout(), "setting", "value", "from")
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !isSetting(cmd.Flags(), f.Name) {
			return
		}
		value, source := f.Value.String(), from.from[f.Name]
		if f.Value.Type() == "stringSlice" {
			value = value[1 : len(value)-1] // without its brackets
		}
		if f.Name == tokenFlag && value != "" {
			value = "(hidden)"
		}
		if source == "" {
			value, source = cmp.Or(chosen[f.Name], value), "default"
		}
		if f.Name == "admin-login" && chosen[f.Name] == "true" && value != "true" {
			value, source = chosen[f.Name], "secure" // it cannot be turned off on a secured node
		}
		w.AppendRow(table.Row{f.Name, cli.OrNone(value), source})
	})
	w.Render()
}

// effective returns the non-zero values in cfg by flag. They include the defaults that depend on the
// machine or on other settings.
func effective(cfg *broker.Config) map[string]string {
	values := make(map[string]string)
	for _, row := range (&settings{node: *cfg}).rows() {
		switch v := row.value().Interface().(type) {
		case []string:
			values[row.name] = cli.Joined(v)
		case int64:
			if v != 0 {
				values[row.name] = cli.BytesText(v)
			}
		default:
			if !row.value().IsZero() {
				values[row.name] = fmt.Sprint(v)
			}
		}
	}
	return values
}
