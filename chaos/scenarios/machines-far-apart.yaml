name: machines-far-apart
breaks: >-
  All packets from each node, including those to clients, are delayed by 200 ms, and 5% are lost.
  That is worse than heartbeats expect. The cluster is slow but loses nothing.
duration: 30s
limits: {unrefused: true}
faults:
  - {fault: far, node: 0, delay: 200ms, probability: 0.05, first: 4s, for: 20s}
  - {fault: far, node: 1, delay: 200ms, probability: 0.05, first: 4s, for: 20s}
  - {fault: far, node: 2, delay: 200ms, probability: 0.05, first: 4s, for: 20s}
