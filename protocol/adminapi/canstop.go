package adminapi

// StopQuery is a request to GET /api/v1/cluster/can-stop, with the query parameters node and
// allow_single_replica.
type StopQuery struct {
	// Node is a broker id or a node name; empty means the node that gets the request.
	Node string
	// AllowSingleReplica accepts that shards whose only replica is on the node go offline.
	AllowSingleReplica bool
}

// StopCheck reports whether every shard keeps its quorum if a node is stopped now. It reserves
// nothing: checks for two nodes can both succeed.
type StopCheck struct {
	Node     int32    `json:"node"`            // broker id of the checked node
	Label    string   `json:"label,omitempty"` // its configured name, if it has one
	CanStop  bool     `json:"can_stop"`        // every shard keeps its quorum without the node
	Reasons  []string `json:"reasons"`         // why the node cannot be stopped, or why that is unknown
	Warnings []string `json:"warnings"`        // conditions and consequences of stopping the node
}
