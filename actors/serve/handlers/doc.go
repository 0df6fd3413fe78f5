// Package handlers implements the Kafka APIs, one file per API.
//
// [Table] is the only list of supported APIs. A row holds an API's versions, feature level,
// permissions, memory weight, audit policy and its response to a timeout or denial. The
// ApiVersions response and docs/reference/compatibility.md are derived from the table.
//
// A handler reads published state (metadata images, partition views, roles) on the connection's
// goroutine. It changes state only by sending messages to the actors that own it. errors.go maps
// every error to a Kafka error code; an unknown error becomes UNKNOWN_SERVER_ERROR, never success.
package handlers
