name: whole-cluster-paused
breaks: >-
  All nodes are paused with SIGSTOP and resumed, as on a suspended machine. Each then believes
  that the others have failed.
faults:
  - {fault: pause, node: all, first: 5s, every: 7s, for: 1s..4s}
