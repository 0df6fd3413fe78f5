// Package formation makes a new node a member of a cluster, either by bootstrapping one with other
// new nodes or by joining an existing one.
//
// Bootstrap requires a promise from every founder. Once the expected number of new nodes is
// visible, the one with the lowest name proposes a [Plan]. A node promises itself to one plan at a
// time, and joins no other cluster until the proposer has abandoned the plan or has disappeared
// without forming a cluster. When all founders have promised, the proposer commits to the plan by
// gossiping the cluster ID. The other founders then send it a join request, as later nodes do, and
// receive their place in the plan. Two clusters therefore cannot form from as many nodes as each of
// them expects.
//
// Gossip is only a hint about which nodes to contact.
package formation
