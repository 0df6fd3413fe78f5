name: disk-full
breaks: >-
  The disk reports that it is full, first on one node and then on all. Writes are rejected with a
  reason, reads continue, and writes resume automatically.
duration: 30s
faults:
  - {fault: full, target: disk, node: leader, first: 5s, for: 6s}
  - {fault: full, target: disk, node: all, first: 18s, for: 6s}
