name: clock-jumps
breaks: >-
  Node clocks jump 5 hours ahead and 45 minutes back. Ordering, offsets and leadership do not
  depend on the wall clock.
faults:
  - {fault: clock-jump, target: process, by: 5h, every: 4s, for: 1s..3s}
  - {fault: clock-jump, target: process, by: -45m, every: 5s, for: 1s..3s}
