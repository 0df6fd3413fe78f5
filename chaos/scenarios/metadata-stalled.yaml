name: metadata-stalled
breaks: >-
  The metadata actors stall, panic and restart while topics and settings change. Every
  response is correct, and all nodes agree at the end.
load: {admin: true}
faults:
  - {fault: stall, target: metadata, node: controller, every: 4s, for: 500ms..2s}
  - {fault: kill, target: metadata, node: all, every: 3s}
  - {fault: restart, target: controller, node: all, every: 3s}
  - {fault: restart, target: membership, node: all, every: 4s}
  - {fault: stall, target: replicas, every: 5s, for: 500ms..2s}
