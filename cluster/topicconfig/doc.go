// Package topicconfig defines Kafka's topic, broker and group configurations in typed tables.
//
// Each row records how Chronik implements the key ([Honour]). Keys without effect are listed too,
// because Kafka's tools set them and copy them with topics. [Unmet] identifies valid values that
// exceed Chronik's limits. A key that is not in the table is rejected.
//
// The package is pure: it has no clock, I/O, goroutine or mutable state, and is safe for concurrent
// use.
//
// Parse is strict and validates requests. Resolve is lenient and reads stored values, which another
// version may have written: a value that this version does not understand falls back to the
// default.
package topicconfig
