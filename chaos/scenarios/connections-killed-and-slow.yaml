name: connections-killed-and-slow
breaks: >-
  Client connections are closed mid-request or slowed down. Responses keep the order of requests,
  and retried batches are deduplicated.
faults:
  - {fault: kill, target: connection, probability: 0.02, count: 1000, node: all, every: 3s, for: 1s..2s}
  - {fault: slow, target: connection, delay: 100ms, probability: 0.2, every: 4s, for: 1s..3s}
  - {fault: stall, target: connection, every: 6s, for: 500ms..2s}
