// Package gossip tells who is there: it finds nodes, spreads a few facts about
// each of them, and notices when one is gone. It is the only package that knows
// memberlist (SWIM over UDP, state exchange over TCP); nothing of that library
// is visible outside.
//
// What it says is a hint: addresses, health, whom to try. Leadership,
// membership and fencing come from Raft. A false "gone", which a loaded machine
// can produce, must cost a retry and nothing else.
//
// # Events
//
// [Open] takes a function that receives every change as a copied value. It is
// called with a lock of this package held, and often with memberlist's own lock
// held too: it may only hand over, as by posting to an actor's mailbox.
// [Gossip.Members] is the same knowledge as a list; events whose Seq is not
// above the list's are contained in it.
//
// # One label, and a fence per cluster
//
// memberlist separates clusters by a label that is fixed when it starts. A
// Chronik node starts before it knows its cluster id: the id is born when the
// cluster forms, or is learned from the node that it joins. Hence the label is
// constant ("chronik", with [Options.Label] appended if there is one), and
// cluster ids are kept apart by a fence on everything that
// arrives:
//
//   - A node without a cluster id and nodes of one cluster id may meet.
//   - Two different cluster ids never do. A node without an id counts as one of
//     the cluster whose nodes it sees alive.
//   - The exchange of a join is refused as a whole (NotifyMerge), on both sides,
//     so that the newcomer learns the reason. What is relayed by others is
//     refused node by node (NotifyAlive).
//
// memberlist cannot forget a node that it has admitted. A node that turns out to
// be foreign later, because one side learned its cluster id, is reported gone
// and hidden from then on.
//
// # Admission
//
// A cluster keeps contacting the address of a missing member, and a new node of
// another cluster may have that address by now. With [Options.Admission], a node
// without a cluster id therefore meets only these clusters:
//
//   - the one that it rejoins ([Admission.ClusterID]), and then no other;
//   - the one that a seed shows when this node contacts it, unless a member has
//     a different [Node.ClusterName];
//   - the one that it has agreed to found ([Gossip.Promise]);
//   - if it has no seed but itself, one with a member that has the same cluster
//     name and this node's address among its seeds. Members of earlier versions
//     do not announce their seeds and are assumed to have it.
//
// New nodes meet each other unless they have different cluster names. Names
// never separate nodes that have a cluster id.
//
// # One name, one node
//
// The name of a node is its Raft address and must be unique. memberlist lets a
// second node with a taken name start, its join succeeds, and all peers reject
// it for ever. So [Gossip.Join] does not end before some peer's view shows this
// process, that is its name with its address and its boot epoch. If it does
// not, and another process answers a ping under our name, the newcomer of the
// two is told by a fatal [Conflict]. A node that crashed and comes back at
// another address before the peers noticed is the same picture without the
// answer to the ping; it waits.
//
// # What never heals by itself
//
// After a partition the two sides have declared each other dead and never talk
// again. Somebody must call Join from time to time: actors/peers/discovery does.
package gossip
