package config

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/cluster/topicconfig"
	"chronik/cmd/chronik/internal/cli"
)

// Change is what set or delete has changed, in JSON output.
type Change struct {
	Resource string            `json:"resource"`
	Name     string            `json:"name"`
	Set      map[string]string `json:"set"`
	Deleted  []string          `json:"deleted"`
	DryRun   bool              `json:"dry_run"`
}

type alterFlags struct {
	flags
	cli.YesFlag
	dryRun bool
}

const alterHelp = `All keys change or none. A cluster default also applies to existing topics, so the command
asks for confirmation, or requires --yes, if it shortens their retention.

--json prints an object with resource, name, set, deleted and dry_run.`

func (f *alterFlags) add(cmd *cobra.Command) *cobra.Command {
	f.flags.add(cmd, "print what was changed as JSON")
	f.AddYes(cmd)
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "validate the change without applying it")
	return cmd
}

func newSet() *cobra.Command {
	var f alterFlags
	return f.add(&cobra.Command{
		Use: "set KEY=VALUE...", Short: "Set values", Args: cli.SomeArgs("KEY=VALUE"),
		Long: "Set values. Keys that end in .ms or .bytes accept a unit, as in 30d or 10MiB.\n\n" + alterHelp,
		Example: `  chronik config set log.retention.ms=30d message.max.bytes=8MiB
  chronik config set --broker 1 log.cleaner.backoff.ms=1s
  chronik config set --logger 1 root=DEBUG`,
		RunE: func(cmd *cobra.Command, args []string) error {
			pairs, err := cli.ParseTopicConfigs("config", args)
			if err != nil {
				return err
			}
			var ops []topicconfig.Op
			for _, p := range pairs {
				ops = append(ops, topicconfig.Op{Key: p.Key, Value: &p.Value})
			}
			return f.run(cmd, "set", "set", ops)
		},
	})
}

func newDelete() *cobra.Command {
	var f alterFlags
	return f.add(&cobra.Command{
		Use: "delete KEY...", Short: "Delete values", Aliases: []string{"rm", "unset"}, Args: cli.SomeArgs("KEY"),
		Long:    "Delete values, so that those of the next source apply.\n\n" + alterHelp,
		Example: "  chronik config delete num.partitions\n  chronik config delete --group billing consumer.session.timeout.ms",
		RunE: func(cmd *cobra.Command, keys []string) error {
			var ops []topicconfig.Op
			for _, key := range keys {
				ops = append(ops, topicconfig.Op{Key: key, Kind: topicconfig.OpDelete})
			}
			return f.run(cmd, "delete", "deleted", ops)
		},
	})
}

func (f *alterFlags) run(cmd *cobra.Command, verb, done string, ops []topicconfig.Op) error {
	r, err := f.resource(cmd)
	if err != nil {
		return err
	}
	var shortens bool
	err = f.WithClient(cmd, func(ctx context.Context, c *kgo.Client) (err error) {
		if shortens, err = check(ctx, c, r, ops); err != nil {
			return err
		}
		return cli.AlterConfig(ctx, c, r, ops, f.dryRun || shortens)
	})
	const lost = "the records beyond the shorter retention, in all topics that inherit it"
	switch {
	case err != nil:
	case f.dryRun:
		if done = "would " + verb; shortens {
			fmt.Fprintln(cmd.ErrOrStderr(), "warning: the change deletes "+lost)
		}
	case shortens: // The prompt must not count against the timeout of a request.
		if err = f.ConfirmDelete(cmd, lost, lost); err == nil {
			err = f.WithClient(cmd, func(ctx context.Context, c *kgo.Client) error { return cli.AlterConfig(ctx, c, r, ops, false) })
		}
	}
	if err != nil {
		return err
	}
	change, words := Change{r.Kind(), r.Name, make(map[string]string), []string{}, f.dryRun}, []string(nil)
	for _, op := range ops {
		if op.Value == nil {
			change.Deleted, words = append(change.Deleted, op.Key), append(words, op.Key)
		} else {
			change.Set[op.Key], words = *op.Value, append(words, op.Key+"="+*op.Value)
		}
	}
	return cli.Printf(cmd, f.JSON, change, "%s for %s: %s\n", done, r.String(), strings.Join(words, ", "))
}

// check rejects the deletion of a key that is not set, for which brokers report success. It reports
// whether the changes shorten the default retention.
func check(ctx context.Context, c *kgo.Client, r cli.ConfigResource, ops []topicconfig.Op) (shortens bool, err error) {
	entries, err := cli.DescribeConfig(ctx, c, r)
	if err != nil {
		return false, err
	}
	before := make(map[string]string)
	for i := range entries {
		if e := &entries[i]; r.Owns(e.Source) {
			before[e.Name] = *cmp.Or(e.Value, new(""))
		}
	}
	after := maps.Clone(before)
	for _, op := range ops {
		if op.Value != nil {
			after[op.Key] = *op.Value
		} else if _, set := before[op.Key]; set {
			delete(after, op.Key)
		} else {
			return false, fmt.Errorf("%s has no value for %q; see 'chronik config list'", r, op.Key)
		}
	}
	from, to := topicDefaults(before), topicDefaults(after)
	return topicconfig.Shorter(to.RetentionMs, from.RetentionMs) || topicconfig.Shorter(to.RetentionBytes, from.RetentionBytes), nil
}

func topicDefaults(cluster map[string]string) topicconfig.Config {
	return topicconfig.Resolve(maps.All(topicconfig.Inherited(maps.All(cluster))))
}
