name: single-node-killed
breaks: >-
  A single-node cluster is killed with SIGKILL repeatedly. Every acknowledged record is on its
  disk.
nodes: 1
faults:
  - {fault: kill, node: all, first: 3s, every: 4s, for: 100ms..1s}
