name: follower-killed
breaks: >-
  Followers are killed with SIGKILL and restart with lag. Producers see no error, and the
  followers catch up.
limits: {unrefused: true}
faults:
  - {fault: kill, node: follower, every: 5s, for: 2s..4s, outlived: true}
