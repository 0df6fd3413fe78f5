// Package protocol implements Kafka's wire format: size-prefixed frames, request and response
// headers, the API keys, and codecs for Produce and Fetch.
//
// kmsg decodes and encodes all other APIs. Use [DecodeRequest] for bytes from the network: it first
// validates every length with [CheckRequest]. The Produce and Fetch codecs are handwritten. Their
// decoded requests alias the frame and reuse their structs, and a fetch response references its
// records without copying them. Tests compare both with kmsg at every version.
//
// [BufferPool] hands out a [Frame], and its last owner releases it.
//
// The package uses no clock, randomness, goroutine, logger or I/O. No network input makes it panic
// or allocate more than a documented multiple of the bytes received.
package protocol
