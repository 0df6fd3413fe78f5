name: commit-queues-stalled
breaks: >-
  Commit queue actors stall or slow down, as if blocked on a lock. Appends wait within their
  limits and all resume afterwards.
faults:
  - {fault: stall, target: commit, every: 4s, for: 500ms..3s}
  - {fault: slow, target: commit, delay: 20ms, every: 5s, for: 1s..3s}
