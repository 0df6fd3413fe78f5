package acl

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	"chronik/actors/serve/handlers"
	"chronik/cluster/authz"
	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/text"
)

// DecisionInfo is a decision in JSON output.
type DecisionInfo struct {
	Allowed bool   `json:"allowed"`
	Reason  string `json:"reason"`
	Rule    *Info  `json:"rule"` // the deciding ACL, or null
}

func newExplain() *cobra.Command {
	var f outputFlags
	var host string
	cmd := &cobra.Command{
		Use: "explain USER OPERATION RESOURCE", Short: "Show whether a user may do something, and which ACL decides", Args: cli.Args(cobra.ExactArgs(3)),
		Long: `Show whether a user may do something, and which ACL decides. The operation is not
attempted: the command reads the ACLs and the access policy and evaluates them.

--json prints an object with allowed, reason and rule (the deciding ACL, or null).`,
		Example: "  chronik acl explain bob read topic:orders-eu\n  chronik acl explain bob write topic:orders --host 10.1.2.3",
		RunE: func(cmd *cobra.Command, a []string) error {
			r, err := parseResource(a[2])
			if err != nil {
				return err
			}
			if r.pattern == kmsg.ACLResourcePatternTypePrefixed || r.name == authz.Wildcard {
				return cli.Usagef("resource %q is a pattern: give a single resource", a[2])
			}
			op, err := parseOperation(a[1], r.kind)
			if err != nil {
				return err
			}
			client := authz.Client{User: strings.TrimPrefix(a[0], authz.UserType)}
			if host != "" {
				if client.Host, err = netip.ParseAddr(host); err != nil {
					return cli.Usagef("--host %q is not an IP address", host)
				}
				client.Host = client.Host.Unmap().WithZone("")
			}
			return f.WithClient(cmd, func(ctx context.Context, c *kgo.Client) error {
				d, err := explain(ctx, c, client, op, r)
				if err != nil {
					return err
				}
				return f.printDecision(cmd, a, d)
			})
		},
	}
	f.Add(cmd, "print the decision as JSON")
	cmd.Flags().StringVar(&host, "host", "", "`address` that the user connects from (default: one that no ACL names)")
	return cmd
}

// explanation is the decision about one operation.
type explanation struct {
	authz.Decision
	// exempt names the listeners on which an anonymous client needs no ACL.
	exempt []string
}

// explain decides as the cluster's nodes do.
func explain(ctx context.Context, c *kgo.Client, client authz.Client, op kmsg.ACLOperation, r resource) (explanation, error) {
	rules, err := rulesFor(ctx, c, r.kind, r.name)
	if err != nil {
		return explanation{}, err
	}
	policy, exempt, err := policyOf(ctx, c)
	if err != nil {
		return explanation{}, err
	}
	a := policy.Authorizer()
	e := explanation{Decision: a.Explain(rules, client, op, r.kind, r.name)}
	if !e.Allowed && op == kmsg.ACLOperationCreate && r.kind == kmsg.ACLResourceTypeTopic {
		// As in Kafka, CREATE on the cluster covers every topic, even one that an ACL denies.
		if rules, err = rulesFor(ctx, c, kmsg.ACLResourceTypeCluster, authz.ClusterName); err != nil {
			return e, err
		}
		if d := a.Explain(rules, client, op, kmsg.ACLResourceTypeCluster, authz.ClusterName); d.Allowed {
			e.Decision = d
		}
	}
	if !e.Allowed && client.User == conn.Anonymous {
		e.exempt = exempt
	}
	return e, nil
}

// rulesFor returns the ACLs that cover a resource.
func rulesFor(ctx context.Context, c *kgo.Client, kind kmsg.ACLResourceType, name string) (*authz.Rules, error) {
	req := kmsg.NewPtrDescribeACLsRequest()
	req.ResourceType, req.ResourceName, req.ResourcePatternType = kind, &name, kmsg.ACLResourcePatternTypeMatch
	req.Operation, req.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	acls, err := cli.DescribeACLs(ctx, c, req)
	return authz.NewRules(acls), err
}

// policyOf returns the policy of a cluster that enforces ACLs, and the exempt listeners of the
// brokers that respond. Apache Kafka does not reveal its super users.
func policyOf(ctx context.Context, c *kgo.Client) (policy authz.Policy, exempt []string, err error) {
	meta, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, c)
	if err != nil {
		return policy, nil, err
	}
	req := kmsg.NewPtrDescribeConfigsRequest()
	for i := range meta.Brokers {
		one := kmsg.NewDescribeConfigsRequestResource()
		one.ResourceType, one.ResourceName = kmsg.ConfigResourceTypeBroker, fmt.Sprint(meta.Brokers[i].NodeID)
		one.ConfigNames = []string{"super.users", "allow.everyone.if.no.acl.found", handlers.ExemptListenersKey}
		req.Resources = append(req.Resources, one)
	}
	resp, err := req.RequestWith(ctx, c)
	if resp == nil || len(resp.Resources) == 0 {
		return authz.Policy{Enforced: true}, nil, cli.KafkaError(err, "")
	}
	policy.Enforced = true
	for _, r := range resp.Resources {
		if err := cli.ACLError(r.ErrorCode, r.ErrorMessage); err != nil {
			return policy, nil, fmt.Errorf("read the super users: %w", err)
		}
		for _, v := range r.Configs {
			switch {
			case v.Value == nil || *v.Value == "":
			case v.Name == "super.users": // a subject can contain a semicolon
				policy.SuperUsers = strings.Split(strings.ReplaceAll(*v.Value, ";"+authz.UserType, "\n"+authz.UserType), "\n")
			case v.Name == handlers.ExemptListenersKey:
				exempt = append(exempt, strings.Split(*v.Value, ",")...)
			case v.Name == "allow.everyone.if.no.acl.found":
				policy.AllowIfNoACL = *v.Value == "true"
			}
		}
	}
	slices.Sort(exempt)
	return policy, slices.Compact(exempt), nil
}

func (f *outputFlags) printDecision(cmd *cobra.Command, a []string, d explanation) error {
	info := DecisionInfo{Allowed: d.Allowed}
	if d.ACL != nil {
		info.Rule = new(infoOf(d.ACL))
	}
	switch d.Reason {
	case authz.SuperUser:
		info.Reason = a[0] + " is a super user"
	case authz.Denied, authz.AllowedBy:
		info.Reason = "by the ACL: " + info.Rule.String()
	case authz.NotCovered:
		info.Reason = "there is no ACL for " + a[2]
	default:
		info.Reason = "no ACL for " + a[2] + " allows it"
	}
	if len(d.exempt) > 0 {
		info.Allowed, info.Rule = true, nil
		info.Reason = fmt.Sprintf("ACLs do not apply on migration listener %s; on other listeners it is denied (%s)", strings.Join(d.exempt, ", "), info.Reason)
	}
	if f.JSON {
		return cli.PrintJSON(cmd.OutOrStdout(), info)
	}
	word := "denied"
	if info.Allowed {
		word = "allowed"
	}
	if _, err := text.Fprintf(cmd.OutOrStdout(), "%s: %s\n", word, info.Reason); err != nil || info.Allowed || d.ACL != nil {
		return err
	}
	_, err := text.Fprintf(cmd.OutOrStdout(), "To allow it: chronik acl add %s %s %s\n", a[0], a[1], a[2])
	return err
}
