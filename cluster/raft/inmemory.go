package raft

import _ "unsafe" // for linkname

// Dragonboat keeps the entries that are not applied yet in an array, and allocates a new
// one when that is full. Until then the array holds on to those that have been
// applied: 460 of them, each 1 MiB long if producers send such batches. Only a file in the
// working directory could say otherwise, hence the variables themselves.
//
//go:linkname entrySliceSize github.com/lni/dragonboat/v4/internal/raft.entrySliceSize
var entrySliceSize uint64

//go:linkname minEntrySliceSize github.com/lni/dragonboat/v4/internal/raft.minEntrySliceSize
var minEntrySliceSize uint64

func init() {
	// Twice the number of entries that a commit queue has in flight.
	entrySliceSize, minEntrySliceSize = 32, 8
}
