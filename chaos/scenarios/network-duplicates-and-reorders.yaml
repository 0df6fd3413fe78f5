name: network-duplicates-and-reorders
breaks: >-
  Frames between nodes are duplicated and reordered. Raft must tolerate both.
duration: 25s
faults:
  - {fault: duplicate, target: link/*, probability: 0.2, node: all, first: 2s, for: 20s}
  - {fault: reorder, target: link/*, probability: 0.1, node: all, first: 4s, for: 18s}
