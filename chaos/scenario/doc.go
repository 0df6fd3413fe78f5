// Package scenario parses the YAML description of a chaos run: nodes, clients, faults and limits.
//
// A scenario and a seed determine a schedule: a list of events with their times, durations and
// random draws. The schedule does not depend on what happens in the run. Leadership is not known in
// advance, so an event names a role, such as leader, and its draw selects among the nodes that have
// that role when it happens.
package scenario
