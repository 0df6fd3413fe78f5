name: network-delay-200ms
breaks: >-
  Peer traffic takes 200 ms longer, first for one node and then for all. The cluster is slow but
  keeps working.
duration: 30s
faults:
  - {fault: delay, target: link/*, delay: 100ms, first: 4s, for: 8s}
  - {fault: delay, target: link/*, delay: 100ms, node: all, first: 16s, for: 10s}
