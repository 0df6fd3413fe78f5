// Package discovery maintains this node's view of the cluster: which nodes exist, their addresses,
// and which are alive. It turns events from cluster/gossip into an immutable [View], retries joins
// until all nodes are found, and persists peers across restarts.
//
// # Use of the view
//
// The view provides addresses and hints. A node that it lists as gone may be alive behind a
// partition and may be a leader: leadership, membership and fencing come from Raft.
// [Discovery.Resolve] therefore also resolves such nodes.
//
// # Joining
//
// Joins resolve names and open connections, so they run outside the actor, one at a time. A node
// without peers tries the seeds with increasing backoff. While a known node is missing, it tries
// the seeds and the missing nodes every 10 to 15 s, because the two sides of a healed partition do
// not find each other on their own. With all nodes present it still tries the seeds once a minute,
// because two groups that have never met do not know of each other.
//
// # Guarantees
//
// The view never contains a node of another cluster, and a node's boot epoch in it never decreases.
// The actor never blocks. An unreachable address or a corrupt peers file is logged at a bounded
// rate and is not a failure.
//
// The composition root creates a [Discovery], opens gossip with its Post method, and starts it. Any
// goroutine may call View and Resolve.
package discovery
