name: partitions-killed-and-slow
breaks: >-
  Partition actors panic, restart, stall and slow down. Order within a partition is preserved, and
  no append is lost across a restart.
faults:
  - {fault: kill, target: partition, node: all, every: 4s}
  - {fault: restart, target: partition/*/*, every: 1s, count: 10}
  - {fault: stall, target: partition, every: 4s, for: 500ms..2s}
  - {fault: slow, target: partition, delay: 5ms, every: 5s, for: 1s..2s}
