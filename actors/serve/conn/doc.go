// Package conn carries Kafka requests and responses over TCP connections.
//
// A connection has a reader and a writer goroutine around an ordered queue of requests. For each
// frame, the reader claims memory from the node's [Budget], parses the header and calls the
// [Handler]. The handler responds exactly once, immediately or later, from any goroutine. The
// writer sends responses in request order, as the protocol requires. It releases a request's memory
// once the response is written or the connection is closed.
//
// A handler may block the reader goroutine, as a fetch does while it waits for data. That delays
// only the same connection's later requests. Malformed input closes its own connection, with a log
// line and a metric, and affects no other.
//
// The package does not interpret requests; package handlers does.
package conn
