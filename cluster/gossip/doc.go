// Package gossip discovers nodes, distributes a few attributes of each, and
// detects failures. It is the only package that uses memberlist (SWIM over UDP,
// state exchange over TCP) and exposes none of that library's types.
//
// Its information is a hint about addresses and health. Leadership, membership
// and fencing come from Raft. A false failure report, which a loaded machine can
// produce, must cost no more than a retry.
//
// # Events
//
// [Open] takes a function that receives a copy of every change. It is called with
// a lock of this package held, and often memberlist's too, so it must not block;
// posting to an actor's mailbox is safe. [Gossip.Members] returns the same state
// as a list, which reflects all events up to the list's Seq.
//
// # Separation of clusters
//
// memberlist separates clusters by a label that is fixed at startup. A node starts
// before it knows its cluster ID, which is generated at bootstrap or learned when
// it joins. The label is therefore constant ("chronik", followed by
// [Options.Label] if set), and this package filters all incoming state by cluster ID:
//
//   - A node without a cluster ID may gossip with the nodes of one cluster.
//   - Nodes with different cluster IDs never gossip. A node without an ID counts as
//     part of the cluster whose nodes it sees alive.
//   - The state exchange of a join is rejected as a whole (NotifyMerge), on both
//     sides, so that the joining node learns the reason. Relayed state is rejected
//     node by node (NotifyAlive).
//
// memberlist cannot remove a node that it has admitted. A node that later turns out
// to belong to another cluster, because one side learned its cluster ID, is reported
// as gone and hidden from then on.
//
// # Admission
//
// A cluster keeps contacting the address of a missing member, and a new node of
// another cluster may have that address by now. With [Options.Admission], a node
// without a cluster ID therefore accepts only these clusters:
//
//   - the one that it rejoins ([Admission.ClusterID]), and then no other;
//   - the one that a seed reports when this node contacts it, unless a member has
//     a different [Node.ClusterName];
//   - the one that it has agreed to found ([Gossip.Promise]);
//   - if it has no seed but itself, one with a member that has the same cluster
//     name and this node's address among its seeds. Members of earlier versions
//     do not announce their seeds and are assumed to have it.
//
// New nodes accept each other unless they have different cluster names. Names
// never separate nodes that have a cluster ID.
//
// # Unique names
//
// A node's name is its Raft address and must be unique. With memberlist alone, a
// second node with the same name starts and joins successfully, but all peers reject
// it indefinitely. [Gossip.Join] therefore waits until some peer lists this process:
// its name, address and boot epoch. If none does and another process answers a ping
// under the same name, the newer of the two receives a fatal [Conflict]. A node that
// crashed and restarts at another address before its peers have noticed looks the
// same, except that the ping is not answered; it waits.
//
// # Partitions
//
// After a network partition, the two sides have declared each other dead and do not
// reconnect on their own. actors/peers/discovery calls Join periodically for that.
package gossip
