package audit

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/authz"
	"chronik/protocol/scram"
)

// details say what a change was, where the names in its answer do not.
type details []string

func (d *details) add(format string, args ...any) {
	if len(*d) < namesMax {
		*d = append(*d, fmt.Sprintf(format, args...))
	}
}

// setting adds the change of a configuration. Only topics' values are told: among those for
// brokers, clients may send passwords.
func (d *details) setting(kind kmsg.ConfigResourceType, of, how, key string, value *string) {
	switch {
	case kind != kmsg.ConfigResourceTypeTopic:
		d.add("broker %s: %s %s", of, how, key)
	case value == nil:
		d.add("%s: %s %s", of, how, key)
	default:
		d.add("%s: %s %s=%s", of, how, key, *value)
	}
}

var alterations = map[kmsg.IncrementalAlterConfigOp]string{0: "set", 1: "reset", 2: "append", 3: "subtract"}

func detailsOf(req kmsg.Request, resp kmsg.Response) (d details) {
	switch q := req.(type) {
	case *kmsg.CreateACLsRequest:
		for _, c := range q.Creations {
			d.rule(c.ResourceType, c.ResourcePatternType, c.ResourceName, c.Principal, c.Host, c.Operation, c.PermissionType)
		}
	case *kmsg.DeleteACLsRequest:
		for _, result := range resp.(*kmsg.DeleteACLsResponse).Results {
			for _, c := range result.MatchingACLs {
				d.rule(c.ResourceType, c.ResourcePatternType, c.ResourceName, c.Principal, c.Host, c.Operation, c.PermissionType)
			}
		}
	case *kmsg.AlterUserSCRAMCredentialsRequest:
		for _, u := range q.Deletions {
			d.add("delete %s for %v", u.Name, scram.Mechanism(u.Mechanism))
		}
		for _, u := range q.Upsertions {
			d.add("set %s for %v", u.Name, scram.Mechanism(u.Mechanism))
		}
	case *kmsg.AlterConfigsRequest:
		for _, r := range q.Resources {
			d.setting(r.ResourceType, r.ResourceName, "reset", "all", nil)
			for _, c := range r.Configs {
				d.setting(r.ResourceType, r.ResourceName, "set", c.Name, c.Value)
			}
		}
	case *kmsg.IncrementalAlterConfigsRequest:
		for _, r := range q.Resources {
			for _, c := range r.Configs {
				d.setting(r.ResourceType, r.ResourceName, alterations[c.Op], c.Name, c.Value)
			}
		}
	case *kmsg.DeleteRecordsRequest:
		for _, t := range q.Topics {
			for _, p := range t.Partitions {
				d.add("%s/%d below %d", t.Topic, p.Partition, p.Offset)
			}
		}
	case *kmsg.OffsetDeleteRequest:
		for _, t := range q.Topics {
			d.add("%s: %s", q.Group, t.Topic)
		}
	case *kmsg.UnregisterBrokerRequest:
		d.add("node %d", q.BrokerID)
	}
	return d
}

func (d *details) rule(kind kmsg.ACLResourceType, pattern kmsg.ACLResourcePatternType, name, principal, host string, op kmsg.ACLOperation, p kmsg.ACLPermissionType) {
	d.add("%s", (&authz.ACL{Type: kind, Pattern: pattern, Name: name, Principal: principal, Host: host, Operation: op, Permission: p}).Text())
}
