// Package leaders tracks the health of the nodes and the leaders of shards that this node does not
// host or whose local replica is cut off (R9).
//
// Every link heartbeat carries an announcement: the shards that the sender leads and is ready to
// serve, and the leaders on the nodes that it can reach. The table keeps the announcement with the
// highest term, so a delayed older one has no effect. Like everything in Kafka's Metadata response,
// the table is a hint: a client that is sent to a former leader gets an error from that node.
//
// Announcements also carry the sender's health. Every node evaluates them by the same rules, and
// leadership moves to healthy nodes.
package leaders
