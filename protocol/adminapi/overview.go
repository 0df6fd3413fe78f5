package adminapi

// Load is the client activity on the partitions that a node leads and the groups that it
// coordinates. A cluster's load is the sum over its nodes.
type Load struct {
	Topics []TopicLoad `json:"topics"`       // traffic by topic
	Groups []GroupLag  `json:"groups"`       // consumer lag by group and topic
	Txns   TxnLoad     `json:"transactions"` // open transactions
}

// TxnLoad summarizes open transactions.
type TxnLoad struct {
	Open          int     `json:"open"`           // number of open transactions
	OldestSeconds float64 `json:"oldest_seconds"` // age of the oldest one
}

// TopicLoad is the traffic of a topic since the node started. Produced records count when they
// are acknowledged, fetched records when they are sent.
type TopicLoad struct {
	Topic      string  `json:"topic"`                  // topic name
	Partitions int     `json:"partitions"`             // number of partitions that the reporting nodes lead
	Bytes      int64   `json:"bytes"`                  // size of one replica
	RecordsIn  int64   `json:"records_in"`             // records produced
	BytesIn    int64   `json:"bytes_in"`               // bytes produced
	RecordsOut int64   `json:"records_out"`            // records fetched
	BytesOut   int64   `json:"bytes_out"`              // bytes fetched
	InRate     float64 `json:"records_in_per_second"`  // produce rate in the last window of about 5 s
	OutRate    float64 `json:"records_out_per_second"` // fetch rate in the last window of about 5 s
}

// GroupLag is the lag of a consumer group in a topic.
type GroupLag struct {
	Group      string   `json:"group"`       // group id
	State      string   `json:"state"`       // group state
	Members    int      `json:"members"`     // number of members
	Topic      string   `json:"topic"`       // topic name
	Lag        int64    `json:"lag"`         // unread records in all partitions
	LagSeconds *float64 `json:"lag_seconds"` // age of the oldest unread record; null if unknown
}

// Overview is the status, findings and load of the whole cluster.
type Overview struct {
	Cluster  *Cluster  `json:"cluster"`  // nodes and shards
	Findings []Finding `json:"findings"` // findings of all nodes, causes first
	Load
	Notes []string `json:"notes"` // which nodes did not respond
}
