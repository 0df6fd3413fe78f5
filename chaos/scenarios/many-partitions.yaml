name: many-partitions
breaks: >-
  The leaders of a topic with 1,000 partitions are killed in turn. One election fails over
  hundreds of partitions.
duration: 25s
topics: {orders: 1000}
load: {producers: 6, rate: 400, consumers: 2}
faults:
  - {fault: kill, node: leader, first: 6s, every: 8s, for: 2s}
