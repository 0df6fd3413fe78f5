// Package wallclock provides a node's wall clock, which timestamps stored data and drives the
// expiry of records, offsets and producers.
//
// The system clock can be changed, or be wrong from the start, and data deleted because of it
// cannot be recovered. The wall clock therefore advances with elapsed time and follows the system
// clock only in small steps. It accepts a jump when the clocks of a majority of nodes agree or, if
// there is no such majority, when the jump has persisted for a day.
package wallclock
