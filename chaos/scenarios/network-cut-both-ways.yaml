name: network-cut-both-ways
breaks: >-
  A node's peer links are cut in both directions. Its partitions get new leaders, it acknowledges
  nothing on its own, and the cluster recovers without a restart.
duration: 30s
faults:
  - {fault: cut, target: link/*, every: 8s, for: 2s..5s}
