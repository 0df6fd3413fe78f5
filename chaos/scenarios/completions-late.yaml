name: completions-late
breaks: >-
  Timers and completions reach their actors late. A lost wake-up would show as a request without a
  response.
faults:
  - {fault: delay, target: commit, class: reliable, delay: 200ms, every: 4s, for: 1s..3s}
  - {fault: delay, target: coordinator, class: reliable, delay: 300ms, every: 5s, for: 1s..3s}
  - {fault: delay, target: metadata, class: reliable, delay: 300ms, every: 5s, for: 1s..3s}
  - {fault: delay, target: grouplog, class: reliable, delay: 100ms, every: 5s, for: 1s..3s}
