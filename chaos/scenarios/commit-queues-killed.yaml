name: commit-queues-killed
breaks: >-
  Commit queue actors panic with appends in flight. Every append returns its outcome, or an error
  that says the outcome is unknown.
faults:
  - {fault: kill, target: commit, node: all, every: 5s}
  - {fault: restart, target: commit, every: 2s, count: 5}
