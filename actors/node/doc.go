// Package node is the one way to build a node. A process and the simulation both call it, and give
// it their ports: nothing in it or below it reads a clock, draws random numbers, starts a
// goroutine, opens a socket or waits but by those.
//
// The owner calls [New] and [Node.Open], makes the node's system of actors and its links, and calls
// [Node.Start]. When clients can connect it calls [Node.Serve], and in the end [Node.Stop].
package node
