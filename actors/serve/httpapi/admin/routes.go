package admin

import (
	"net/http"
	"net/http/pprof" //nolint:gosec // it is served only through the route table
	"slices"

	"chronik/actors/serve/httpapi"
	"chronik/protocol/adminapi"
)

// requestBytesMax is the body limit of the routes that read a body.
const requestBytesMax = 64 << 10

const get, post, del = http.MethodGet, http.MethodPost, http.MethodDelete

// Routes returns all endpoints of the admin API.
func Routes(opts Options) []httpapi.Route {
	a := api{opts}
	return slices.Concat(a.monitoringRoutes(), a.groupRoutes(), a.clusterRoutes(), a.securityRoutes(), a.chaosRoutes(), profileRoutes())
}

func (a api) monitoringRoutes() []httpapi.Route {
	return []httpapi.Route{{
		Method: get, Path: "/ready", Permission: httpapi.Public, Handler: httpapi.JSON(a.ready),
		Summary: "Check that the node serves Kafka clients and has caught up",
		Errors:  map[int]string{503: "The node is not ready."},
	}, {
		Method: get, Path: "/serving", Permission: httpapi.Public, Handler: httpapi.JSON(a.serving),
		Summary: "Check that the node serves Kafka clients, even while it catches up",
		Errors:  map[int]string{503: "The node does not serve Kafka clients."},
	}, {
		Method: get, Path: "/health", Permission: httpapi.Public, Handler: httpapi.JSON(a.health),
		Summary: "Check that the process is healthy",
		Errors:  map[int]string{503: "The process is unhealthy."},
	}, {
		Method: get, Path: "/{$}", Permission: httpapi.Describe, Handler: httpapi.Raw("text/html", a.page),
		Summary: "Show the status page",
		Errors:  map[int]string{503: "The overview is unavailable. The page shows the reason."},
	}, {
		Method: get, Path: "/metrics", Permission: httpapi.Describe, Handler: httpapi.Raw("text/plain", a.metrics),
		Summary: "Get the node's Prometheus metrics",
	}, {
		Method: get, Path: "/api/v1/doctor", Permission: httpapi.Describe, Handler: httpapi.JSON(a.doctor),
		Summary: "Get the health findings of a node",
		Params:  []httpapi.Param{{Name: "node", Type: "integer", Description: "Broker id. Default: the node that receives the request."}},
		Errors:  map[int]string{409: "The node is unknown."},
	}, {
		Method: get, Path: "/api/v1/overview", Permission: httpapi.Describe, Handler: httpapi.JSON(a.overview),
		Summary: "Get the cluster's status, findings, topic traffic and consumer lag",
	}}
}

func (a api) groupRoutes() []httpapi.Route {
	group := []httpapi.Param{{Name: "group", Type: "string", Description: "Group id."}}
	missing := map[int]string{409: "The group does not exist."}
	const needs = "Also needs DESCRIBE on the group, and omits the topics without DESCRIBE."
	return []httpapi.Route{{
		Method: get, Path: "/api/v1/groups/{group}/why", Permission: httpapi.Describe, Handler: httpapi.JSON(a.why), Params: group, Errors: missing,
		Summary:     "Explain why a consumer group makes no progress",
		Description: needs + " Record keys need READ on their topic. Principals and quotas need ALTER or DESCRIBE_CONFIGS on the cluster.",
	}, {
		Method: get, Path: "/api/v1/groups/{group}/history", Permission: httpapi.Describe, Handler: httpapi.JSON(a.groupHistory), Params: group, Errors: missing,
		Summary: "List the recent changes that made a consumer group rebalance", Description: needs,
	}}
}

func (a api) clusterRoutes() []httpapi.Route {
	return []httpapi.Route{{
		Method: get, Path: "/api/v1/cluster", Permission: httpapi.Describe, Handler: httpapi.JSON(a.cluster),
		Summary: "Get the nodes, shards and partition moves",
	}, {
		Method: get, Path: "/api/v1/cluster/can-stop", Permission: httpapi.Describe, Handler: httpapi.JSON(a.canStop),
		Summary:     "Check that every shard keeps its quorum if a node stops",
		Description: "The result is the field `can_stop`, not the status code.",
		Params: []httpapi.Param{
			{Name: "node", Type: "string", Description: "Broker id or node name. Default: the node that receives the request."},
			{Name: "allow_single_replica", Type: "boolean", Description: "Accept that shards whose only replica is on the node go offline."},
		},
		Errors: map[int]string{409: "The node is unknown."},
	}, {
		Method: post, Path: "/api/v1/cluster/{action}", Permission: httpapi.Alter, Handler: httpapi.JSONBody(a.change),
		BodyBytesMax: requestBytesMax, Audit: httpapi.AuditBody,
		Summary:     "Take the next steps of a cluster change",
		Description: "Repeat the request, on any node, until `done` is true. Only `rebalance` and `upgrade` accept `dry_run`.",
		Params: []httpapi.Param{{Name: "action", Type: "string", Description: "The change, named like its `chronik cluster` command.", Values: []string{
			adminapi.ActionTransfer, adminapi.ActionDrain, adminapi.ActionUndrain, adminapi.ActionRemove, adminapi.ActionRebalance, adminapi.ActionUpgrade,
		}}},
		Errors: map[int]string{404: "The action is unknown.", 409: "The change is invalid or unsafe."},
	}, {
		Method: get, Path: "/api/v1/topics", Permission: httpapi.Describe, Handler: httpapi.JSON(a.topics),
		Summary: "List the topics, sorted by name",
	}, {
		Method: get, Path: "/api/v1/compare", Permission: httpapi.Describe, Handler: httpapi.JSON(a.compare),
		Summary:     "Compare the replicas of a partition",
		Description: "One request covers a few seconds of reading. Until `done` is true, repeat it with the response's `to` as `from` and its `end` as `to`.",
		Params: []httpapi.Param{
			{Name: "topic", Type: "string", Required: true, Description: "Topic name."},
			{Name: "partition", Type: "integer", Required: true, Description: "Partition index."},
			{Name: "from", Type: "integer", Description: "First offset. Default: 0."},
			{Name: "to", Type: "integer", Description: "End offset, exclusive. Default: the offset that all replicas have applied."},
		},
		Errors: map[int]string{409: "The partition does not exist."},
	}}
}

