// Package wallclock keeps a node's time of day, by which records, offsets and producers
// expire and by which all that is written down is stamped.
//
// Somebody may set a machine's clock, or it is wrong from the start. What was deleted for
// that does not come back. So the time of day runs on evenly, by the time that has really
// passed, and follows the machine's clock only in small steps. A jump counts when the clocks
// of most nodes show the same, or, if they cannot tell, when it has stood for a day.
package wallclock
