package handlers

import (
	"context"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	"chronik/cluster/metafsm"
	"chronik/cluster/topicconfig"
)

const otherResources = "Only topics, brokers, broker loggers and groups have configurations."

// configResource identifies the resource of a configuration.
type configResource struct {
	kind kmsg.ConfigResourceType
	name string
}

// configures returns the authorization error for an operation on a configuration, if any.
func (a *permissions) configures(op kmsg.ACLOperation, of configResource) itemResult {
	switch of.kind {
	case kmsg.ConfigResourceTypeTopic:
		if !a.may(op, aTopic, of.name) {
			return rejection(kerr.TopicAuthorizationFailed, topicDenied)
		}
	case kmsg.ConfigResourceTypeGroupConfig:
		if !a.may(op, aGroup, of.name) {
			return rejection(kerr.GroupAuthorizationFailed, "Group authorization failed.")
		}
	default:
		if !a.mayToCluster(op) {
			return rejection(kerr.ClusterAuthorizationFailed, clusterDenied)
		}
	}
	return itemResult{}
}

// alteration is the requested change to one resource.
type alteration struct {
	configResource

	ops     []topicconfig.Op
	replace bool // keys that are not set revert to their defaults
}

// malformed returns what is wrong with the alteration regardless of its keys, or "".
func (a *alteration) malformed() string {
	if a.kind == kmsg.ConfigResourceTypeTopic && a.name == "" {
		return "Default topic configurations are not supported. Specify a topic name."
	}
	if a.kind == kmsg.ConfigResourceTypeGroupConfig && a.name == "" {
		return "Specify a group name. The defaults of groups are the broker configurations group.consumer.*."
	}
	named := make(map[string]bool, len(a.ops))
	for _, op := range a.ops {
		switch {
		case named[op.Key]:
			return "The key " + op.Key + " appears more than once in the request."
		case op.Value == nil && op.Kind != topicconfig.OpDelete:
			return "The key " + op.Key + " has no value."
		}
		named[op.Key] = true
	}
	return ""
}

// alterEach changes the resources one by one, independently, and returns their results. It confirms
// the metadata first: clients send changes to any node, and list appends are resolved on this one.
func (h *Handler) alterEach(r *conn.Request, resources []alteration, validateOnly bool) []itemResult {
	ctx, cancel := within(r, 0)
	defer cancel()
	named := countByKey(resources, func(a *alteration) configResource { return a.configResource })
	out := make([]itemResult, len(resources))
	confirm := sync.OnceValue(func() error { return h.opts.Metadata.Confirm(ctx) })
	may := h.permissionsOf(r)
	for i := range resources {
		denied := may.configures(toAlterConfigs, resources[i].configResource)
		switch a := &resources[i]; {
		case named[a.configResource] > 1:
			out[i] = rejection(kerr.InvalidRequest, "Each resource must appear at most once.")
		case denied.err != nil:
			out[i] = denied
		case a.kind == kmsg.ConfigResourceTypeClientMetrics || !slices.Contains(configResourceTypes, a.kind):
			out[i] = rejection(kerr.InvalidRequest, otherResources)
		case a.malformed() != "":
			out[i] = rejection(kerr.InvalidRequest, "%s", a.malformed())
		case a.kind == kmsg.ConfigResourceTypeBrokerLogger:
			out[i] = h.alterLogger(validateOnly, a)
		case confirm() != nil:
			out[i] = fromError(confirm())
		case a.kind == kmsg.ConfigResourceTypeGroupConfig:
			out[i] = h.alterGroupConfig(ctx, validateOnly, a)
		case a.kind == kmsg.ConfigResourceTypeBroker:
			out[i] = h.alterBrokerConfig(ctx, validateOnly, a)
		default:
			out[i] = h.alterTopicConfig(ctx, validateOnly, a)
		}
	}
	return out
}

// planTopicConfig turns an alteration into a command on an image.
func planTopicConfig(image *metafsm.Image, a *alteration) (*metafsm.SetTopicConfig, itemResult) {
	if a.replace {
		return planReplacement(image, a)
	}
	cmd, res := metafsm.PlanTopicConfig(image, a.name, a.ops)
	return cmd, fromResult(&res)
}

// planReplacement includes the topic's id, so that the change cannot affect a recreated topic of
// the same name.
func planReplacement(image *metafsm.Image, a *alteration) (*metafsm.SetTopicConfig, itemResult) {
	t := image.Topic(a.name)
	if t == nil {
		return nil, rejection(kerr.UnknownTopicOrPartition, "The topic '%s' does not exist.", a.name)
	}
	values := make(map[string]*string, len(a.ops))
	for _, op := range a.ops {
		values[op.Key] = op.Value
	}
	if _, err := topicconfig.Parse(values); err != nil {
		return nil, rejection(kerr.InvalidConfig, "%s", err.Error())
	}
	return &metafsm.SetTopicConfig{Topic: t.Name, ID: t.ID, Set: overrides(values), Replace: true}, itemResult{}
}

// alterTopicConfig proposes the planned change. List appends and subtractions are resolved on the
// current image. Of concurrent changes to one topic, which are rare, the last one wins.
func (h *Handler) alterTopicConfig(ctx context.Context, validateOnly bool, a *alteration) itemResult {
	if reason := metafsm.CheckTopicName(a.name); reason != "" {
		return rejection(kerr.InvalidTopicException, "%s", reason)
	}
	image := h.opts.Metadata.Image()
	cmd, res := planTopicConfig(image, a)
	if res.err != nil {
		return res
	}
	decision := metafsm.Decide(image, cmd)
	t := image.Topic(cmd.Topic)
	changes := decision.Code == 0 && decision.Topic != t
	if changes && t.Internal {
		return rejection(kerr.InvalidRequest, "The configuration of internal topics cannot be changed.")
	}
	if !changes || validateOnly {
		return fromResult(&decision)
	}
	return h.propose(ctx, cmd)
}
