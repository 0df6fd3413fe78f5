name: disk-fails
breaks: >-
  A write or fsync of the WAL fails. The node acknowledges nothing more and exits. The other nodes
  take over, and it is restarted.
duration: 25s
faults:
  - {fault: error, target: disk/wal, every: 14s, for: 2s..4s}
  - {fault: fsync-error, target: disk/wal, first: 7s, every: 14s, for: 2s..4s}
