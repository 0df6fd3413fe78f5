name: nodes-join
breaks: >-
  New nodes join a cluster under load while leaders are killed.
duration: 25s
limits: {down: 1}
faults:
  - {fault: join, first: 5s, for: 100ms}
  - {fault: join, first: 12s, for: 100ms}
  - {fault: kill, node: leader, first: 9s, every: 7s, for: 1s..3s}
