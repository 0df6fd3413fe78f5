package adminapi

// Load is what clients do on a node, with the partitions that it leads and the groups
// that it coordinates. That of a cluster is the sum over its nodes.
type Load struct {
	Topics []TopicLoad `json:"topics"`
	Groups []GroupLag  `json:"groups"`
	Txns   TxnLoad     `json:"transactions"`
}

// TxnLoad is what is under way of the transactions that a node coordinates.
type TxnLoad struct {
	Open          int     `json:"open"`
	OldestSeconds float64 `json:"oldest_seconds"`
}

// TopicLoad is what went through a topic since the node's start. What producers write is
// counted once it is acknowledged, what consumers read when it is sent.
type TopicLoad struct {
	Topic      string  `json:"topic"`
	Partitions int     `json:"partitions"` // led by the node
	Bytes      int64   `json:"bytes"`      // that a replica takes
	RecordsIn  int64   `json:"records_in"`
	BytesIn    int64   `json:"bytes_in"`
	RecordsOut int64   `json:"records_out"`
	BytesOut   int64   `json:"bytes_out"`
	InRate     float64 `json:"records_in_per_second"` // of late
	OutRate    float64 `json:"records_out_per_second"`
}

// GroupLag is how far a consumer group is behind in a topic.
type GroupLag struct {
	Group   string `json:"group"`
	State   string `json:"state"`
	Members int    `json:"members"`
	Topic   string `json:"topic"`
	// Lag is the number of records that it has yet to read, of all partitions, LagSeconds
	// how old the oldest of them is; null if that is not known.
	Lag        int64    `json:"lag"`
	LagSeconds *float64 `json:"lag_seconds"`
}

// Overview is the answer of GET /api/v1/overview: the cluster at a glance.
type Overview struct {
	Cluster  *Cluster  `json:"cluster"`
	Findings []Finding `json:"findings"` // of all nodes, causes first
	Load
	// Notes say which nodes did not tell what they know.
	Notes []string `json:"notes"`
}
