name: workers-stalled
breaks: >-
  Actors block their worker goroutines, as a held lock or a slow call would. Other actors keep
  running because a blocked worker is replaced.
faults:
  - {fault: worker-stall, target: checkpointer, node: all, every: 4s, for: 1s..3s}
  - {fault: worker-stall, target: commit, every: 3s, for: 200ms..1s, count: 4}
  - {fault: worker-stall, target: retention, node: all, every: 5s, for: 1s..3s}
