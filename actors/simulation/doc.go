// Package simulation runs whole clusters on one goroutine, in an order that
// follows from a seed.
//
// A node is the one of actors/core, as in a process, with the real state machines and the
// real storage, on a disk in memory that forgets what was not synced. Its ports lead to models:
// clock and dispatcher are those of runtime.Sim, jobs and waits are tasks (task.go), other
// nodes are reached with delays, losses and cuts, and Raft with its log is a model with the
// same contract (raft.go).
//
// New nodes form a cluster, in half of the runs under faults. Then clients produce, fetch,
// trim, commit group offsets, change topics, write transactions and copy what is committed
// while nodes lose power, also between two writes of a job, are cut off, get slow, full and
// refusing disks and new leaders, and while the runtime delays messages and kills
// actors. In half of the runs an operator adds, drains and removes nodes and moves
// partitions meanwhile. Then all faults end, the cluster has to become whole within
// a number of steps, and everything that clients were told is compared with what
// the replicas hold: of transactions, that each is committed as a whole or not at
// all, that each committed record is copied once, and that none holds readers back.
//
// Rules of the game: nothing here reads a clock, draws random numbers of its
// own, starts a goroutine or depends on the order of a map, so that [Run] with
// the same seed and options gives the same trace hash.
package simulation
