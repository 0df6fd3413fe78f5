name: rolling-upgrade
breaks: >-
  An orchestrator restarts the nodes by /ready alone, under producers, a group and transactions. With
  --upgrade-from they start on an older binary, run in mixed versions, and have their feature level
  raised at the end. Later restarts read what both versions wrote. Nothing that was acknowledged is lost.
duration: 150s
flags: [--checkpoint-interval, 5s, --retain-log-bytes, 1MiB, --shutdown-timeout, 2m]
load: {transactions: 2, producers: 2, synchronous: 1, rate: 100, admin: true}
# The limits only catch a cluster that hangs, so the scenario can share a machine with other work.
limits: {unavailable: 5m, recover: 5m, stable: 5m}
faults:
  - {fault: roll-restart, first: 20s, every: 80s, times: 2, for: 10s}
  - {fault: move, every: 5s, for: 100ms}
  - {fault: transfer, every: 5s, for: 100ms}
