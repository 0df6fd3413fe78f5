// Package node composes a node from packages core, lifecycle, changes, integrity and status. The
// broker and the simulation both build nodes here and supply the ports: this package and those
// below it use clocks, randomness, goroutines, sockets and waits only through them.
//
// The owner calls [New] and [Node.Open], creates the actor system and the peer links, and calls
// [Node.Start]. It calls [Node.Serve] once clients can connect, and [Node.Stop] to shut down.
package node
