// Package topicconfig is the one typed table of the topic configurations, which
// are those of Kafka, and of the broker-level settings that nodes report.
//
// Each row says how the node honours it (Honour), also if nothing comes of it:
// Kafka's tools set such keys, and copy them with topics. [Unmet] names the values that
// ask for more than is given. A key outside the table is rejected.
//
// The package is pure: no clock, no I/O, no goroutine, no package state that
// changes. Everything in it is safe for concurrent use.
//
// Parse is strict and is for requests. Resolve is lenient and is for values
// that were stored earlier, possibly by another version of the program: what
// this version does not understand falls back to the default.
package topicconfig
