// Package quota implements "chronik quota": it sets, deletes, lists and explains client quotas.
package quota

import (
	"context"
	"fmt"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/cluster/quota"
	"chronik/cmd/chronik/internal/cli"
)

// Command returns the quota command.
func Command() *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use: "quota", Short: "Manage client quotas", GroupID: cli.GroupClient,
		Long: `Manage client quotas. A quota belongs to an entity: a user, a client id, both, or an
IP address. A default entity gives each name that has no quota of its own a separate
budget. Each node enforces the full rate by itself.

  producer_byte_rate        bytes of Produce requests per second
  consumer_byte_rate        bytes of Fetch responses per second
  request_percentage        estimated request time; 100 is one CPU core
  controller_mutation_rate  partitions created or deleted per second
  connection_creation_rate  connections per second; for addresses only`,
		Example: `  chronik quota set --default-user producer_byte_rate=10MiB
  chronik quota list
  chronik quota explain --user alice --client-id billing
  chronik quota delete --default-user`,
	}, newSet(), newDelete(), newList(), newExplain())
}

func newSet() *cobra.Command {
	var f flags
	cmd := &cobra.Command{
		Use: "set QUOTA=VALUE...", Short: "Set quotas of an entity", Args: cli.SomeArgs("QUOTA=VALUE"),
		Long: `Set quotas of the entity that the flags name. Its other quotas stay. Byte rates accept a
unit, as in 10MiB. A change applies to open connections too.

--json prints an object with entity and the quotas that were set.`,
		Example: `  chronik quota set --user alice producer_byte_rate=10MiB consumer_byte_rate=20MiB
  chronik quota set --user alice --default-client-id request_percentage=50
  chronik quota set --default-ip connection_creation_rate=100`,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			var c quota.Change
			if c.Entity, err = f.entity(cmd); err != nil {
				return err
			}
			if c.Limits, err = parseLimits(c.Entity, args); err != nil {
				return err
			}
			return f.WithClient(cmd, func(ctx context.Context, client *kgo.Client) error {
				return f.alter(ctx, cmd, client, "set", &c.Entry, &c)
			})
		},
	}
	f.add(cmd, "print the quotas as JSON", true)
	return cmd
}

// alter applies a change and prints the quotas that it affects.
func (f *flags) alter(ctx context.Context, cmd *cobra.Command, client *kgo.Client, done string, affected *quota.Entry, c *quota.Change) error {
	if _, err := cli.AlterQuotas(ctx, client, []quota.Change{*c}); err != nil {
		return err
	}
	var pairs []string
	for k := range quota.NumKeys {
		if affected.Limits[k] != 0 {
			pairs = append(pairs, k.String()+"="+valueText(k, affected.Limits[k]))
		}
	}
	return cli.Printf(cmd, f.JSON, cli.QuotaInfoOf(affected), "%s for %s: %s\n", done, c.Entity.String(), strings.Join(pairs, ", "))
}

func newDelete() *cobra.Command {
	var f flags
	cmd := &cobra.Command{
		Use: "delete [QUOTA...]", Short: "Delete quotas of an entity", Aliases: []string{"rm"}, Args: cobra.ArbitraryArgs,
		Long: `Delete the named quotas of an entity, or all of them. Its clients then get the quotas of
the next matching entity, if there is one.

--json prints an object with entity and the quotas that were deleted.`,
		Example: "  chronik quota delete --user alice producer_byte_rate\n  chronik quota delete --default-ip",
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			var c quota.Change
			if c.Entity, err = f.entity(cmd); err != nil {
				return err
			}
			for _, arg := range args {
				k, err := parseKey(arg)
				if err != nil {
					return err
				}
				c.Remove[k] = true
			}
			return f.WithClient(cmd, func(ctx context.Context, client *kgo.Client) error {
				index, err := cli.DescribeQuotas(ctx, client)
				if err != nil {
					return err
				}
				gone, has := quota.Entry{Entity: c.Entity}, index.Get(c.Entity)
				for k := range quota.NumKeys {
					if c.Remove[k] = c.Remove[k] || len(args) == 0; c.Remove[k] && has != nil {
						gone.Limits[k] = has.Limits[k]
					}
				}
				if gone.Limits == (quota.Limits{}) {
					return fmt.Errorf("%s has no such quota; see 'chronik quota list'", c.Entity)
				}
				return f.alter(ctx, cmd, client, "deleted", &gone, &c)
			})
		},
	}
	f.add(cmd, "print the deleted quotas as JSON", true)
	return cmd
}

