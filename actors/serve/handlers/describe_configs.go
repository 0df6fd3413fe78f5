package handlers

import (
	"context"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	"chronik/cluster/metafsm"
)

// describeConfigs serves DescribeConfigs.
//
// Version notes: v1 adds synonyms, v3 types and documentation.
func (h *Handler) describeConfigs(r *conn.Request, req kmsg.Request) kmsg.Response {
	q := req.(*kmsg.DescribeConfigsRequest)
	resp := q.ResponseKind().(*kmsg.DescribeConfigsResponse)
	image := sync.OnceValue(func() *metafsm.Image { return h.recentImage(r) })
	a := h.permissionsOf(r)
	for _, rq := range describedResources(q.Resources) {
		out := kmsg.NewDescribeConfigsResponseResource()
		out.ResourceType, out.ResourceName = rq.ResourceType, rq.ResourceName
		res := a.configures(toDescribeConfigs, configResource{rq.ResourceType, rq.ResourceName})
		if res.err == nil {
			out.Configs, res = h.describeResource(image(), rq)
		}
		out.ErrorCode, out.ErrorMessage = h.report(res)
		for j := range out.Configs {
			if !q.IncludeSynonyms {
				out.Configs[j].ConfigSynonyms = nil
			}
			if !q.IncludeDocumentation {
				out.Configs[j].Documentation = nil
			}
		}
		resp.Resources = append(resp.Resources, out)
	}
	return resp
}

// recentImageWait bounds the wait in recentImage.
const recentImageWait = 3 * time.Second

// recentImage returns an image with all changes that have completed on any node, so that a client
// reads its own writes. Without a metadata leader it returns this node's image, because operators
// need to see configurations during an outage.
func (h *Handler) recentImage(r *conn.Request) *metafsm.Image {
	ctx, cancel := context.WithTimeout(r.Conn.Context(), recentImageWait)
	defer cancel()
	_ = h.opts.Metadata.Confirm(ctx)
	return h.opts.Metadata.Image()
}

func (h *Handler) describeResource(image *metafsm.Image, rq *kmsg.DescribeConfigsRequestResource) (configs []configEntry, res itemResult) {
	switch kind, name, keys := rq.ResourceType, rq.ResourceName, rq.ConfigNames; {
	case kind == kmsg.ConfigResourceTypeTopic && image.Topic(name) != nil:
		configs = describeTopicConfig(image.Defaults(), image.Topic(name), keys)
	case kind == kmsg.ConfigResourceTypeTopic && metafsm.CheckTopicName(name) != "":
		res = rejection(kerr.InvalidTopicException, "%s", metafsm.CheckTopicName(name))
	case kind == kmsg.ConfigResourceTypeTopic:
		res = rejection(kerr.UnknownTopicOrPartition, "The topic '%s' does not exist.", name)
	case kind == kmsg.ConfigResourceTypeBroker && name == "":
		configs = describeDefaults(image.Defaults(), keys)
	case kind == kmsg.ConfigResourceTypeBroker:
		if res = h.checkOwnID(name); res.err == nil {
			configs = h.describeBrokerConfig(image, keys)
		}
	case kind == kmsg.ConfigResourceTypeBrokerLogger:
		if res = h.checkOwnID(name); res.err == nil {
			configs = h.describeLogger(keys)
		}
	case kind == kmsg.ConfigResourceTypeGroupConfig && name == "":
		res = rejection(kerr.InvalidRequest, "The group name must not be empty.")
	case kind == kmsg.ConfigResourceTypeGroupConfig:
		configs = h.describeGroupConfig(image, name, keys)
	default:
		res = rejection(kerr.InvalidRequest, otherResources)
	}
	return configs, res
}

// checkOwnID rejects the name of a resource unless it is this broker's id.
func (h *Handler) checkOwnID(name string) itemResult {
	if id, err := strconv.ParseInt(name, 10, 32); err != nil || int32(id) != h.opts.Config.BrokerID {
		return rejection(kerr.InvalidRequest, "Unexpected broker id, expected %d but received %s.", h.opts.Config.BrokerID, name)
	}
	return itemResult{}
}

// describedResources returns each resource once, with all keys requested for it.
func describedResources(named []kmsg.DescribeConfigsRequestResource) []*kmsg.DescribeConfigsRequestResource {
	at := make(map[configResource]*kmsg.DescribeConfigsRequestResource, len(named))
	out := make([]*kmsg.DescribeConfigsRequestResource, 0, len(named))
	for i := range named {
		r := &named[i]
		key := configResource{r.ResourceType, r.ResourceName}
		switch first := at[key]; {
		case first == nil:
			at[key] = r
			out = append(out, r)
		case len(r.ConfigNames) == 0:
			first.ConfigNames = nil
		case len(first.ConfigNames) > 0:
			first.ConfigNames = append(first.ConfigNames, r.ConfigNames...)
		}
	}
	return out
}
