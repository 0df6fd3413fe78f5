// Package acl implements "chronik acl": it adds, removes, lists and explains ACLs and sets the
// access policy.
package acl

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/authz"
	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/text"
)

// Command returns the acl command.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "acl", Short: "Manage ACLs and the access policy", GroupID: cli.GroupClient,
		Long: `Manage ACLs. A cluster enforces them if it was secured with --secure or a bundle, if a
node runs with --super-users, or after 'chronik acl policy set --enforce'. Run
'chronik acl policy' to see whether yours does. Super users may do
everything. Any other principal may do what an ACL allows and none denies.

A resource is topic:NAME, group:NAME, transaction:ID or cluster. An asterisk after a
name makes it a prefix, and alone it matches all names: quote it for the shell. A user
is a name from 'chronik user', User:CN=... for a certificate, ANONYMOUS for clients that
do not authenticate, or * for all principals.`,
		Example: `  chronik acl add alice write topic:orders
  chronik acl add bob read 'topic:orders*' group:billing
  chronik acl list
  chronik acl explain bob read topic:orders-eu
  chronik acl remove bob read group:billing`,
		Args: cli.NoSubcommand, RunE: cli.NeedSubcommand,
	}
	cmd.AddCommand(newAdd(), newRemove(), newList(), newExplain(), newPolicy(), newRecover())
	return cmd
}

// aclFlags are the flags of commands that change ACLs.
type aclFlags struct {
	outputFlags
	cli.YesFlag
	deny bool
	host string
}

// aclsOf returns the ACLs that the arguments PRINCIPAL OPERATION RESOURCE... name.
func (f *aclFlags) aclsOf(a []string) ([]authz.ACL, error) {
	var all []authz.ACL
	for _, arg := range a[2:] {
		r, err := parseResource(arg)
		if err != nil {
			return nil, err
		}
		for word := range strings.SplitSeq(a[1], ",") {
			op, err := parseOperation(strings.TrimSpace(word), r.kind)
			if err != nil {
				return nil, err
			}
			one := authz.ACL{
				Type: r.kind, Pattern: r.pattern, Name: r.name, Principal: principalOf(a[0]), Host: f.host,
				Operation: op, Permission: kmsg.ACLPermissionTypeAllow,
			}
			if f.deny {
				one.Permission = kmsg.ACLPermissionTypeDeny
			}
			all = append(all, one)
		}
	}
	return all, nil
}

func newAdd() *cobra.Command {
	f := aclFlags{}
	cmd := &cobra.Command{
		Use: "add USER OPERATION[,...] RESOURCE...", Short: "Add ACLs that allow or deny operations", Args: cli.Args(cobra.MinimumNArgs(3)),
		Long: `Grant a user operations on resources: read, write, create, delete, alter, describe,
describe-configs, alter-configs, cluster-action, idempotent-write, or all. Read, write,
delete and alter each imply describe. A consumer needs read on its topics and its
group, a producer write on its topics, and on transaction:ID if it uses transactions.
A deny ACL takes precedence over any allow ACL.

--json prints the added ACLs as an array.`,
		Example: `  chronik acl add alice read,write topic:orders
  chronik acl add bob read 'topic:orders*' group:billing
  chronik acl add carol all 'topic:*' 'group:*' cluster
  chronik acl add bob delete 'topic:*' --deny`,
		RunE: func(cmd *cobra.Command, a []string) error {
			if err := checkACLHost(f.host); err != nil {
				return err
			}
			acls, err := f.aclsOf(a)
			if err != nil {
				return err
			}
			return f.WithClient(cmd, func(ctx context.Context, c *kgo.Client) error {
				added, err := cli.CreateACLs(ctx, c, acls)
				return errors.Join(err, f.print(cmd, "added", infosOf(added)))
			})
		},
	}
	f.Add(cmd, "print the ACLs as JSON")
	cmd.Flags().BoolVar(&f.deny, "deny", false, "add deny ACLs instead of allow ACLs")
	cmd.Flags().StringVar(&f.host, "host", authz.Wildcard, "apply only to clients at this IP address, or in a range such as 10.0.0.0/8")
	return cmd
}

// print prints the ACLs that were changed.
func (f *outputFlags) print(cmd *cobra.Command, done string, all []Info) error {
	if f.JSON {
		return cli.PrintJSON(cmd.OutOrStdout(), all)
	}
	for _, a := range all {
		if _, err := text.Fprintf(cmd.OutOrStdout(), "%s: %s\n", done, a); err != nil {
			return err
		}
	}
	return nil
}

func newRemove() *cobra.Command {
	f := aclFlags{}
	cmd := &cobra.Command{
		Use: "remove USER [OPERATION[,...] RESOURCE...]", Short: "Remove ACLs", Aliases: []string{"rm"}, Args: cli.Args(func(_ *cobra.Command, a []string) error {
			if len(a) == 1 || len(a) >= 3 {
				return nil
			}
			return errors.New("expected USER to remove all its ACLs, or USER OPERATION RESOURCE")
		}),
		Long: `Remove ACLs as they were added, or all ACLs of a user. The user keeps the permissions
that other ACLs grant.

--json prints the removed ACLs as an array.`,
		Example: `  chronik acl remove bob read group:billing
  chronik acl remove bob delete 'topic:*' --deny
  chronik acl remove bob --yes`,
		RunE: f.remove,
	}
	f.Add(cmd, "print the removed ACLs as JSON")
	f.AddYes(cmd)
	cmd.Flags().BoolVar(&f.deny, "deny", false, "remove deny ACLs instead of allow ACLs")
	cmd.Flags().StringVar(&f.host, "host", "", "remove only ACLs for this address or range (default: any)")
	return cmd
}

