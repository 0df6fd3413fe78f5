name: network-cut-one-way
breaks: >-
  A node's peer links are cut in one direction. At most one leader acknowledges per epoch, and the
  cluster recovers automatically.
duration: 30s
faults:
  - {fault: cut, target: link/*, direction: in, every: 10s, for: 2s..5s}
  - {fault: cut, target: link/*, direction: out, first: 5s, every: 10s, for: 2s..5s}
