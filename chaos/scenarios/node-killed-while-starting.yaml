name: node-killed-while-starting
breaks: >-
  A single node that checkpoints constantly is killed repeatedly, including during recovery, and
  sometimes stopped. Every acknowledged record is present exactly once.
nodes: 1
duration: 30s
topics: {single: 1, few: 3, many: 8}
flags: [--checkpoint-interval, 100ms, --tail-bytes, 4MiB]
load: {rate: 1000}
limits: {unavailable: 5m}
faults:
  - {fault: kill, node: all, every: 900ms, for: 10ms}
  - {fault: kill, node: all, every: 1500ms, for: 10ms}
  - {fault: stop, node: all, every: 5s, for: 10ms}
