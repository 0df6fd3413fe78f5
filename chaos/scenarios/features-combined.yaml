name: features-combined
breaks: >-
  Topics with random configurations are compacted, trimmed and written in transactions. Meanwhile
  nodes are down, receive snapshots, repair segments and are replaced based on /ready alone,
  partitions move, and backups are restored. Every replica and every backup is a valid compaction
  of the same history.
duration: 2m
topics: {orders: 2}
flags: [
  --checkpoint-interval, 2s, --retain-log-bytes, 256KiB, --snapshot-bytes-per-second, 4MiB, --move-bytes-per-second, 1MiB,
  --scrub-interval, 10s, --offsets-partitions, 4, --shutdown-timeout, 2m,
]
load: {keyed: 8, transactions: 1, producers: 1, synchronous: 0, plain: 0, once: 0, rate: 20, consumers: 1}
# The limits only catch a cluster that hangs, so the scenario can share a machine with other work.
limits: {unavailable: 5m, recover: 5m, stable: 5m}
faults:
  - {fault: kill, every: 35s, for: 1s..45s} # long enough for a tombstone to expire
  - {fault: kill, every: 25s, for: 100ms..2s}
  - {fault: stop, every: 90s, for: 1s..45s}
  - {fault: move, every: 3s, for: 100ms} # rejected while a node is down
  - {fault: transfer, every: 10s, for: 100ms}
  - {fault: corrupt, every: 20s, for: 100ms}
  - {fault: backup, first: 30s, every: 60s, for: 100ms}
  - {fault: roll-disks, first: 75s, every: 8m, for: 100ms..2s}
  # These happen only in longer runs (--duration).
  - {fault: roll-nodes, first: 5m, every: 8m, for: 100ms..2s}
  - {fault: join, first: 15m, for: 100ms}
