# Alert rules for Prometheus. Scrape the admin address of every node as job "chronik":
#
#   global: {scrape_interval: 15s}   # Grafana's data source has to know it, too
#   rule_files: [alerts.yml]
#   scrape_configs:
#     - job_name: chronik
#       static_configs: [{targets: ["host1:9644", "host2:9644", "host3:9644"]}]
#
# severity red: clients notice, or soon will; somebody should look now.
# severity yellow: nothing is lost yet; look today.
# No alert is green.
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
          summary: "{{ $labels.instance }} does not answer"
          description: "Its replicas are away: of three nodes no second one may fail. 'chronik cluster status' at another node says what is missing."
      # With service discovery, a pod that is gone has no series at all, so 'up == 0' does not fire.
      - alert: ChronikNodeMissing
        expr: count(up{job="chronik"}) < max(chronik_cluster_nodes{job="chronik"})
        for: 2m
        labels: {severity: red}
        annotations:
          summary: "Prometheus finds fewer nodes than the cluster has members"
          description: "A pod is gone, or is not scraped. 'chronik cluster status' lists the members; 'chronik cluster remove' removes one that is permanently lost."
      - alert: ChronikAbsent
        expr: absent(up{job="chronik"})
        for: 2m
        labels: {severity: red}
        annotations:
          summary: "Prometheus finds no Chronik node"
          description: "All pods are gone, or the scrape configuration has no job named chronik."
      - alert: ChronikNoLeader
        expr: max by (instance) (chronik_raft_leaderless_shards or chronik_doctor_found{kind="leaderless"}) > 0 # a node that starts has no findings yet
        for: 30s
        labels: {severity: red}
        annotations:
          summary: "shards have no leader as {{ $labels.instance }} sees it"
          description: "Their partitions take no records. A majority of their voters has to be up and to reach each other: 'chronik doctor check' names the nodes."
      - alert: ChronikActorStuck
        expr: chronik_doctor_found{kind="stuck-actor"} > 0
        for: 30s
        labels: {severity: red}
        annotations:
          summary: "a part of {{ $labels.instance }} handles nothing"
          description: "'chronik doctor check' names it and shows what it does. A restart of the node helps, a report with that helps more."
      - alert: ChronikNoProgress
        expr: >-
          sum by (instance) (chronik_actor_mailbox_depth) > 0
          and sum by (instance) (rate(chronik_actor_receive_seconds_count[5m])) == 0
        labels: {severity: red}
        annotations:
          summary: "{{ $labels.instance }} has work and does none"
          description: "Messages wait and no actor has had a turn for five minutes: the process hangs. Take a goroutine dump (SIGQUIT) before it is started again."
      - alert: ChronikErrors
        expr: >-
          sum by (instance, api) (rate(chronik_kafka_failed_requests_total[5m]))
          / sum by (instance, api) (rate(chronik_kafka_requests_total[5m])) > 0.01
        for: 2m
        labels: {severity: red}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the {{ $labels.api }} requests to {{ $labels.instance }} fail"
          description: "Errors that are the clients' own are not among them. chronik_kafka_errors_total names all."
      - alert: ChronikSlowRequests
        expr: >-
          histogram_quantile(0.99, sum by (instance, api, le)
          (rate(chronik_kafka_request_seconds_bucket{api!~"Fetch|JoinGroup|SyncGroup"}[5m]))) > 1
        for: 2m
        labels: {severity: red}
        annotations:
          summary: "p99 of {{ $labels.api }} on {{ $labels.instance }} is {{ $value | humanizeDuration }}"
          description: "Compare the fsync time, the lag of followers and the age of waiting messages."
      - alert: ChronikQueueFull
        expr: chronik_conn_request_bytes / chronik_conn_request_bytes_limit > 0.8
        for: 1m
        labels: {severity: red}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the request credits of {{ $labels.instance }} are in use"
          description: "Clients are about to wait before their requests are read. Either the disk or a follower is slow, or more comes in than the node can take."
      - alert: ChronikDiskNearlyFull
        expr: chronik_doctor_found{kind="full-disk"} > 0
        labels: {severity: red}
        annotations:
          summary: "the disk of {{ $labels.instance }} is nearly full"
          description: "Writes are refused until there is room again; reads go on."
      - alert: ChronikLostAppends
        expr: chronik_doctor_found{kind="lost-append"} > 0
        for: 30s
        labels: {severity: red}
        annotations:
          summary: "what {{ $labels.instance }} appends gets no outcome"
          description: "Producers wait. 'chronik doctor check' says for which shards: look at the disks and links of their nodes."
      - alert: ChronikLostRequests
        expr: chronik_doctor_found{kind="lost-request"} > 0
        for: 1m
        labels: {severity: red}
        annotations:
          summary: "clients of {{ $labels.instance }} wait for answers that do not come"
          description: "'chronik doctor check' names them. Restart the client if nothing else is found."
      - alert: ChronikCreditLeak
        expr: chronik_doctor_found{kind="credit-leak"} > 0
        for: 1m
        labels: {severity: red}
        annotations:
          summary: "{{ $labels.instance }} holds memory for requests that are gone"
          description: "Clients will wait when it runs out: restart the node before, and report it with its log."
      - alert: ChronikDamage
        expr: chronik_doctor_found{kind="damaged"} > 0
        for: 5m
        labels: {severity: red}
        annotations:
          summary: "{{ $labels.instance }} knows of data that a replica cannot serve"
          description: "Damaged partitions are rebuilt from other replicas; these still are not. 'chronik doctor check' says what to do."
      - alert: ChronikActorGivenUp
        expr: increase(chronik_actor_give_ups_total[10m]) > 0
        labels: {severity: red}
        annotations:
          summary: "an actor of class {{ $labels.class }} on {{ $labels.instance }} failed again and again and was given up"
          description: "What it did is not done any more until the node is started again. The log has its failures."

  - name: chronik-yellow
    rules:
      - alert: ChronikUnderReplicated
        expr: chronik_doctor_found{kind="under-replicated"} > 0
        for: 2m
        labels: {severity: yellow}
        annotations:
          summary: "shards that {{ $labels.instance }} leads lack a replica in sync"
          description: "'chronik doctor check' names the shards and the replicas. A node that is away has an alert of its own."
      - alert: ChronikNotReady
        expr: chronik_ready == 0
        for: 30m
        labels: {severity: yellow}
        annotations:
          summary: "{{ $labels.instance }} has not been ready for 30 minutes"
          description: "Rolling updates wait for it. 'chronik doctor ready' says why; 'chronik cluster status' shows the progress of snapshots."
      - alert: ChronikMixedVersions
        expr: count(count by (version) (chronik_build_info)) > 1
        for: 6h
        labels: {severity: yellow}
        annotations:
          summary: "the nodes run different versions"
          description: "A rolling upgrade has not finished. chronik_build_info shows the version of each node."
      - alert: ChronikFollowerBehind
        expr: chronik_raft_follower_lag_entries > 10000
        for: 5m
        labels: {severity: yellow}
        annotations:
          summary: "{{ $labels.peer }} lacks {{ $value }} entries of a shard and does not catch up"
          description: "Compare its disk and its link with those of the others."
      - alert: ChronikLinkDown
        expr: chronik_link_up == 0 unless on () up{job="chronik"} == 0
        for: 1m
        labels: {severity: yellow}
        annotations:
          summary: "{{ $labels.instance }} does not reach {{ $labels.peer }}"
          description: "If {{ $labels.peer }} answers others, the network between the two is broken."
      - alert: ChronikElections
        expr: increase(chronik_raft_leaders_found_total[10m]) > 10 * (chronik_raft_led_shards + 1)
        for: 10m
        labels: {severity: yellow}
        annotations:
          summary: "the shards of {{ $labels.instance }} change their leaders again and again"
          description: "Heartbeats come late: look at fsync time, processor time and the links."
      - alert: ChronikSlowDisk
        expr: chronik_doctor_found{kind="slow-disk"} > 0
        for: 5m
        labels: {severity: yellow}
        annotations:
          summary: "the disk of {{ $labels.instance }} is slow"
          description: "An fsync takes more than 100 ms on average. Every write waits for it on a majority of the nodes."
      - alert: ChronikWrongClock
        expr: chronik_doctor_found{kind="wrong-clock"} > 0
        labels: {severity: yellow}
        annotations:
          summary: "the clock of {{ $labels.instance }} is wrong"
          description: "Nothing expires by it meanwhile. Put it right and have the machine follow a time server."
      - alert: ChronikRackQuorum
        expr: max(chronik_doctor_found{kind="rack-quorum"}) > 0
        for: 30m
        labels: {severity: yellow}
        annotations:
          summary: "shards would lose their quorum if one rack failed"
          description: "'chronik doctor check' names them. Run 'chronik cluster rebalance'; the cluster needs at least three racks."
      - alert: ChronikBusyActor
        expr: chronik_doctor_found{kind="hot-mailbox"} > 0
        for: 5m
        labels: {severity: yellow}
        annotations:
          summary: "a part of {{ $labels.instance }} gets more than it can handle"
          description: "Messages wait for more than a second: look at the processors, or move leaders to other nodes ('chronik cluster rebalance')."
      - alert: ChronikTransactionHangs
        expr: chronik_doctor_found{kind="hanging-transaction"} > 0
        for: 1m
        labels: {severity: yellow}
        annotations:
          summary: "a transaction that {{ $labels.instance }} knows of does not end"
          description: "Consumers that read committed records wait behind it. 'chronik doctor check' says whose it is and how to end it."
      - alert: ChronikGroupStalled
        expr: chronik_doctor_found{kind="stalled-group"} > 0
        for: 1m
        labels: {severity: yellow}
        annotations:
          summary: "a consumer group that {{ $labels.instance }} coordinates does not get on"
          description: "'chronik doctor check' names it and the partition at which it stands: look at its consumers."
      - alert: ChronikDiskFillsUp
        expr: predict_linear(chronik_wal_disk_free_bytes[6h], 86400) < 0
        for: 30m
        labels: {severity: yellow}
        annotations:
          summary: "the disk of {{ $labels.instance }} will be full within a day"
          description: "Shorten the retention of the largest topics, or add nodes and rebalance."
      - alert: ChronikFewFilesLeft
        expr: process_open_fds{job="chronik"} / process_max_fds{job="chronik"} > 0.8
        for: 5m
        labels: {severity: yellow}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of the files open that it may"
          description: "Raise the limit (ulimit -n) and start the node again."
      - alert: ChronikActorRestarts
        expr: increase(chronik_actor_restarts_total[10m]) > 0
        labels: {severity: yellow}
        annotations:
          summary: "an actor of class {{ $labels.class }} on {{ $labels.instance }} failed and was restarted"
          description: "It goes on, but each failure is a bug: the log has it."
      - alert: ChronikFaultsInForce
        expr: chronik_chaos_faults_active > 0
        for: 10m
        labels: {severity: yellow}
        annotations:
          summary: "{{ $labels.instance }} is being broken on purpose"
          description: "'chronik chaos clear' ends all faults."
      - alert: ChronikMisconfigured
        expr: chronik_doctor_found{kind="misconfigured"} > 0
        labels: {severity: yellow}
        annotations:
          summary: "{{ $labels.instance }} reports conflicting settings"
          description: "Nodes share an address or a name, cluster names differ, or --memory is above the limit. 'chronik doctor check' names the setting."
      - alert: ChronikCompactionStuck
        expr: chronik_doctor_found{kind="stuck-compaction"} > 0
        labels: {severity: yellow}
        annotations:
          summary: "Compaction on {{ $labels.instance }} makes no progress"
          description: "They grow, and deleted values stay. 'chronik doctor check' names the partitions and the cause."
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
