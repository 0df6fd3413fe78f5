name: five-nodes-two-killed
breaks: >-
  Two of five nodes are down at a time. The other three keep the metadata quorum. A partition that
  has lost two replicas waits for one of them to return.
nodes: 5
duration: 25s
faults:
  - {fault: kill, every: 4s, for: 2s..4s}
