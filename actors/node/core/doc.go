// Package core is what all parts of a node know: who it is, the metadata, its shards with their
// actors, who leads what, and whom it reaches.
//
// What a node needs from outside stands in [Ports].
package core
