// Package stability is an end-to-end test of a three-node cluster, from a clean start through load
// to a consumer group that reads every record once.
package stability