func (a api) securityRoutes() []httpapi.Route {
	return []httpapi.Route{{
		Method: post, Path: "/api/v1/invitations", Permission: httpapi.Alter, Handler: httpapi.JSONBody(a.invite),
		BodyBytesMax: requestBytesMax, Audit: httpapi.AuditBody, NoStore: true,
		Summary: "Create a token with which one node can join a secured cluster",
		Errors:  map[int]string{409: "The node runs without `--secure` or `--secure-bundle`, or a rotation is in progress."},
	}, {
		Method: get, Path: "/api/v1/rotation", Permission: httpapi.Describe, Handler: httpapi.JSON(a.rotation),
		Summary: "Get the progress of a rotation of the cluster's CA and keys",
		Errors:  map[int]string{409: "The node runs without `--secure` or `--secure-bundle`."},
	}, {
		Method: get, Path: "/api/v1/policy", Permission: httpapi.Describe, Handler: httpapi.JSON(a.policy),
		Summary: "Get the access policy",
	}, {
		Method: post, Path: "/api/v1/policy", Permission: httpapi.Alter, Handler: httpapi.JSONBody(a.changePolicy),
		BodyBytesMax: requestBytesMax, Audit: httpapi.AuditBody,
		Summary: "Change the access policy",
		Errors:  map[int]string{409: "The change is invalid or unsafe, or the feature level is too low."},
	}}
}

func (a api) chaosRoutes() []httpapi.Route {
	routes := []httpapi.Route{{
		Method: get, Path: "/api/v1/chaos", Permission: httpapi.Describe, Handler: httpapi.JSON(a.chaosStatus),
		Summary: "List the active and recent injected faults",
	}, {
		Method: post, Path: "/api/v1/chaos/faults", Permission: httpapi.Alter, Handler: httpapi.JSONBody(a.injectFault),
		BodyBytesMax: requestBytesMax, Audit: httpapi.AuditBody,
		Summary: "Inject a fault",
		Errors:  map[int]string{409: "The fault is invalid for the target or exceeds a limit."},
	}, {
		Method: del, Path: "/api/v1/chaos/faults", Permission: httpapi.Alter, Handler: httpapi.JSON(a.clearFaults), Audit: httpapi.AuditRequest,
		Summary: "Clear all faults",
	}, {
		Method: del, Path: "/api/v1/chaos/faults/{id}", Permission: httpapi.Alter, Handler: httpapi.JSON(a.clearFault), Audit: httpapi.AuditRequest,
		Summary: "Clear one fault",
		Params:  []httpapi.Param{{Name: "id", Type: "integer", Description: "Id of the fault."}},
		Errors:  map[int]string{404: "No active fault has this id."},
	}}
	for i := range routes {
		routes[i].Available, routes[i].Description = a.chaosAvailable, "A node that runs without `--chaos` responds with status 403."
	}
	return routes
}

// profileRoutes need ALTER, because profiles expose the internals of the process and slow it down.
func profileRoutes() []httpapi.Route {
	const binary, text = "application/octet-stream", "text/plain"
	seconds := []httpapi.Param{{Name: "seconds", Type: "integer", Description: "Duration of the recording."}}
	return []httpapi.Route{{
		Method: get, Path: "/debug/pprof/", Permission: httpapi.Alter, Handler: httpapi.Raw("text/html", pprof.Index),
		Summary: "List the Go profiles; append a name such as `heap` to get one",
	}, {
		Method: get, Path: "/debug/pprof/cmdline", Permission: httpapi.Alter, Handler: httpapi.Raw(text, commandLine),
		Summary: "Get the path of the binary, without its arguments",
	}, {
		Method: get, Path: "/debug/pprof/profile", Permission: httpapi.Alter, Handler: httpapi.Raw(binary, pprof.Profile),
		Summary: "Record a CPU profile", Params: seconds,
	}, {
		Method: get, Path: "/debug/pprof/trace", Permission: httpapi.Alter, Handler: httpapi.Raw(binary, pprof.Trace),
		Summary: "Record an execution trace", Params: seconds,
	}, {
		Method: get, Path: "/debug/pprof/symbol", Permission: httpapi.Alter, Handler: httpapi.Raw(text, pprof.Symbol),
		Summary: "Resolve the program counters in the query",
	}, {
		Method: post, Path: "/debug/pprof/symbol", Permission: httpapi.Alter, Handler: httpapi.Raw(text, pprof.Symbol), BodyBytesMax: requestBytesMax,
		Summary: "Resolve the program counters in the body",
	}}
}
