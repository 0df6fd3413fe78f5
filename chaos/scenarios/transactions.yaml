name: transactions
breaks: >-
  Transaction coordinators and partition leaders are killed, partitions move and leaders change,
  while transactions are open and clients abandon some. Every transaction is atomic, committed
  records are copied exactly once, and no transaction keeps blocking consumers.
duration: 60s
load: {transactions: 3, producers: 1, synchronous: 1, plain: 0, once: 0}
faults:
  - {fault: kill, node: leader, every: 10s, for: 1s..3s}
  - {fault: move, every: 7s, for: 100ms}
  - {fault: transfer, every: 4s, for: 100ms}
  - {fault: kill, target: transactions, node: all, every: 9s}
  - {fault: stall, target: transactionlog, every: 11s, for: 500ms..2s}
