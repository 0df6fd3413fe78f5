package engine

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/authz"
	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/text"
)

// warnOfHiddenTopics warns if a backup of all topics may lack some. Brokers omit topics that the user
// may not describe from a listing, but deny a request for such a name, whether or not it exists. The
// name * reveals whether a permission covers all topics. If so, the names in the ACLs, provided that
// the user may read those, reveal the exceptions.
func (c *copier) warnOfHiddenTopics(ctx context.Context) error {
	denied, err := c.deniedTopics(ctx, authz.Wildcard)
	if err == nil && len(denied) == 0 {
		var names []string
		for _, a := range c.manifest.ACLs {
			if kmsg.ACLResourceType(a.Type) == kmsg.ACLResourceTypeTopic {
				names = append(names, a.Name)
			}
		}
		denied, err = c.deniedTopics(ctx, names...)
	}
	if len(denied) > 0 {
		text.Fprintf(c.out, "warning: the user lacks DESCRIBE on topic:%s, so this backup leaves out any topic that it may not describe; "+
			"grant the permission, or select topics with --topic\n", strings.Join(denied, ", topic:"))
	}
	return err
}

// deniedTopics returns those of names that the user may not describe, sorted.
func (c *cluster) deniedTopics(ctx context.Context, names ...string) (denied []string, err error) {
	if len(names) == 0 {
		return nil, nil
	}
	err = retry(ctx, func() error {
		meta, err := c.metadata(ctx, names...)
		if err != nil {
			return err
		}
		for _, t := range meta.Topics {
			if t.Topic != nil && t.ErrorCode == kerr.TopicAuthorizationFailed.Code {
				denied = append(denied, *t.Topic)
			}
		}
		return nil
	})
	slices.Sort(denied)
	return denied, cli.KafkaError(err, "")
}
