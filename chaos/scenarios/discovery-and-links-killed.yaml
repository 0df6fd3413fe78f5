name: discovery-and-links-killed
breaks: >-
  The discovery and peer link actors panic and restart. Gossip is only a hint, and a reconnected
  link breaks no guarantee.
faults:
  - {fault: kill, target: discovery, node: all, every: 3s}
  - {fault: kill, target: link, every: 2s, count: 3}
  - {fault: restart, target: link, node: all, every: 3s, count: 4}
  - {fault: stall, target: link, every: 5s, for: 500ms..2s}
