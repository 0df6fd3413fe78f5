package adminapi

// Topic is an element of the answer of GET /api/v1/topics, which is sorted by
// name.
type Topic struct {
	Name       string `json:"name"`
	Partitions int    `json:"partitions"`
}

// CompareQuery is the query of GET /api/v1/compare: topic, partition, and from
// and to, which begin at 0 and end where all replicas have applied if they are
// left out.
type CompareQuery struct {
	Topic     string
	Partition int32
	From, To  int64
}

// Comparison is the answer of GET /api/v1/compare. One request covers what can be
// read in some seconds: until Done it is to be repeated with to=End and from=To.
//
// What is compared are all bytes of the record batches, offsets and leader epochs
// too, that lie at or above every replica's log start, in [From, To). Where
// topics are compacted, each replica does that in its own time: what any of them
// has compacted is left out, also if that was before a replica was filled.
type Comparison struct {
	Topic       string            `json:"topic"`
	Partition   int32             `json:"partition"`
	From        int64             `json:"from"`
	To          int64             `json:"to"`
	End         int64             `json:"end"`       // the smallest end, of those who answered
	Compacted   bool              `json:"compacted"` // some offsets were left out for that
	Done        bool              `json:"done"`
	Replicas    []ComparedReplica `json:"replicas"`
	Differences []Difference      `json:"differences"` // empty if all is equal
}

// ComparedReplica is a replica of the partition. One that did not answer takes no
// part, and Error says why; else it is empty.
type ComparedReplica struct {
	Node     int32  `json:"node"`
	LogStart *int64 `json:"log_start"`
	End      *int64 `json:"end"` // that it has applied
	Error    string `json:"error"`
}

// Difference is a run of offsets in which not all replicas have the same.
type Difference struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
	// Nodes are those that differ from most of the others, or all if there is no
	// such majority, and those that cannot read what they have.
	Nodes    []int32  `json:"nodes"`
	Problems []string `json:"problems"` // of those that cannot, in words
}
