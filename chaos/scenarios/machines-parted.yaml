name: machines-parted
breaks: >-
  Two nodes cannot reach each other, while the third reaches both. Partitions stay writable.
duration: 25s
limits: {unrefused: true}
faults:
  - {fault: part, first: 3s, every: 8s, for: 2s..5s, outlived: true}
