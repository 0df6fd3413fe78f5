name: whole-cluster-killed
breaks: >-
  All nodes are killed with SIGKILL at the same time and restarted, so all state comes from disk.
  No acknowledged record is missing, and offsets are unchanged.
duration: 24s
load: {admin: true, transactions: 2}
faults:
  - {fault: kill, node: all, first: 5s, every: 8s, for: 500ms..2s}
