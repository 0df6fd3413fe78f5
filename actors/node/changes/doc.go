// Package changes carries out the cluster changes that operators request: leadership transfer,
// drain, removal, rebalance and feature level upgrade. It also checks whether a node can be stopped
// safely. It keeps no state: the caller repeats a request until the change is done.
package changes
