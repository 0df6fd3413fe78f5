name: disk-slow-fsync
breaks: >-
  Fsync takes 300 ms on one node, and later 100 ms on all. Nothing is acknowledged before it is
  durable, and there is no election storm.
duration: 25s
faults:
  - {fault: slow-fsync, target: disk, delay: 300ms, node: leader, every: 7s, for: 2s..4s}
  - {fault: slow-fsync, target: disk/wal, delay: 100ms, node: all, first: 18s, for: 4s}
