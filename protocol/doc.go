// Package protocol is the wire format of Kafka: size-prefixed frames, request and
// response headers, the table of API keys, and the two hot codecs.
//
// Requests and responses other than Produce and Fetch are decoded and encoded by
// kmsg; [DecodeRequest] is the only safe way to do so with bytes from a network,
// because it checks every length in them against [CheckRequest] first. Produce and
// Fetch are written by hand: decoded requests alias the frame and reuse their
// structs, and a fetch response is a list of slices in which the records are not
// copied. kmsg is the oracle of both in the tests, at every version.
//
// A frame is owned explicitly: [BufferPool] hands out a [Frame], and who has it
// last releases it.
//
// The package is pure: no clock, no randomness, no goroutine, no logger, no I/O.
// Nothing read from the network makes it panic or allocate more than a documented
// multiple of the bytes received.
package protocol
