name: everything-at-once
breaks: >-
  Nodes are killed and paused, links are lossy and slow, disks are slow, actors panic and stall,
  clocks jump, leaders move, and group members and topics come and go.
duration: 60s
topics: {orders: 6, single: 1, many: 12}
load: {consumers: 4, churn: 8s, protocol: mixed, admin: true, transactions: 2}
limits: {recover: 90s, unavailable: 45s}
faults:
  - {fault: kill, node: any, every: 12s, for: 1s..4s}
  - {fault: pause, node: any, every: 15s, for: 500ms..3s}
  - {fault: transfer, every: 6s, for: 100ms}
  - {fault: cut, target: link/*, every: 20s, for: 1s..3s}
  - {fault: delay, target: link/*, delay: 30ms, every: 15s, for: 2s..5s}
  - {fault: drop, target: link/*, probability: 0.03, every: 15s, for: 2s..5s}
  - {fault: slow-fsync, target: disk, delay: 50ms, every: 15s, for: 1s..4s}
  - {fault: kill, target: commit, every: 8s}
  - {fault: restart, target: partition, every: 6s, count: 10}
  - {fault: stall, target: coordinator, every: 10s, for: 500ms..2s}
  - {fault: kill, target: metadata, every: 12s}
  - {fault: clock-jump, target: process, by: 1h, every: 20s, for: 1s..3s}
  - {fault: squeeze, target: credits/requests, percent: 95, every: 20s, for: 500ms..2s}
