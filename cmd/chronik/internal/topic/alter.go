package topic

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"chronik/cmd/chronik/internal/cli"
)

type alterFlags struct {
	cli.ClientFlags
	partitions int32
	configs    []string
	unset      []string
	dryRun     bool
}

func newAlter() *cobra.Command {
	var f alterFlags
	cmd := &cobra.Command{
		Use: "alter NAME", Short: "Change a topic's configs or add partitions",
		Long: `Change a topic's configs or add partitions. Config changes are atomic, and are applied
before partitions are added. Adding partitions does not move existing records, so new
records of a key may go to another partition.

--json prints an object with name, set, unset, partitions (null if unchanged) and dry_run.`,
		Example: `  chronik topic alter orders --config retention.ms=86400000 --unset segment.bytes
  chronik topic alter orders --partitions 32 --dry-run`,
		Args: cli.OneArg("topic name"),
		RunE: func(cmd *cobra.Command, a []string) error { return f.run(cmd, a[0]) },
	}
	f.Add(cmd, "print what was changed as JSON")
	cmd.Flags().Int32VarP(&f.partitions, "partitions", "p", 0, "new total number of partitions")
	cmd.Flags().StringArrayVarP(&f.configs, "config", "c", nil, "topic config KEY=VALUE to set; can be repeated")
	cmd.Flags().StringArrayVar(&f.unset, "unset", nil, "topic config KEY to reset to its default; can be repeated")
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "validate the change without applying it")
	return cmd
}

// topicChange is what an alter changed, in JSON output.
type topicChange struct {
	Name       string            `json:"name"`
	Set        map[string]string `json:"set"`
	Unset      []string          `json:"unset"`
	Partitions *int32            `json:"partitions"`
	DryRun     bool              `json:"dry_run"`
}

func (f *alterFlags) run(cmd *cobra.Command, name string) error {
	configs, err := cli.ParseTopicConfigs("--config", f.configs)
	if err != nil {
		return err
	}
	change := topicChange{Name: name, Set: make(map[string]string), Unset: append([]string{}, f.unset...), DryRun: f.dryRun}
	var ops []kadm.AlterConfig
	for _, c := range configs {
		change.Set[c.Key] = c.Value
		ops = append(ops, kadm.AlterConfig{Op: kadm.SetConfig, Name: c.Key, Value: &c.Value})
	}
	for _, key := range f.unset {
		ops = append(ops, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: key})
	}
	if cmd.Flags().Changed("partitions") {
		if f.partitions < 1 {
			return cli.Usagef("--partitions must be at least 1, not %d", f.partitions)
		}
		change.Partitions = &f.partitions
	}
	if len(ops) == 0 && change.Partitions == nil {
		return cli.Usagef("nothing to change: give --config, --unset or --partitions")
	}
	return f.WithAdmin(cmd, func(ctx context.Context, a *kadm.Client) error {
		if err := f.alterConfigs(ctx, a, name, ops); err != nil {
			return err
		}
		if change.Partitions != nil {
			if err := f.grow(ctx, a, name); err != nil {
				return err
			}
		}
		return cli.Printf(cmd, f.JSON, change, "%s\n", change.sentence())
	})
}

func (f *alterFlags) alterConfigs(ctx context.Context, a *kadm.Client, name string, ops []kadm.AlterConfig) error {
	if len(ops) == 0 {
		return nil
	}
	if err := f.checkUnset(ctx, a, name); err != nil {
		return err
	}
	alter := a.AlterTopicConfigs
	if f.dryRun {
		alter = a.ValidateAlterTopicConfigs
	}
	res, err := alter(ctx, ops, name)
	if err != nil {
		return cli.RequestError(err, cli.OnTopic(cli.ToAlterConfigs, name))
	}
	r, err := res.On(name, nil)
	if err := cmp.Or(err, r.Err); err != nil {
		return cli.TopicError(name, cli.Denied(err, cli.OnTopic(cli.ToAlterConfigs, name)), r.ErrMessage)
	}
	return nil
}

// checkUnset rejects unknown keys, because brokers report success for resetting them.
func (f *alterFlags) checkUnset(ctx context.Context, a *kadm.Client, name string) error {
	if len(f.unset) == 0 {
		return nil
	}
	configs, err := topicConfigs(ctx, a, name)
	if err != nil {
		return err
	}
	for _, key := range f.unset {
		if !slices.ContainsFunc(configs, func(c ConfigInfo) bool { return c.Key == key }) {
			return fmt.Errorf("unknown topic config %q; 'chronik topic describe --all-configs' lists them", key)
		}
	}
	return nil
}

func (f *alterFlags) grow(ctx context.Context, a *kadm.Client, name string) error {
	update := a.UpdatePartitions
	if f.dryRun {
		update = a.ValidateUpdatePartitions
	}
	res, err := update(ctx, int(f.partitions), name)
	if err != nil {
		return cli.RequestError(err, cli.OnTopic(cli.ToAlter, name))
	}
	r, err := res.On(name, nil)
	if err := cmp.Or(err, r.Err); err != nil {
		return cli.TopicError(name, cli.Denied(err, cli.OnTopic(cli.ToAlter, name)), r.ErrMessage)
	}
	return nil
}

func (c *topicChange) sentence() string {
	var parts []string
	if n := len(c.Set) + len(c.Unset); n > 0 {
		parts = append(parts, cli.Count(n, "config")+" changed")
	}
	if c.Partitions != nil {
		parts = append(parts, cli.Count(int(*c.Partitions), "partition"))
	}
	verb := "altered topic "
	if c.DryRun {
		verb = "would alter topic "
	}
	return verb + c.Name + ": " + strings.Join(parts, ", ")
}
