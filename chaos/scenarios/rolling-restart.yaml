name: rolling-restart
breaks: >-
  Nodes are shut down gracefully and restarted one at a time. They transfer leadership first, so
  partitions are unwritable only briefly and no record is rejected.
duration: 25s
load: {patient: true, once: 0}
limits: {unavailable: 10s, unrefused: true}
faults:
  - {fault: stop, node: 0, first: 4s, for: 2s, outlived: true}
  - {fault: stop, node: 1, first: 12s, for: 2s, outlived: true}
  - {fault: stop, node: 2, first: 20s, for: 2s, outlived: true}
