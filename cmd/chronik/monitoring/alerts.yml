# Alert rules for Prometheus. Scrape the admin API of every node as job "chronik":
#
#   global: {scrape_interval: 15s}   # set the same interval in Grafana's data source
#   rule_files: [alerts.yml]
#   scrape_configs:
#     - job_name: chronik
#       static_configs: [{targets: ["host1:9644", "host2:9644", "host3:9644"]}]
#
# severity red: clients are affected, or soon will be; respond now.
# severity yellow: nothing is lost yet; respond within the day.
#
# chronik_doctor_found counts the findings of 'chronik doctor check'. Each kind has an alert here
# and is explained in docs/operations/troubleshooting.md.
groups:
  - name: chronik-red
    rules:
      - alert: ChronikNodeDown
        expr: up{job="chronik"} == 0
        for: 1m
        labels: {severity: red}
        annotations:
          summary: "Node {{ $labels.instance }} is down"
          description: "Prometheus cannot scrape it. If it is down, its replicas are unavailable and a three-node cluster cannot tolerate another failure. Run 'chronik cluster status' against another node."
      # With service discovery, a deleted pod has no series at all, so 'up == 0' does not fire.
      - alert: ChronikNodeMissing
        expr: count(up{job="chronik"}) < max(chronik_cluster_nodes{job="chronik"})
        for: 2m
        labels: {severity: red}
        annotations:
          summary: "Prometheus finds fewer nodes than the cluster has members"
          description: "A pod is missing or is not being scraped. 'chronik cluster status' lists the members; 'chronik cluster remove' removes one that is permanently lost."
      - alert: ChronikAbsent
        expr: absent(up{job="chronik"})
        for: 2m
        labels: {severity: red}
        annotations:
          summary: "Prometheus finds no Chronik node"
          description: "All pods are missing, or the scrape configuration has no job named chronik."
      - alert: ChronikNoLeader
        expr: max by (instance) (chronik_raft_leaderless_shards or chronik_doctor_found{kind="leaderless"}) > 0 # a starting node has no findings yet
        for: 30s
        labels: {severity: red}
        annotations:
          summary: "{{ $labels.instance }} reports shards without a leader"
          description: "Their partitions accept no writes. A majority of each shard's voters must be running and connected. 'chronik doctor check' names the missing nodes."
      - alert: ChronikActorStuck
        expr: chronik_doctor_found{kind="stuck-actor"} > 0
        for: 30s
        labels: {severity: red}
        annotations:
          summary: "An actor on {{ $labels.instance }} is stuck"
          description: "An internal component has stopped processing messages. 'chronik doctor check' names it and prints its stack trace. Save that output for a bug report, then restart the node."
      - alert: ChronikNoProgress
        expr: >-
          sum by (instance) (chronik_actor_mailbox_depth) > 0
          and sum by (instance) (rate(chronik_actor_receive_seconds_count[5m])) == 0
        labels: {severity: red}
        annotations:
          summary: "{{ $labels.instance }} is not processing messages"
          description: "Messages are queued, but no actor has run for five minutes: the process is hung. Take a goroutine dump (SIGQUIT), then restart the node."
      - alert: ChronikErrors
        expr: >-
          sum by (instance, api) (rate(chronik_kafka_failed_requests_total[5m]))
          / sum by (instance, api) (rate(chronik_kafka_requests_total[5m])) > 0.01
        for: 2m
        labels: {severity: red}
        annotations:
          summary: "{{ $value | humanizePercentage }} of {{ $labels.api }} requests to {{ $labels.instance }} fail"
          description: "Errors caused by clients are not counted. chronik_kafka_errors_total shows all errors by name. Run 'chronik doctor check'."
      - alert: ChronikSlowRequests
        expr: >-
          histogram_quantile(0.99, sum by (instance, api, le)
          (rate(chronik_kafka_request_seconds_bucket{api!~"Fetch|JoinGroup|SyncGroup"}[5m]))) > 1
        for: 2m
        labels: {severity: red}
        annotations:
          summary: "p99 latency of {{ $labels.api }} on {{ $labels.instance }} is {{ $value | humanizeDuration }}"
          description: "Check fsync latency, follower lag and the age of queued actor messages."
      - alert: ChronikQueueFull
        expr: chronik_conn_request_bytes / chronik_conn_request_bytes_limit > 0.8
        for: 1m
        labels: {severity: red}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the request memory of {{ $labels.instance }} is in use"
          description: "At 100%, the node stops reading new large requests. Check for a slow disk or follower; otherwise the load exceeds the node's capacity."
      - alert: ChronikDiskNearlyFull
        expr: chronik_doctor_found{kind="full-disk"} > 0
        labels: {severity: red}
        annotations:
          summary: "The disk of {{ $labels.instance }} is nearly full"
          description: "Writes are rejected; reads still work. Delete or trim topics, shorten their retention, or enlarge the disk."
      - alert: ChronikLostAppends
        expr: chronik_doctor_found{kind="lost-append"} > 0
        for: 30s
        labels: {severity: red}
        annotations:
          summary: "Appends on {{ $labels.instance }} are not being committed"
          description: "Producers are blocked. 'chronik doctor check' names the shards. Check the disks of their nodes and the network between them."
      - alert: ChronikLostRequests
        expr: chronik_doctor_found{kind="lost-request"} > 0
        for: 1m
        labels: {severity: red}
        annotations:
          summary: "Client requests to {{ $labels.instance }} get no response"
          description: "'chronik doctor check' names the clients. If it has no other finding, restart the client and report a bug."
      - alert: ChronikCreditLeak
        expr: chronik_doctor_found{kind="credit-leak"} > 0
        for: 1m
        labels: {severity: red}
        annotations:
          summary: "{{ $labels.instance }} is leaking request memory"
          description: "Clients will be blocked when it runs out. Restart the node before then, and report a bug with its log."
      - alert: ChronikDamage
        expr: chronik_doctor_found{kind="damaged"} > 0
        for: 5m
        labels: {severity: red}
        annotations:
          summary: "{{ $labels.instance }} reports a corrupt or diverged replica"
          description: "Corrupt partitions are normally rebuilt from other replicas, but this problem has lasted five minutes. Run 'chronik doctor check' for the remedy."
      - alert: ChronikActorGivenUp
        expr: increase(chronik_actor_give_ups_total[10m]) > 0
        labels: {severity: red}
        annotations:
          summary: "An actor of class {{ $labels.class }} on {{ $labels.instance }} was stopped after repeated failures"
          description: "Its function is unavailable until the node restarts. The node's log shows the failures."

  - name: chronik-yellow
    rules:
      - alert: ChronikUnderReplicated
        expr: chronik_doctor_found{kind="under-replicated"} > 0
        for: 2m
        labels: {severity: yellow}
        annotations:
          summary: "Shards led by {{ $labels.instance }} are under-replicated"
          description: "'chronik doctor check' names the shards and the out-of-sync replicas. A node that is down raises ChronikNodeDown instead."
      - alert: ChronikNotReady
        expr: chronik_ready == 0
        for: 30m
        labels: {severity: yellow}
        annotations:
          summary: "{{ $labels.instance }} has not been ready for 30 minutes"
          description: "Rolling updates wait for it. 'chronik doctor ready' gives the reason; 'chronik cluster status' shows the progress of snapshots."
      - alert: ChronikMixedVersions
        expr: count(count by (version) (chronik_build_info)) > 1
        for: 6h
        labels: {severity: yellow}
        annotations:
          summary: "The nodes run different versions"
          description: "A rolling upgrade has not finished. chronik_build_info shows the version of each node."
      - alert: ChronikFollowerBehind
        expr: chronik_raft_follower_lag_entries > 10000
        for: 5m
        labels: {severity: yellow}
        annotations:
          summary: "A follower of {{ $labels.instance }} is {{ $value }} Raft entries behind"
          description: "Check the follower's disk and network. 'chronik cluster status' names the node; its internal name is {{ $labels.peer }}."
      - alert: ChronikLinkDown
        expr: chronik_link_up == 0 unless on () up{job="chronik"} == 0
        for: 1m
        labels: {severity: yellow}
        annotations:
          summary: "{{ $labels.instance }} cannot reach a peer"
          description: "All nodes respond to Prometheus, so check the network between the two. 'chronik doctor check' names the peer; its internal name is {{ $labels.peer }}."
      - alert: ChronikElections
        expr: increase(chronik_raft_leaders_found_total[10m]) > 10 * (chronik_raft_led_shards + 1)
        for: 10m
        labels: {severity: yellow}
        annotations:
          summary: "Shards on {{ $labels.instance }} change leaders frequently"
          description: "Raft heartbeats arrive late. Check fsync latency, CPU usage and the network."
      - alert: ChronikSlowDisk
        expr: chronik_doctor_found{kind="slow-disk"} > 0
        for: 5m
        labels: {severity: yellow}
        annotations:
          summary: "The disk of {{ $labels.instance }} is slow"
          description: "An fsync takes over 100 ms on average, and every write waits for an fsync on a majority of its replicas. Check the disk's health and other processes that use it."
      - alert: ChronikWrongClock
        expr: chronik_doctor_found{kind="wrong-clock"} > 0
        labels: {severity: yellow}
        annotations:
          summary: "The system clock of {{ $labels.instance }} is wrong"
          description: "The node ignores the jump, so nothing expires because of it. Correct the clock and synchronize it with NTP."
      - alert: ChronikRackQuorum
        expr: max(chronik_doctor_found{kind="rack-quorum"}) > 0
        for: 30m
        labels: {severity: yellow}
        annotations:
          summary: "Shards would lose their quorum if one rack failed"
          description: "'chronik doctor check' names them. Run 'chronik cluster rebalance'; the cluster needs at least three racks."
      - alert: ChronikBusyActor
        expr: chronik_doctor_found{kind="hot-mailbox"} > 0
        for: 5m
        labels: {severity: yellow}
        annotations:
          summary: "An actor on {{ $labels.instance }} is overloaded"
          description: "Messages to an internal component wait over 1 s. Check CPU usage, or move leaders to other nodes with 'chronik cluster rebalance'."
      - alert: ChronikTransactionHangs
        expr: chronik_doctor_found{kind="hanging-transaction"} > 0
        for: 1m
        labels: {severity: yellow}
        annotations:
          summary: "{{ $labels.instance }} reports a hanging transaction"
          description: "It blocks read_committed consumers. 'chronik doctor check' names the transaction and the remedy."
      - alert: ChronikGroupStalled
        expr: chronik_doctor_found{kind="stalled-group"} > 0
        for: 1m
        labels: {severity: yellow}
        annotations:
          summary: "A consumer group coordinated by {{ $labels.instance }} makes no progress"
          description: "'chronik doctor check' names the group, and 'chronik why GROUP' looks for the cause."
      - alert: ChronikDiskFillsUp
        expr: predict_linear(chronik_wal_disk_free_bytes[6h], 86400) < 0
        for: 30m
        labels: {severity: yellow}
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within a day"
          description: "Shorten the retention of the largest topics, or add nodes and rebalance."
      - alert: ChronikFewFilesLeft
        expr: process_open_fds{job="chronik"} / process_max_fds{job="chronik"} > 0.8
        for: 5m
        labels: {severity: yellow}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file descriptor limit"
          description: "Raise the limit (ulimit -n) and restart the node."
      - alert: ChronikActorRestarts
        expr: increase(chronik_actor_restarts_total[10m]) > 0
        labels: {severity: yellow}
        annotations:
          summary: "An actor of class {{ $labels.class }} on {{ $labels.instance }} failed and was restarted"
          description: "The node keeps running, but each failure is a bug. Report it with the node's log."
      - alert: ChronikFaultsInForce
        expr: chronik_chaos_faults_active > 0
        for: 10m
        labels: {severity: yellow}
        annotations:
          summary: "Fault injection is active on {{ $labels.instance }}"
          description: "Run 'chronik chaos clear' to remove all injected faults."
      - alert: ChronikMisconfigured
        expr: chronik_doctor_found{kind="misconfigured"} > 0
        labels: {severity: yellow}
        annotations:
          summary: "{{ $labels.instance }} reports conflicting settings"
          description: "Nodes share an address or a name, cluster names differ, --memory is above the limit, or a stored configuration cannot work. 'chronik doctor check' names the setting."
      - alert: ChronikCompactionStuck
        expr: chronik_doctor_found{kind="stuck-compaction"} > 0
        labels: {severity: yellow}
        annotations:
          summary: "Compaction on {{ $labels.instance }} makes no progress"
          description: "The affected partitions keep growing, and deleted values stay on disk. 'chronik doctor check' names the partitions and the cause."
      - alert: ChronikClientThrottled
        expr: chronik_doctor_found{kind="throttled"} > 0
        for: 15m
        labels: {severity: yellow}
        annotations:
          summary: "A quota on {{ $labels.instance }} throttles a client most of the time"
          description: "The client may be falling behind. 'chronik doctor check' names the client and the quota."
      - alert: ChronikCertificateExpires
        expr: chronik_doctor_found{kind="certificate"} > 0
        labels: {severity: yellow}
        annotations:
          summary: "A certificate or CRL of {{ $labels.instance }} expires soon or cannot be used"
          description: "'chronik doctor check' names the file and the cause. The node reloads replaced files without a restart."
      - alert: ChronikInsecure
        expr: chronik_doctor_found{kind="insecure"} > 0
        labels: {severity: yellow}
        annotations:
          summary: "{{ $labels.instance }} is only partly secured"
          description: "A listener, the admin API or the peer links are unprotected, or access control has a gap. 'chronik doctor check' names the setting."
