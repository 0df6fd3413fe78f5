// Package experiment is the one engine that breaks clusters. A run starts a cluster of the
// built program, or takes one that is there, lets clients work on it, breaks it as a schedule
// says, heals it, and checks everything that the clients were told.
//
//	clients ──records, acks, polls, commits──▶ history ──▶ Check ──▶ report
//	   │                                          ▲
//	   ▼                                          │ read back, from each node
//	cluster ◀──kill, cut off, drain, inject── schedule(seed)
//
// Its parts, each in a place of its own:
//
//   - Nodes are processes (packages process and cluster), on ports of 127.0.0.1 or, for
//     faults of the network, in namespaces whose packets the run carries itself.
//   - Faults are what package scenario names: those of processes, disks and operators
//     are carried out here, those of the network by cluster.Network, and those inside of a
//     node by its chaos agent. They follow from the scenario and a seed.
//   - The workload is producers with different promises, a probe for each partition, a group
//     whose members come and go, administrators, clients with transactions, and writers of
//     keyed topics with random configurations, whose replicas and backups are compared with a model.
//   - The checker is packages history and metadata. Beside what clients were told it wants
//     that all works again in time once the faults are over: see recover and Limits.
//   - What came of it is a report.Report.
//
// What is started is stopped again, also if a run fails or is interrupted. The package is a
// black box: it knows the program's command line, Kafka, and the admin API.
package experiment
