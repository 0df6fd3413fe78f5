// Package datadir manages a node's data directory: its lock, the node's identity, the link to its
// write-ahead log, the log positions acknowledged by peers, and the replica directories. It also
// implements the offline tools that inspect, repair and recover a stopped node.
package datadir
