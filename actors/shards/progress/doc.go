// Package progress describes the replication progress of a shard's replicas, which only the leader
// knows. The values are immutable. Nodes exchange them as msgpack maps, so fields may be added but
// never changed or removed.
package progress
