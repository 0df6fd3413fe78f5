name: machines-cut-off
breaks: >-
  A network partition isolates a leader from the other nodes, while clients reach both sides. Its
  responses remain valid, and the other nodes continue without it.
duration: 30s
limits: {unrefused: true}
faults:
  - {fault: isolate, node: leader, first: 4s, every: 10s, for: 2s..5s, outlived: true}
