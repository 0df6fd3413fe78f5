// Package simulation runs whole clusters on one goroutine, in an order that
// follows from a seed.
//
// A node is the one of actors/node, as in a process, with the real state machines and the
// real storage, on a disk in memory that forgets what was not synced. Its ports lead to models:
// clock and dispatcher are those of runtime.Sim, jobs and waits are tasks (task.go), gossip and
// links tell late and lose messages (peers.go), and Raft with its log has the manners of the engine
// (raft.go, log.go, kept.go). In place of connections, clients do what a request's handler would.
//
// New nodes form a cluster, in half of the runs under faults. Then clients produce, fetch,
// trim, commit group offsets, change topics, write transactions and copy what is committed
// while nodes stop, lose power, also between two writes of a job, are cut off, get other addresses,
// wrong clocks, slow, full and refusing disks and new leaders (faults.go), and while the runtime
// delays messages and kills actors. An operator adds, drains and removes nodes and moves partitions
// meanwhile (operator.go), and has nodes come back with a new disk or an old copy (memory.go), or with
// damaged files, which must cost only what they held (rot.go). After trouble with a disk a start is tried
// on a copy of it (audit.go). Some runs wait for a rare state to strike in it (meetings.go).
//
// One seed in four has the keyed workload instead of the copiers (keyed.go): values, tombstones,
// transactions and DeleteRecords on topics with a random configuration (keyed_config.go). Throughout the
// run, each replica is read with read_committed and must be a valid compaction of the partition's
// history (keyed_history.go, keyed_oracle.go). A drill then keeps one replica behind until the others
// have removed tombstones, and follows with a repair, a snapshot or an interrupted move (keyed_drill.go).
//
// Then all faults end and the cluster has to become whole within a time. In some runs one fault
// lasts, which the doctor has to name (findings.go); a single node gets a second one, and one of the
// two is stopped (trial.go). Everything that clients were told is compared
// with what the replicas hold: of transactions, that each is committed as a whole or not at
// all, that each committed record is copied once, and that none holds readers back. In the end all
// nodes stop at once, cleanly, and have given back what they had taken (borrowed.go).
//
// Rules of the game: nothing here reads a clock, draws random numbers of its
// own, starts a goroutine or depends on the order of a map, so that [Run] with
// the same seed and options gives the same trace hash.
package simulation
