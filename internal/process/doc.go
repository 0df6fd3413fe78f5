// Package process launches chronik binaries for benchmarks, chaos runs, the demo and tests.
//
// [Build] builds the binary and [FreeAddr] allocates ports. [Start] runs one node, parses its ready
// line, and stops, kills, pauses and resumes it. [Cluster] does the same for several nodes that
// form a cluster on one machine.
//
// The package depends only on the command line of "chronik start", so it can also launch binaries
// of earlier releases.
package process
