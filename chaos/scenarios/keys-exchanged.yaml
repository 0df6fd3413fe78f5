name: keys-exchanged
breaks: >-
  The certificates and gossip keys of a secured cluster are rotated repeatedly, step by step,
  while nodes are killed. The rotation causes no client errors.
duration: 30s
locked: true
limits: {unrefused: true}
faults:
  - {fault: exchange-keys, every: 3s, for: 10ms}
  - {fault: kill, every: 4s, for: 100ms..1s, outlived: true}
