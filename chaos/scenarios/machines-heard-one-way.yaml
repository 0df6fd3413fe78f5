name: machines-heard-one-way
breaks: >-
  A leader can send to the other nodes but not receive, or receive but not send. At most one
  leader acknowledges per epoch, and the other nodes continue.
duration: 30s
limits: {unrefused: true}
faults:
  - {fault: mute, node: leader, first: 4s, every: 14s, for: 2s..5s, outlived: true}
  - {fault: deafen, node: leader, first: 11s, every: 14s, for: 2s..5s, outlived: true}
