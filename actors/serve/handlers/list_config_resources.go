package handlers

import (
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
)

// configResourceTypes are the types that ListConfigResources knows.
var configResourceTypes = []kmsg.ConfigResourceType{
	kmsg.ConfigResourceTypeTopic, kmsg.ConfigResourceTypeBroker, kmsg.ConfigResourceTypeBrokerLogger,
	kmsg.ConfigResourceTypeClientMetrics, kmsg.ConfigResourceTypeGroupConfig,
}

// listConfigResources serves ListConfigResources (KIP-1142). The groups are those that have a
// configuration.
//
// Version notes: v0 lists only subscriptions to client metrics, of which there are none.
func (h *Handler) listConfigResources(r *conn.Request, req kmsg.Request) kmsg.Response {
	q := req.(*kmsg.ListConfigResourcesRequest)
	resp := q.ResponseKind().(*kmsg.ListConfigResourcesResponse)
	if slices.ContainsFunc(q.ResourceTypes, func(t int8) bool { return !slices.Contains(configResourceTypes, kmsg.ConfigResourceType(t)) }) {
		resp.ErrorCode = h.count(kerr.UnsupportedVersion)
		return resp
	}
	image, types := h.recentImage(r), slices.Compact(slices.Sorted(slices.Values(q.ResourceTypes)))
	add := func(t kmsg.ConfigResourceType, name string) {
		if q.Version > 0 && (len(types) == 0 || slices.Contains(types, int8(t))) {
			out := kmsg.NewListConfigResourcesResponseConfigResource()
			out.Type, out.Name = int8(t), name
			resp.ConfigResources = append(resp.ConfigResources, out)
		}
	}
	for _, t := range image.SortedTopics() {
		add(kmsg.ConfigResourceTypeTopic, t.Name)
	}
	for _, b := range image.Brokers() {
		if !b.Fenced {
			add(kmsg.ConfigResourceTypeBroker, strconv.Itoa(int(b.ID)))
			add(kmsg.ConfigResourceTypeBrokerLogger, strconv.Itoa(int(b.ID)))
		}
	}
	for _, g := range image.GroupConfigs() {
		add(kmsg.ConfigResourceTypeGroupConfig, g.Name)
	}
	return resp
}
