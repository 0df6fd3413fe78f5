// Package lifecycle is a node's way into its cluster and out of it: it forms or joins one, finds
// out if the node still is what the others remember, starts anew and takes its former place if
// not, removes what it has no use for, and gives up its votes before it stops.
//
// Each step looks at what there is, so that it does not matter where the last start has ended.
package lifecycle
