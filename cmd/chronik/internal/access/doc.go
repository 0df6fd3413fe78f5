// Package access reads how Kafka clients reach a cluster that asks who they are:
// settings by the names that Java's clients and librdkafka have for them, from a
// properties file, from a profile, or from flags. All commands that speak Kafka get
// their connections from it.
//
// No error and no text of a value that this package returns holds a secret.
package access
