// Package integrity detects and repairs corruption in a node's replicas. It scrubs their files,
// compares state digests and records with other nodes, takes corrupt or diverged replicas offline,
// and rebuilds corrupt partitions from peers.
package integrity
