package adminapi

// Topic is an entry of the topic list.
type Topic struct {
	Name       string `json:"name"`       // topic name
	Partitions int    `json:"partitions"` // number of partitions
}

// CompareQuery is the query of GET /api/v1/compare. From defaults to 0, and To to the offset that
// all replicas have applied.
type CompareQuery struct {
	Topic     string
	Partition int32
	From, To  int64
}

// Comparison is the result of comparing a range of a partition's replicas.
//
// It covers all bytes of the record batches at or above every replica's log start offset,
// including offsets and leader epochs. Replicas compact independently, so it skips the offsets
// that any replica has compacted, even if that happened before the replica got a snapshot.
type Comparison struct {
	Topic       string            `json:"topic"`       // topic name
	Partition   int32             `json:"partition"`   // partition index
	From        int64             `json:"from"`        // first compared offset
	To          int64             `json:"to"`          // end of the compared range, exclusive
	End         int64             `json:"end"`         // smallest end offset of the replicas that responded
	Compacted   bool              `json:"compacted"`   // some offsets were skipped because of compaction
	Done        bool              `json:"done"`        // the requested range is complete
	Replicas    []ComparedReplica `json:"replicas"`    // the partition's replicas
	Differences []Difference      `json:"differences"` // empty if the replicas are equal
}

// ComparedReplica is a replica in a comparison. A replica that did not respond is not compared.
type ComparedReplica struct {
	Node     int32  `json:"node"`            // broker id
	Label    string `json:"label,omitempty"` // configured name of the node, if it has one
	LogStart *int64 `json:"log_start"`       // log start offset
	End      *int64 `json:"end"`             // end offset that the replica has applied
	Error    string `json:"error"`           // why the replica was not compared; empty if it was
}

// Difference is a range of offsets in which replicas differ.
type Difference struct {
	From     int64    `json:"from"`     // first offset
	To       int64    `json:"to"`       // end offset, exclusive
	Nodes    []int32  `json:"nodes"`    // broker ids of the replicas that cannot read the range or differ from the majority; all if there is none
	Problems []string `json:"problems"` // read errors of those replicas
}
