name: disk-torn-writes
breaks: >-
  A WAL write fails partway through. The next start truncates the torn tail, which holds no
  acknowledged record.
duration: 25s
faults:
  - {fault: torn-write, target: disk/wal, every: 7s, for: 2s..4s}
