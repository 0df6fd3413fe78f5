// Package broker assembles a node from its parts, runs it in the current process and shuts it down.
//
// [Start] binds the listeners, opens the storage, starts Raft and the actors, forms or rejoins the
// cluster, and returns when the node serves Kafka clients. [Config] holds all settings. This is the
// only package that knows all parts. Package chronik is a simpler interface for embedding.
package broker
