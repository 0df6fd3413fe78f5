name: nodes-exchanged
breaks: >-
  Two nodes join a cluster under load, two of the original nodes are removed, and the cluster is
  rebalanced. No record is rejected.
duration: 40s
topics: {orders: 6, many: 24}
load: {producers: 3, synchronous: 1, plain: 0, once: 0, rate: 1000, record-bytes: 1000, patient: true}
limits: {recover: 2m, even: true, unrefused: true}
faults:
  - {fault: join, first: 2s, for: 100ms}
  - {fault: join, first: 5s, for: 100ms}
  - {fault: rebalance, first: 12s, for: 100ms}
  - {fault: retire, node: 0, first: 20s, for: 100ms}
  - {fault: retire, node: 1, first: 28s, for: 100ms}
  - {fault: rebalance, first: 38s, for: 100ms}
