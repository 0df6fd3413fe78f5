name: rolling-upgrade
breaks: >-
  An orchestrator restarts the nodes based on /ready alone, under producers, a consumer group and
  transactions. With --upgrade-from the nodes start on an older binary and run in mixed versions
  until the feature level is raised. Then the group migrates between the protocols and settings
  change. Later restarts read what both versions wrote. No acknowledged record or setting is lost.
duration: 150s
flags: [--checkpoint-interval, 5s, --retain-log-bytes, 1MiB, --shutdown-timeout, 2m]
load: {transactions: 2, producers: 2, synchronous: 1, rate: 100, admin: true, churn: 20s, protocol: mixed}
# The limits only catch a cluster that hangs, so the scenario can share a machine with other work.
limits: {unavailable: 5m, recover: 5m, stable: 5m}
faults:
  - {fault: roll-restart, first: 20s, every: 80s, times: 2, for: 10s}
  - {fault: move, every: 5s, for: 100ms}
  - {fault: transfer, every: 5s, for: 100ms}
