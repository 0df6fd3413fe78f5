// Package integrity keeps the replicas of a node whole: it has their files read again, their
// states compared with those of other nodes, and what is damaged taken offline and rebuilt.
package integrity
