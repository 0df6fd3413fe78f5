name: credits-squeezed
breaks: >-
  Nearly all memory for in-flight requests is withheld, as by a leak. Clients wait, get no false
  response, and all credits are returned afterwards.
faults:
  - {fault: squeeze, target: credits/requests, percent: 100, node: all, every: 5s, for: 500ms..2s}
  - {fault: squeeze, target: credits, percent: 99, every: 4s, for: 1s..3s}
