// Package experiment executes chaos runs. A run starts a cluster or attaches to a running one, puts
// it under load, executes a schedule of faults, waits for recovery and checks every response that
// the clients received.
//
//	clients ──records, acks, polls, commits──▶ history ──▶ Check ──▶ report
//	   │                                          ▲
//	   ▼                                          │ read back, from each node
//	cluster ◀──kill, cut off, drain, inject── schedule(seed)
//
// The parts are:
//
//   - Nodes: processes on 127.0.0.1 or, for network faults, in network namespaces (packages
//     internal/process and cluster).
//   - Faults: package scenario derives them from a scenario and a seed. This package executes
//     process, data loss and operator faults, cluster.Network executes network faults, and a node's
//     chaos agent executes faults inside the node.
//   - Workload: producers with different delivery guarantees, a probe per partition, a consumer
//     group with churn, admin clients, transactional clients, and writers of keyed topics with
//     random configurations, whose replicas and backups are compared with a model.
//   - Checks: packages history and metadata verify the responses. The cluster must also recover
//     within scenario.Limits.
//   - Result: a report.Report.
//
// A run stops everything it started, even if it fails or is interrupted. It treats the broker as a
// black box and uses only its command line, the Kafka protocol and the admin API.
package experiment
