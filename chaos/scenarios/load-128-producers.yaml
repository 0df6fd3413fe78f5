name: load-128-producers
breaks: >-
  128 producers write concurrently while one leader is killed and another is paused. Nothing
  deadlocks.
duration: 25s
topics: {orders: 24}
load: {producers: 80, synchronous: 40, plain: 4, once: 4, rate: 30, consumers: 4}
faults:
  - {fault: kill, node: leader, first: 6s, for: 2s}
  - {fault: pause, node: leader, first: 14s, for: 3s}
