name: leader-killed
breaks: >-
  Partition leaders are killed with SIGKILL while producers wait for acknowledgements. No
  acknowledged record is lost, and idempotent producers cause no duplicates.
duration: 20s
limits: {unrefused: true}
faults:
  - {fault: kill, node: leader, every: 5s, for: 1s..3s, outlived: true}
