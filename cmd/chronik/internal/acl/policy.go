package acl

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"chronik/actors/health/doctor"
	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/adminapi"
	"chronik/protocol/text"
)

const policyRoute = "/api/v1/policy"

const policyJSONHelp = `--json prints an object with enforced, super_users, allow_everyone_if_no_acl_found,
plaintext_exempt, changeable, overrides and flags.`

func newPolicy() *cobra.Command {
	var f cli.AdminFlags
	cmd := &cobra.Command{
		Use: "policy", Short: "Show or change the cluster's access policy", Args: cli.NoSubcommand,
		Long: `Show the access policy that all nodes apply: whether ACLs are enforced, the super users,
and whether resources without any ACL are open to everyone. It combines the flags of all
nodes with the overrides of 'chronik acl policy set'. The command uses the admin API.

` + policyJSONHelp,
		Example: "  chronik acl policy\n  chronik acl policy set --add-super-user User:ops",
		RunE: func(cmd *cobra.Command, _ []string) error {
			var p adminapi.AccessPolicy
			if err := f.Get(cmd.Context(), policyRoute, &p); err != nil {
				return err
			}
			return printPolicy(cmd, &p, f.JSON)
		},
	}
	f.Add(cmd, "print the policy as JSON")
	cmd.AddCommand(newPolicySet())
	return cmd
}

func newPolicySet() *cobra.Command {
	var f cli.AdminFlags
	var change adminapi.PolicyChange
	var enforce, allow bool
	cmd := &cobra.Command{
		Use: "set", Short: "Change the access policy on all nodes", Args: cli.Args(cobra.NoArgs),
		Long: `Change the access policy on all nodes, also for open connections. A change overrides the
nodes' flags until --reset, so a restart with outdated flags does not undo it. It needs
ALTER on the cluster and feature level 4.

` + policyJSONHelp,
		Example: `  chronik acl policy set --add-super-user ops --remove-super-user admin
  chronik acl policy set --enforce
  chronik acl policy set --allow-everyone-if-no-acl-found=false
  chronik acl policy set --reset`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("enforce") {
				change.Enforce = &enforce
			}
			if cmd.Flags().Changed("allow-everyone-if-no-acl-found") {
				change.AllowIfNoACL = &allow
			}
			if change.Enforce == nil && change.AllowIfNoACL == nil && len(change.AddSuperUsers)+len(change.RemoveSuperUsers) == 0 && !change.Reset {
				return cli.Usagef("nothing to change: give --enforce, --allow-everyone-if-no-acl-found, --add-super-user, --remove-super-user or --reset")
			}
			for _, list := range [][]string{change.AddSuperUsers, change.RemoveSuperUsers} {
				for i := range list {
					list[i] = principalOf(list[i])
				}
			}
			var p adminapi.AccessPolicy
			if err := f.Post(cmd.Context(), policyRoute, change, &p); err != nil {
				return err
			}
			return printPolicy(cmd, &p, f.JSON)
		},
	}
	f.Add(cmd, "print the resulting policy as JSON")
	fl := cmd.Flags()
	fl.BoolVar(&enforce, "enforce", false, "enforce ACLs on all listeners, including plaintext migration listeners; =false gives every client full access")
	fl.BoolVar(&allow, "allow-everyone-if-no-acl-found", false, "give every principal full access to resources without any ACL; =false denies it")
	fl.StringArrayVar(&change.AddSuperUsers, "add-super-user", nil, "`principal` to make a super user; can be repeated")
	fl.StringArrayVar(&change.RemoveSuperUsers, "remove-super-user", nil, "`principal` to remove from the super users; can be repeated")
	fl.BoolVar(&change.Reset, "reset", false, "discard all earlier changes, so that the nodes' flags define the policy again")
	fl.BoolVar(&change.Force, "force", false, "apply the change even if no super user can authenticate afterwards")
	return cmd
}

func printPolicy(cmd *cobra.Command, p *adminapi.AccessPolicy, asJSON bool) error {
	if asJSON {
		return cli.PrintJSON(cmd.OutOrStdout(), p)
	}
	enforced := "no"
	switch {
	case p.Enforced && p.PlaintextExempt:
		enforced = "yes, except on PLAINTEXT listeners"
	case p.Enforced:
		enforced = "yes, on all listeners"
	}
	users := func(list []string) string { return cli.OrNone(strings.Join(list, ";")) }
	lines := []string{
		"ACLs enforced: " + enforced, "super users: " + users(p.SuperUsers), fmt.Sprintf("allow everyone if no ACL is found: %t", p.AllowIfNoACL),
	}
	for _, n := range p.Flags {
		lines = append(lines, fmt.Sprintf("flags of %s: super-users %s, allow-everyone-if-no-acl-found %t",
			doctor.Names{n.Node: n.Label}.Nodes(n.Node), users(n.SuperUsers), n.AllowIfNoACL))
	}
	o := &p.Overrides
	if o.Enforce != nil {
		lines = append(lines, fmt.Sprintf("override: enforce %t", *o.Enforce))
	}
	if o.AllowIfNoACL != nil {
		lines = append(lines, fmt.Sprintf("override: allow-everyone-if-no-acl-found %t", *o.AllowIfNoACL))
	}
	for _, user := range o.AddSuperUsers {
		lines = append(lines, "override: add super user "+user)
	}
	for _, user := range o.RemoveSuperUsers {
		lines = append(lines, "override: remove super user "+user)
	}
	if !p.Changeable {
		lines = append(lines, "only flags define the policy until 'chronik cluster features upgrade'")
	}
	for _, line := range lines {
		if _, err := text.Fprintf(cmd.OutOrStdout(), "%s\n", line); err != nil {
			return err
		}
	}
	return nil
}
