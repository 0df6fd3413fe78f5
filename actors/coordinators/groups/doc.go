// Package groups is the coordinator kind for consumer groups. Its state is in __consumer_offsets.
//
// Package groupfsm makes the decisions, and package host provides replay, leadership, appends and
// timers. This package connects the two. It also expires offsets, removes the offsets of deleted
// topics, limits the memory of members and exports the group metrics.
//
// A request that changes a group waits in that group's queue (R21), where consecutive commits and
// consumer heartbeats share one append. A heartbeat that changes nothing is decided immediately.
// Reads wait until the leadership is confirmed (R7).
package groups
