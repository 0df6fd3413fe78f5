package config

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cmd/chronik/internal/cli"
)

// Info is a key of a resource in JSON output.
type Info struct {
	Resource string  `json:"resource"`
	Name     string  `json:"name"`
	Key      string  `json:"key"`
	Value    *string `json:"value"`
	Source   string  `json:"source"`
	ReadOnly bool    `json:"read_only"`
}

func infoOf(r cli.ConfigResource, e *cli.ConfigEntry) Info {
	return Info{r.Kind(), r.Name, e.Name, e.Value, strings.ToLower(e.Source.String()), e.ReadOnly}
}

func newList() *cobra.Command {
	var f cli.ClientFlags
	cmd := &cobra.Command{
		Use: "list", Short: "List all values that are set", Aliases: []string{"ls"}, Args: cli.Args(cobra.NoArgs),
		Long: `List the values that are set for the cluster, its running brokers and its groups.

--json prints an array like that of 'chronik config describe'.`,
		Example: "  chronik config list",
		RunE: func(cmd *cobra.Command, _ []string) error {
			return f.WithClient(cmd, func(ctx context.Context, c *kgo.Client) error {
				resources, err := allResources(ctx, c)
				if err != nil {
					return err
				}
				infos, failed := []Info{}, error(nil)
				for _, r := range resources {
					entries, err := cli.DescribeConfig(ctx, c, r)
					if failed == nil { // The others are still listed.
						failed = err
					}
					for i := range entries {
						if r.Owns(entries[i].Source) {
							infos = append(infos, infoOf(r, &entries[i]))
						}
					}
				}
				return errors.Join(failed, cli.PrintList(cmd, f.JSON, infos, []string{"resource", "config", "value"}, func(i Info) table.Row {
					return table.Row{strings.TrimSpace(i.Resource + " " + i.Name), i.Key, cli.OrDash(i.Value)}
				}))
			})
		},
	}
	f.Add(cmd, "print the values as JSON")
	return cmd
}

// allResources returns the cluster, its running brokers and the groups that have a configuration.
func allResources(ctx context.Context, c *kgo.Client) ([]cli.ConfigResource, error) {
	brokers, err := kadm.NewClient(c).ListBrokers(ctx)
	if err != nil {
		return nil, cli.KafkaError(err, "")
	}
	all := []cli.ConfigResource{cli.ClusterDefaults}
	for _, id := range brokers.NodeIDs() {
		all = append(all, brokerResource(id))
	}
	groups, err := cli.ListConfigResources(ctx, c, kmsg.ConfigResourceTypeGroupConfig)
	if err != nil && !errors.Is(err, kerr.UnsupportedVersion) {
		return nil, err
	}
	for _, name := range groups {
		all = append(all, cli.ConfigResource{Type: kmsg.ConfigResourceTypeGroupConfig, Name: name})
	}
	return all, nil
}

func newDescribe() *cobra.Command {
	var f flags
	var all bool
	cmd := &cobra.Command{
		Use: "describe [KEY...]", Short: "Show values with their sources", Aliases: []string{"show"}, Args: cobra.ArbitraryArgs,
		Long: `Show the named keys, or those that do not have their built-in default, with the source
of each value: dynamic_broker_config (the broker), group_config (the group),
dynamic_default_broker_config (the cluster), static_broker_config (the node) or
default_config (built in). For the cluster, --all lists the keys that can be set; values
that are not set for the cluster are those of one broker.

--json prints an array of objects with resource (cluster, broker, logger or group),
name, key, value, source and read_only.`,
		Example: `  chronik config describe --all
  chronik config describe --broker 1
  chronik config describe --group billing consumer.session.timeout.ms`,
		RunE: func(cmd *cobra.Command, keys []string) error {
			r, err := f.resource(cmd)
			if err != nil {
				return err
			}
			return f.WithClient(cmd, func(ctx context.Context, c *kgo.Client) error {
				infos, err := describe(ctx, c, r, keys, all)
				if err != nil {
					return err
				}
				if len(infos) == 0 && !f.JSON {
					_, err := fmt.Fprintln(cmd.OutOrStdout(), "all configs have their default value; --all shows them")
					return err
				}
				return cli.PrintList(cmd, f.JSON, infos, []string{"config", "value", "source"}, func(i Info) table.Row {
					if i.ReadOnly {
						i.Source += ", read-only"
					}
					return table.Row{i.Key, cli.OrDash(i.Value), i.Source}
				})
			})
		},
	}
	f.add(cmd, "print the values as JSON")
	cmd.Flags().BoolVarP(&all, "all", "a", false, "also show configs that have their default value")
	return cmd
}

func describe(ctx context.Context, c *kgo.Client, r cli.ConfigResource, keys []string, all bool) ([]Info, error) {
	entries, err := cli.DescribeConfig(ctx, c, r)
	if err == nil && r == cli.ClusterDefaults && (all || len(keys) > 0) {
		entries, err = withUnsetDefaults(ctx, c, entries, keys)
	}
	if err != nil {
		return nil, err
	}
	for _, key := range keys {
		if !hasKey(entries, key) {
			return nil, fmt.Errorf("%s has no config %q; --all lists the keys", r, key)
		}
	}
	infos := []Info{}
	for i := range entries {
		if e := &entries[i]; slices.Contains(keys, e.Name) || len(keys) == 0 && (all || e.Source != kmsg.ConfigSourceDefaultConfig) {
			infos = append(infos, infoOf(r, e))
		}
	}
	return infos, nil
}

func hasKey(entries []cli.ConfigEntry, key string) bool {
	return slices.ContainsFunc(entries, func(e cli.ConfigEntry) bool { return e.Name == key })
}

// withUnsetDefaults adds to the cluster's defaults the other keys that are writable or named.
// Brokers describe these only for themselves, so a value that is set on the broker is skipped.
func withUnsetDefaults(ctx context.Context, c *kgo.Client, set []cli.ConfigEntry, named []string) ([]cli.ConfigEntry, error) {
	meta, err := kadm.NewClient(c).BrokerMetadata(ctx)
	if err != nil {
		return nil, cli.KafkaError(err, "")
	}
	entries, err := cli.DescribeConfig(ctx, c, brokerResource(meta.Controller))
	for i := range entries {
		e := &entries[i]
		if hasKey(set, e.Name) || e.ReadOnly && !slices.Contains(named, e.Name) {
			continue
		}
		if e.Source == kmsg.ConfigSourceDynamicBrokerConfig {
			e.Value, e.Source = nil, kmsg.ConfigSourceDefaultConfig
			if len(e.ConfigSynonyms) > 1 {
				e.Value, e.Source = e.ConfigSynonyms[1].Value, e.ConfigSynonyms[1].Source
			}
		}
		set = append(set, *e)
	}
	slices.SortFunc(set, func(a, b cli.ConfigEntry) int { return strings.Compare(a.Name, b.Name) })
	return set, err
}
