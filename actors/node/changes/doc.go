// Package changes carries out what operators ask of a cluster: to transfer, drain, remove,
// rebalance and upgrade. It remembers nothing: who wants a change asks until it is done.
package changes
