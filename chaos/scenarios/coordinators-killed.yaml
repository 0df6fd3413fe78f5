name: coordinators-killed
breaks: >-
  Group coordinators panic and restart while members join and leave. Committed offsets never
  decrease, and no record is skipped.
duration: 25s
load: {consumers: 4, churn: 6s, protocol: mixed, transactions: 2}
faults:
  - {fault: kill, target: coordinator, node: all, first: 6s, every: 6s}
  - {fault: restart, target: coordinator, node: all, first: 8s, every: 4s, count: 3}
  - {fault: stall, target: grouplog, every: 6s, for: 500ms..2s}
