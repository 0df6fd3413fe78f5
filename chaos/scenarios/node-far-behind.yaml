name: node-far-behind
breaks: >-
  A node is down while records are written at full speed, and catches up under load. Then another
  node is killed, so the first must serve.
duration: 30s
topics: {orders: 12}
flags: [--checkpoint-interval, 2s, --tail-bytes, 8MiB]
load: {producers: 3, synchronous: 1, plain: 0, once: 0, rate: 5000, record-bytes: 1000}
limits: {unrefused: true}
faults:
  - {fault: kill, node: 0, first: 3s, for: 10s, outlived: true}
  - {fault: kill, node: 1, first: 22s, for: 2s, outlived: true}
