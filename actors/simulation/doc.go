// Package simulation runs whole clusters deterministically on one goroutine. A seed determines the
// order of all events.
//
// Each node is a real actors/node with the real state machines and storage, on an in-memory disk
// that loses unsynced data in a crash. Its dependencies are replaced by models: runtime.Sim
// provides the clock and dispatcher, blocking jobs run as tasks (task.go), gossip and peer links
// delay and drop messages (peers.go), and a Raft model mimics the real engine and its log (raft.go,
// log.go, entryfiles.go). There are no connections: simulated clients make the calls that request
// handlers would.
//
// A run first bootstraps a cluster, in half of the runs under faults. Clients then produce, fetch,
// delete records, commit group offsets, change topics, write transactions and copy committed
// records. Meanwhile nodes stop, lose power (also between two writes of a job), are partitioned,
// change addresses, and get wrong clocks, slow, full or failing disks and new leaders (faults.go),
// and the runtime delays messages and kills actors. An operator adds, drains and removes nodes and
// moves partitions (operator.go). Nodes return with an empty disk or an outdated backup
// (stateloss.go), or with corrupt files, which must affect only the data in those files (corruption.go).
// After a disk fault, a startup is tested on a copy of the disk (audit.go). Some runs wait for a
// rare state and inject a fault in it (coverage.go).
//
// One seed in four runs the keyed workload instead of the copiers (keyed.go): values, tombstones,
// transactions and DeleteRecords on topics with a random configuration (keyed_config.go).
// Throughout the run, each replica is read with read_committed and must be a valid compaction of
// the partition's history (keyed_history.go, keyed_oracle.go). A drill then keeps one replica
// behind until the others have removed tombstones, and follows with a repair, a snapshot or an
// interrupted move (keyed_drill.go).
//
// About one seed in five also runs a group whose members use the consumer protocol or both protocols
// (subscribers.go). They join, leave, die, pause, change subscriptions, lose responses, revoke late and
// commit with old epochs. No partition may have two owners (R25), no acknowledged commit may be lost,
// and the group must become stable after the faults (subscribers_oracle.go). These seeds also change
// cluster defaults, group configurations and quotas, which every node must keep (configs.go).
//
// Finally all faults end, and the cluster must recover within a time limit. In some runs one fault
// persists, and the doctor must report it (findings.go). A single-node cluster gets a second node,
// and one of the two is stopped (twonodes.go). Every response that clients received is checked against
// the replicas: each transaction is atomic, each committed record is copied exactly once, and no
// transaction blocks readers. All nodes then shut down together and must have released their
// resources (leaks.go).
//
// Code in this package must not read a real clock, use its own random source, start a goroutine or
// depend on map order, so that [Run] returns the same trace hash for the same seed and options.
package simulation
