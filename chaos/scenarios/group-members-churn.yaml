name: group-members-churn
breaks: >-
  Members of both protocols constantly join and leave a consumer group while nodes that lead
  partitions are killed. Every record is delivered to a member, and no member skips a record.
duration: 25s
load: {consumers: 4, churn: 8s, protocol: mixed}
faults:
  - {fault: kill, node: leader, every: 7s, for: 1s..3s}
