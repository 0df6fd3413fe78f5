name: soak
breaks: >-
  Actors panic and stall, links are lossy, slow and cut, disks are slow, leaders move, group
  members and topics come and go, and one node is killed periodically. No acknowledged record
  is lost, and no resource leaks.
load: {consumers: 4, churn: 20s, admin: true}
limits: {recover: 90s, unavailable: 45s}
faults:
  - {fault: transfer, every: 30s, for: 100ms}
  - {fault: cut, target: link/*, every: 60s, for: 1s..3s}
  - {fault: delay, target: link/*, delay: 30ms, every: 60s, for: 2s..5s}
  - {fault: drop, target: link/*, probability: 0.03, every: 60s, for: 2s..5s}
  - {fault: slow-fsync, target: disk, delay: 50ms, every: 60s, for: 1s..4s}
  - {fault: kill, target: commit, every: 45s}
  - {fault: restart, target: partition, every: 30s, count: 10}
  - {fault: stall, target: coordinator, every: 45s, for: 500ms..2s}
  - {fault: kill, target: metadata, every: 60s}
  - {fault: squeeze, target: credits/requests, percent: 95, every: 60s, for: 500ms..2s}
