// Package neighbours is the noisy neighbour test. It runs clients that waste a node's resources
// alongside well-behaved ones, and measures the latency of the latter, the node's memory, and what
// the node still holds after the wasteful clients have disconnected.
package neighbours