func (f *aclFlags) remove(cmd *cobra.Command, a []string) error {
	req := kmsg.NewPtrDeleteACLsRequest()
	filter := func(acl *authz.ACL) {
		one := kmsg.NewDeleteACLsRequestFilter()
		one.ResourceType, one.ResourcePatternType, one.Principal = acl.Type, acl.Pattern, &acl.Principal
		one.Operation, one.PermissionType = acl.Operation, acl.Permission
		if acl.Name != "" {
			one.ResourceName = &acl.Name
		}
		if f.host != "" {
			one.Host = &f.host
		}
		req.Filters = append(req.Filters, one)
	}
	if len(a) == 1 {
		if err := f.ConfirmDelete(cmd, "all ACLs of "+a[0], "all ACLs of "+a[0]); err != nil {
			return err
		}
		filter(&authz.ACL{Type: 1, Pattern: 1, Principal: principalOf(a[0]), Operation: 1, Permission: 1}) // any
	} else {
		acls, err := f.aclsOf(a)
		if err != nil {
			return err
		}
		for i := range acls {
			filter(&acls[i])
		}
	}
	return f.WithClient(cmd, func(ctx context.Context, c *kgo.Client) error {
		resp, err := cli.RetryDial(ctx, func() (*kmsg.DeleteACLsResponse, error) { return req.RequestWith(ctx, c) })
		if err != nil {
			return cli.KafkaError(err, "")
		}
		gone := []Info{}
		for _, r := range resp.Results {
			if err := cli.Denied(cli.ACLError(r.ErrorCode, r.ErrorMessage), cli.OnCluster(cli.ToAlter)); err != nil {
				return err
			}
			for _, m := range r.MatchingACLs {
				gone = append(gone, infoOf(&authz.ACL{
					Type: m.ResourceType, Pattern: m.ResourcePatternType, Name: m.ResourceName, Principal: m.Principal, Host: m.Host, Operation: m.Operation, Permission: m.PermissionType,
				}))
			}
		}
		if len(gone) == 0 {
			return fmt.Errorf("no ACL matches; see 'chronik acl list %s'", a[0])
		}
		return f.print(cmd, "removed", gone)
	})
}

func newList() *cobra.Command {
	var f outputFlags
	var about string
	cmd := &cobra.Command{
		Use: "list [USER]", Short: "List ACLs", Aliases: []string{"ls"}, Args: cli.Args(cobra.MaximumNArgs(1)),
		Long: `List all ACLs, or those of one principal. --resource lists the ACLs that apply to a
resource, including prefixed and wildcard ones.

--json prints an array of objects with principal, permission, operation, resource and
host.`,
		Example: "  chronik acl list\n  chronik acl list bob\n  chronik acl list --resource topic:orders-eu",
		RunE: func(cmd *cobra.Command, a []string) error {
			req := kmsg.NewPtrDescribeACLsRequest()
			req.ResourceType, req.ResourcePatternType, req.Operation, req.PermissionType = 1, 1, 1, 1 // any
			if len(a) == 1 {
				req.Principal = new(principalOf(a[0]))
			}
			if about != "" {
				r, err := parseResource(about)
				if err != nil {
					return err
				}
				req.ResourceType, req.ResourceName, req.ResourcePatternType = r.kind, &r.name, r.pattern
				if r.pattern == kmsg.ACLResourcePatternTypeLiteral && r.name != authz.Wildcard {
					req.ResourcePatternType = kmsg.ACLResourcePatternTypeMatch
				}
			}
			return f.WithClient(cmd, func(ctx context.Context, c *kgo.Client) error {
				acls, err := cli.DescribeACLs(ctx, c, req)
				if err != nil {
					return err
				}
				return f.list(cmd, acls)
			})
		},
	}
	f.Add(cmd, "print the ACLs as JSON")
	cmd.Flags().StringVar(&about, "resource", "", "list only ACLs that apply to this resource, such as topic:orders")
	return cmd
}

func (f *outputFlags) list(cmd *cobra.Command, acls []*authz.ACL) error {
	all := infosOf(acls)
	if f.JSON {
		return cli.PrintJSON(cmd.OutOrStdout(), all)
	}
	w := cli.NewTable(cmd.OutOrStdout(), "resource", "principal", "permission", "operation", "host")
	for _, a := range all {
		w.AppendRow(table.Row{a.Resource, a.Principal, a.Permission, a.Operation, a.Host})
	}
	w.Render()
	return nil
}

// outputFlags are the client flags with the methods that print ACLs.
type outputFlags struct{ cli.ClientFlags }
