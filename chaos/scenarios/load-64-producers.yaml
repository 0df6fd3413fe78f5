name: load-64-producers
breaks: >-
  64 producers write concurrently while leaders move and commit queues restart. Backpressure makes
  them wait and loses no record.
topics: {orders: 12}
load: {producers: 40, synchronous: 16, plain: 4, once: 4, rate: 50, consumers: 3}
faults:
  - {fault: transfer, every: 2s, for: 100ms}
  - {fault: restart, target: commit, every: 3s, count: 3}
  - {fault: squeeze, target: credits/requests, percent: 90, every: 5s, for: 1s}
