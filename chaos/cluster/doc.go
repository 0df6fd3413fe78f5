// Package cluster adds to a cluster of local processes what only chaos runs need: TLS and gossip
// keys that can be rotated, and a [Network] of namespaces whose links can be cut, delayed or made
// lossy. Package internal/process launches the nodes.
package cluster
