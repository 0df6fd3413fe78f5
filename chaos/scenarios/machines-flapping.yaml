name: machines-flapping
breaks: >-
  A node is repeatedly isolated and reconnected, for about as long as an election takes. Nothing
  is lost, and the cluster stabilizes afterwards.
duration: 25s
limits: {unrefused: true}
faults:
  - {fault: isolate, node: 0, first: 2s, every: 1s, for: 50ms..1s}
