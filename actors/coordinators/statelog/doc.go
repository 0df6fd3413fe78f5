// Package statelog connects coordinators to the partitions of the internal topic that holds
// their state. A node runs one [Log] actor per coordinator kind.
//
// A coordinator's state is a function of its partition's log, so the actor only has to deliver
// that log. Whenever the apply goroutine reports an append, the actor reads the partition's
// published view from where it last stopped. There is no other path: node start, coordinator
// restart and normal operation all work this way. The actor also reports leadership changes,
// forwards appends to the commit queue and confirms leadership for reads.
package statelog
