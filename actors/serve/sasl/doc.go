// Package sasl authenticates Kafka clients with SASL. Its [Gate] precedes the handler of SASL
// listeners and follows Kafka's order of requests and error codes.
//
// An authenticated connection costs one comparison per request. Neither the response to a
// rejected client nor its timing depends on whether the user exists.
package sasl