func newList() *cobra.Command {
	var f flags
	cmd := &cobra.Command{
		Use: "list", Short: "List quotas", Aliases: []string{"ls"}, Args: cli.Args(cobra.NoArgs),
		Long: `List all quotas, or those of the entities that have the parts that the flags name.

--json prints an array of objects with entity, which maps user, client-id or ip to a
name or to null for the default, and quotas, which maps quotas to numbers.`,
		Example: "  chronik quota list\n  chronik quota list --user alice",
		RunE: func(cmd *cobra.Command, _ []string) error {
			parts, err := f.parts(cmd)
			if err != nil {
				return err
			}
			filter := quota.Filter{Parts: parts}
			return f.show(cmd, func(index *quota.Index) (found []*quota.Entry) {
				for _, e := range index.All() {
					if filter.Matches(&e.Entity) {
						found = append(found, e)
					}
				}
				return found
			})
		},
	}
	f.add(cmd, "print the quotas as JSON", true)
	return cmd
}

func newExplain() *cobra.Command {
	var f flags
	cmd := &cobra.Command{
		Use: "explain", Short: "Show which quotas apply to a client", Args: cli.Args(cobra.NoArgs),
		Long: `Show the quotas that apply to a client, and the entity that each comes from. Without
--user, the client is ANONYMOUS. Without --client-id, its id is empty.

--json prints an array like that of 'chronik quota list'.`,
		Example: "  chronik quota explain --user alice --client-id billing --ip 10.0.0.7",
		RunE: func(cmd *cobra.Command, _ []string) error {
			client, err := f.parts(cmd)
			if err != nil {
				return err
			}
			if client[quota.User].Kind == quota.Absent {
				client[quota.User].Name = "ANONYMOUS"
			}
			return f.show(cmd, func(index *quota.Index) (found []*quota.Entry) {
				match := index.ForClient(client[quota.User].Name, client[quota.ClientID].Name)
				match[quota.ConnectionCreationRate] = index.ForAddress(client[quota.IP].Name)
				for k, e := range match {
					if e != nil {
						one := &quota.Entry{Entity: e.Entity}
						one.Limits[k] = e.Limits[k]
						found = append(found, one)
					}
				}
				return found
			})
		},
	}
	f.add(cmd, "print the quotas as JSON", false)
	return cmd
}

// show prints a selection of the cluster's quotas.
func (f *flags) show(cmd *cobra.Command, selection func(*quota.Index) []*quota.Entry) error {
	return f.WithClient(cmd, func(ctx context.Context, client *kgo.Client) error {
		index, err := cli.DescribeQuotas(ctx, client)
		if err != nil {
			return err
		}
		infos, w := []cli.QuotaInfo{}, cli.NewTable(cmd.OutOrStdout(), "entity", "quota", "value")
		for _, e := range selection(index) {
			infos = append(infos, cli.QuotaInfoOf(e))
			for k := range quota.NumKeys {
				if e.Limits[k] != 0 {
					w.AppendRow(table.Row{e.Entity.String(), k.String(), valueText(k, e.Limits[k])})
				}
			}
		}
		if f.JSON {
			return cli.PrintJSON(cmd.OutOrStdout(), infos)
		}
		w.Render()
		return nil
	})
}
