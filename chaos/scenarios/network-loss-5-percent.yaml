name: network-loss-5-percent
breaks: >-
  5% of the frames on all peer links are lost. Raft retransmits its messages, and a lost call that
  is not retried fails with an error.
duration: 30s
faults:
  - {fault: drop, target: link/*, probability: 0.05, node: all, first: 2s, for: 25s}
