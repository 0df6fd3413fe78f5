// Package datadir is what a node remembers of itself in its data directory: who it is, which
// log is its own, what others have promised it, and where its replicas lie. It also has the
// tools for the directory of a node that does not run.
package datadir
