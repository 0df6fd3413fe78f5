name: nodes-paused
breaks: >-
  Leaders are paused with SIGSTOP and resume believing that they still lead. A deposed leader
  acknowledges nothing and reports no stale end offset.
duration: 25s
faults:
  - {fault: pause, node: leader, every: 6s, for: 1s..5s}
