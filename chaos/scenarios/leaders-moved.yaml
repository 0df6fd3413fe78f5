name: leaders-moved
breaks: >-
  Shard leadership is transferred constantly. If a transfer interrupts a run of appends, all later
  appends of that run are rejected. High watermarks never decrease.
load: {transactions: 2}
faults:
  - {fault: transfer, every: 700ms, for: 100ms}
