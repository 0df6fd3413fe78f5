name: moves-interrupted
breaks: >-
  Partitions move between shards constantly, some moves are canceled, and the nodes involved are
  killed. Every move ends, and no partition loses a record.
duration: 25s
topics: {single: 1, few: 3, many: 8}
limits: {unrefused: true}
faults:
  - {fault: move, every: 300ms, for: 10ms}
  - {fault: kill, every: 6s, for: 1s..3s, outlived: true}
