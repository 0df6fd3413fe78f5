name: nodes-replaced-by-readiness
breaks: >-
  An orchestrator replaces each node with one that has an empty disk and new peer addresses. Like
  a StatefulSet, it stops the next node as soon as all return 200 at /ready. Snapshots are slow,
  so a node that reports ready too early causes data loss. No acknowledged record is lost.
duration: 90s
topics: {orders: 3}
flags: [--checkpoint-interval, 1s, --retain-log-bytes, 32KiB, --snapshot-bytes-per-second, 512KiB, --offsets-partitions, 4]
load: {producers: 1, synchronous: 0, plain: 0, once: 0, rate: 100, consumers: 1}
limits: {unavailable: 60s, recover: 90s}
faults:
  - {fault: roll-nodes, first: 20s, for: 100ms}
