name: operators-and-lost-data
breaks: >-
  Nodes join and are drained, replaced and restarted, and partitions move. Meanwhile nodes are
  killed, lose their WAL or disk or return with outdated data, clocks jump, disks are slow or
  full, and links are cut. No acknowledged record is lost, every node recovers, and the doctor has
  no findings at the end.
duration: 1h
topics: {orders: 6, single: 1, many: 12}
flags: [--memory, 512MiB]
load: {producers: 3, synchronous: 2, rate: 100, consumers: 3, churn: 60s, protocol: mixed, admin: true}
limits: {down: 1, unavailable: 60s, resume: 10s, recover: 5m, sound: true}
faults:
  - {fault: join, first: 5m, for: 100ms}
  - {fault: drain, every: 4m, for: 10s..60s}
  - {fault: replace, every: 9m, for: 5s..30s}
  - {fault: rebalance, every: 5m, for: 100ms}
  - {fault: move, every: 40s, for: 100ms}
  - {fault: transfer, every: 40s, for: 100ms}
  - {fault: kill, every: 50s, for: 100ms..8s}
  - {fault: stop, every: 3m, for: 1s..20s}
  - {fault: set-back, every: 5m}
  - {fault: lose-log, every: 5m}
  - {fault: lose-disk, every: 6m}
  - {fault: clock-jump, target: process, by: 200h, every: 3m, for: 5s..60s}
  - {fault: clock-jump, target: process, by: -45m, every: 4m, for: 5s..60s}
  - {fault: slow-fsync, target: disk, delay: 300ms, every: 3m, for: 5s..40s}
  - {fault: full, target: disk, every: 4m, for: 5s..20s}
  - {fault: cut, target: link/*, every: 3m, for: 2s..20s}
