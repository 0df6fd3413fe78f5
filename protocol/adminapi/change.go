package adminapi

import "fmt"

// Change requests a cluster change. An action ignores the fields that it does not use.
type Change struct {
	Action string `json:"-"`       // taken from the path
	Shard  uint64 `json:"shard"`   // shard id, for transfer-leader
	Node   string `json:"node"`    // broker id or node name, for transfer-leader, drain, undrain and remove
	Force  bool   `json:"force"`   // remove a node even if it is running
	DryRun bool   `json:"dry_run"` // only report the steps, for rebalance and upgrade
}

// The actions of a [Change].
const (
	ActionTransfer  = "transfer-leader" // makes Node the leader and preferred leader of Shard
	ActionDrain     = "drain"           // moves leaders and, where possible, replicas off Node, which gets no new ones
	ActionUndrain   = "undrain"         // lets Node get leaders and replicas again
	ActionRemove    = "remove"          // removes Node from the cluster; a running node only with Force
	ActionRebalance = "rebalance"       // balances leaders, and bytes by moving partitions
	ActionUpgrade   = "upgrade"         // finalizes the highest feature level that all nodes support
)

// Progress is the response to a cluster change. A request takes only the next steps. Any client
// may repeat it, on any node, until the change is done.
type Progress struct {
	Done    bool     `json:"done"`    // the change is complete
	Steps   []string `json:"steps"`   // what this request did, or would have done in a dry run
	Waiting []string `json:"waiting"` // what must happen before the next steps
}

// Refusal is an error that a retry cannot fix: the request is invalid or unsafe.
type Refusal struct{ Reason string }

// Refuse returns a [Refusal].
func Refuse(format string, a ...any) error { return &Refusal{Reason: fmt.Sprintf(format, a...)} }

// Error returns the reason.
func (r *Refusal) Error() string { return r.Reason }

// HTTPStatus returns 409.
func (*Refusal) HTTPStatus() int { return statusConflict }
