// Package bench benchmarks any Kafka-compatible broker; "chronik bench" is its command line. It
// produces and consumes at a fixed rate or with a fixed number of records in flight. It then reads
// the topic back to verify that every acknowledged record is present once, in order, at its offset
// and with its content. It uses only the Kafka protocol.
//
// Anything that invalidates a result is an error: a failed, lost, duplicated or corrupt record, a
// rate that was not reached, too few samples, or a step of the clock. [Run] returns a report or an
// error, never both.
//
// run.go and workloads.go drive a run, sender.go produces in an open or closed loop, recorder.go
// measures, and verify.go compares what was read with what was acknowledged.
//
// The tests include benchmarks and allocation tests of a whole in-process broker over TCP. Their
// client sends prebuilt frames and does not allocate, so all allocations are the broker's:
//
//	go test -run '^$' -bench . ./bench
package bench
