# Alerts for Prometheus. The chart makes a PrometheusRule of them; without Kubernetes name this file in rule_files.
# Each description says what to do. tests/manual/generate.py makes docs/reference/alerts.md of this file.
groups:
  - name: skeinmq-cluster
    rules:
      # Any job that had brokers within a day, or has "skeinmq" in its name. With a monitor the chart names its own job instead.
      - alert: SkeinMQNoBrokerUp
        expr: |-
          (group by (namespace, job) (last_over_time(skeinmq_build_info[1d])) or group by (namespace, job) (up{job=~".*skeinmq.*"}))
            unless on (namespace, job) up == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No broker answers Prometheus
          description: >-
            If the nodes are running, check Prometheus' Targets page. Otherwise read the nodes' last log lines, and start the nodes.
          runbook_url: docs/reference/alerts.md#skeinmqnobrokerup
      - alert: SkeinMQNodeDown
        expr: max by (namespace, job, peer) (skeinmq_peer_up) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Node {{ $labels.peer }} is offline
          description: >-
            Read the node's log, and start the node. If it is already running, look for `peer.unreachable` and `peer.refused` in the other
            nodes' logs.
          runbook_url: docs/reference/alerts.md#skeinmqnodedown
      - alert: SkeinMQPartitionsUnavailable
        expr: max by (namespace, job) (skeinmq_partitions_unavailable) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The sessions of {{ $value }} partitions cannot be served
          description: >-
            Start the nodes that `skeinmqctl cluster status` lists as `NEEDED`. If their disks are lost, see disaster recovery. See
            docs/clustering.md#disaster-recovery.
          runbook_url: docs/reference/alerts.md#skeinmqpartitionsunavailable
      - alert: SkeinMQPartitionsAtRisk
        expr: max by (namespace, job) (skeinmq_partitions_at_risk) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The sessions of {{ $value }} partitions are on fewer nodes than they should be
          description: >-
            Start the offline node, or wait until the cluster recreates that node's data elsewhere. If the alert persists, `skeinmqctl
            cluster status` says why.
          runbook_url: docs/reference/alerts.md#skeinmqpartitionsatrisk
      - alert: SkeinMQCopiesOnOneMachine
        expr: max by (namespace, job) (skeinmq_partitions_on_one_machine) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: All copies of {{ $value }} partitions are on one machine
          description: >-
            Spread the nodes over at least two machines.
          runbook_url: docs/reference/alerts.md#skeinmqcopiesononemachine
      - alert: SkeinMQBelowMinCopies
        expr: max by (namespace, job) (skeinmq_partitions_below_min_copies) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Messages for {{ $value }} partitions are refused: they have too few copies"
          description: >-
            Start the failed nodes, add a node, or lower `cluster.min_copies`. See docs/clustering.md#how-many-copies.
          runbook_url: docs/reference/alerts.md#skeinmqbelowmincopies
      - alert: SkeinMQSessionsLost
        expr: skeinmq_partitions_lost > 0 unless skeinmq_partitions_lost == skeinmq_partitions_lost offset 1h
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has given up the last copies of {{ $value }} partitions"
          description: >-
            Some sessions were rolled back or emptied. Their clients can miss messages, and must subscribe again. Look for
            `store.replaced` in the logs. The alert ends after an hour, even if you do nothing. See docs/clustering.md#disaster-recovery.
          runbook_url: docs/reference/alerts.md#skeinmqsessionslost
      - alert: SkeinMQCopiesFlapping
        expr: sum by (namespace, job, instance) (increase(skeinmq_copies_dropped_total[5m])) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps dropping copies that do not answer in time"
          description: >-
            A node keeps leaving and rejoining the cluster; `skeinmqctl cluster status` says why. Run `skeinmqctl cluster drain` on that
            node, and repair the fault. Do not replace its disk while any partition is at risk or offline.
          runbook_url: docs/reference/alerts.md#skeinmqcopiesflapping
      - alert: SkeinMQCoordinatorUnreachable
        expr: max by (namespace, job) (skeinmq_coordinator_silent_seconds) > 300
        labels: {severity: warning}
        annotations:
          summary: "The coordinator does not answer: no failover until it is back"
          description: >-
            `skeinmqctl cluster status` shows the coordinator's error. If etcd is over its storage quota, compact and defragment it, then
            run `etcdctl alarm disarm`.
          runbook_url: docs/reference/alerts.md#skeinmqcoordinatorunreachable
      - alert: SkeinMQCoordinatorStateMissing
        expr: max by (namespace, job) (skeinmq_coordinator_state_missing) > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "The Lease, or the cluster's key in etcd, is missing: no failover and no new node until it is written again"
          description: >-
            Run `skeinmqctl cluster recover`. See docs/clustering.md#disaster-recovery.
          runbook_url: docs/reference/alerts.md#skeinmqcoordinatorstatemissing
      - alert: SkeinMQFeedLag
        expr: max by (namespace, job, instance, peer) (skeinmq_feed_lag_changes) > 1000
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.peer }} is {{ $value }} route changes behind {{ $labels.instance }}"
          description: >-
            A node is slow to learn of subscriptions made on other nodes, which delays SUBACKs. Check that node's CPU and network. If the
            lag persists, restart the node.
          runbook_url: docs/reference/alerts.md#skeinmqfeedlag
      - alert: SkeinMQRouteDivergence
        expr: sum by (namespace, job, instance) (increase(skeinmq_digest_divergences_total{kind="routes"}[30m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} did not know routes of another node, and repaired it"
          description: >-
            Subscribers might have missed messages. Report this as a bug, with the log lines around `routes.diverged`.
          runbook_url: docs/reference/alerts.md#skeinmqroutedivergence
      - alert: SkeinMQVersionSkew
        expr: |-
          max by (namespace, job) (skeinmq_cluster_version_mismatch) > 0
          or count by (namespace, job) (count by (namespace, job, commit) (skeinmq_build_info)) > 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: Nodes have had different versions or commits for an hour
          description: >-
            Finish the upgrade, or downgrade. See docs/upgrading.md.
          runbook_url: docs/reference/alerts.md#skeinmqversionskew
      - alert: SkeinMQOutboxGrowing
        expr: |-
          max by (namespace, job, instance) (skeinmq_outbox_oldest_age_seconds) > 300
            and max by (namespace, job, instance) (deriv(skeinmq_outbox_bytes[10m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps more and more messages for nodes that it cannot reach"
          description: >-
            Start the offline node. Once its waiting messages reach `limits.max_outbox_bytes`, further messages for it are refused.
          runbook_url: docs/reference/alerts.md#skeinmqoutboxgrowing
      - alert: SkeinMQCatalogNearLimit
        expr: max by (namespace, job, kind) (skeinmq_catalog_entries / skeinmq_catalog_limit_entries) > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The cluster has {{ $value | humanizePercentage }} of the {{ $labels.kind }}s that it can hold
          description: >-
            Use larger nodes, or raise `limits.max_users`. The limits of bans and tenants are fixed, so disable users instead of banning
            them. See docs/users.md#limits and docs/sizing.md#limits.
          runbook_url: docs/reference/alerts.md#skeinmqcatalognearlimit
      - alert: SkeinMQUserMemoryNearLimit
        expr: max by (namespace, job) (skeinmq_user_bytes / skeinmq_user_limit_bytes) > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Built-in users and roles take {{ $value | humanizePercentage }} of limits.max_user_bytes
          description: >-
            Use larger nodes, or raise `limits.max_user_bytes`. Rules take less memory in a role than in each user. See
            docs/users.md#limits.
          runbook_url: docs/reference/alerts.md#skeinmqusermemorynearlimit
      - alert: SkeinMQRetainedNearLimit
        expr: |-
          max by (namespace, job) (skeinmq_retained_messages / skeinmq_retained_messages_limit) > 0.8
            or max by (namespace, job) (skeinmq_retained_bytes / skeinmq_retained_limit_bytes) > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Retained messages have reached {{ $value | humanizePercentage }} of a limit
          description: >-
            Delete retained messages, use larger nodes, or raise `limits.max_retained_messages` and `limits.max_retained_bytes`. See
            docs/retained.md.
          runbook_url: docs/reference/alerts.md#skeinmqretainednearlimit
      - alert: SkeinMQRetainedDeletionsNearLimit
        expr: |-
          max by (namespace, job) (skeinmq_retained_deletions_bytes / skeinmq_retained_deletions_limit_bytes) > 0.8
            and min by (namespace, job) (skeinmq_peer_up) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: An offline node could bring deleted retained messages back
          description: >-
            Start the offline node before the cluster forgets deletions. See docs/retained.md#limits.
          runbook_url: docs/reference/alerts.md#skeinmqretaineddeletionsnearlimit
      - alert: SkeinMQRouteMemory
        expr: max by (namespace, job) (skeinmq_route_table_bytes / skeinmq_client_memory_limit_bytes) > 0.5
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Routes take {{ $value | humanizePercentage }} of a node's client memory: use larger nodes"
          description: >-
            Give each node more memory, or let devices subscribe to fewer filters. More nodes do not help. See docs/sizing.md#memory.
          runbook_url: docs/reference/alerts.md#skeinmqroutememory
  - name: skeinmq-traffic
    rules:
      - alert: SkeinMQDropRate
        expr: |-
          sum by (namespace, job) (rate(skeinmq_messages_dropped_total{reason!~"no_subscriber|expired|qos0_offline"}[5m]))
            > 0.01 * sum by (namespace, job) (rate(skeinmq_messages_total{direction="out"}[5m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: One message for every hundred that are delivered is dropped, or more
          description: >-
            Look up the `reason` label of `skeinmq_messages_dropped_total` in docs/reference/metrics.md#why-messages-are-dropped.
          runbook_url: docs/reference/alerts.md#skeinmqdroprate
      - alert: SkeinMQQueueDrops
        expr: |-
          max by (namespace, job, client_id, limit) (skeinmq_client_dropped_messages) > 0
            or sum by (namespace, job, limit) (increase(skeinmq_limit_hits_total{limit="max_session_memory"}[5m])) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Acknowledged messages for {{ or $labels.client_id "a clean session" }} are dropped at limits.{{ $labels.limit }}'
          description: >-
            `skeinmqctl events --kind queue.dropped` names the client that loses messages. If the client will never return, delete its
            session. If the client is slow, raise the queue's limit, or add subscribers. See docs/queues.md.
          runbook_url: docs/reference/alerts.md#skeinmqqueuedrops
      - alert: SkeinMQQueueFilling
        expr: min by (namespace, job, kind, name) (skeinmq_queue_time_left_seconds) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: >-
            Queue {{ $labels.name }} ({{ $labels.kind }}) is running out of room{{ if lt $value 1e9 }},
            and will be full in {{ $value | humanizeDuration }}{{ end }}
          description: &full_queue_remedy >-
            {{ if eq $labels.kind "session" }}If the session's client will not return, run
            `skeinmqctl clients delete -- '{{ $labels.name | reReplaceAll "'" "'\\''" }}'`. If it is connected, make it faster.
            {{ else if eq $labels.kind "work_queue" }}Start or add workers for the declared queue.
            {{ else if eq $labels.kind "connector" }}Repair the connector's target: `skeinmqctl connectors show {{ $labels.name }}` has its
            last error. {{ else if eq $labels.kind "dead_letters" }}Replay or drop the dead letters.
            {{ end }}`skeinmqctl clients problems` lists such queues with their limits. See docs/queues.md#when-a-queue-fills.
          runbook_url: docs/reference/alerts.md#skeinmqqueuefilling
      # No queue is named if it is a tenant's and the scrape has no token, or if only one tenant's part of it is full.
      - alert: SkeinMQQueueRefuses
        expr: |-
          min by (namespace, job, kind, name) (skeinmq_queue_time_left_seconds) == 0
            or (sum by (namespace, job) (rate(skeinmq_messages_dropped_total{reason=~"queue_refuses|total_queue_bytes"}[5m])) > 0
              unless on (namespace, job) min_over_time(skeinmq_queue_time_left_seconds[6m]) == 0)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            A full queue refuses its publishers{{ if $labels.name }}: {{ $labels.name }} ({{ $labels.kind }}){{ end }}
          description: *full_queue_remedy
          runbook_url: docs/reference/alerts.md#skeinmqqueuerefuses
      - alert: SkeinMQQueueHeadroom
        expr: max by (namespace, job) (skeinmq_queue_leave_excess_bytes) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: With one node away, {{ $value | humanize1024 }}B of queued messages would not fit into the quotas of the others
          description: >-
            Reconnect offline subscribers, add a node, or raise the quota. Do not scale down. See docs/queues.md#the-nodes-quota and
            docs/queues.md#when-sessions-move.
          runbook_url: docs/reference/alerts.md#skeinmqqueueheadroom
      - alert: SkeinMQOverQuota
        expr: skeinmq_queue_quota_used_bytes > skeinmq_queue_quota_bytes
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has taken over more queued messages than limits.max_total_queued_bytes allows"
          description: >-
            The node will soon drop or refuse messages. Start the offline nodes, add a node, or reconnect offline subscribers.
          runbook_url: docs/reference/alerts.md#skeinmqoverquota
      - alert: SkeinMQWorkQueueBehind
        expr: max by (namespace, job, queue) (skeinmq_work_queue_oldest_age_seconds) > 900
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A job in queue {{ $labels.queue }} has waited for {{ $value | humanizeDuration }}
          description: >-
            Start or add workers for the declared queue. See docs/work-queues.md.
          runbook_url: docs/reference/alerts.md#skeinmqworkqueuebehind
      - alert: SkeinMQWorkQueueNoWorkers
        expr: |-
          max by (namespace, job, queue) (skeinmq_work_queue_messages)
            + sum by (namespace, job, queue) (skeinmq_work_queue_assigned_messages) > 0
            and sum by (namespace, job, queue) (skeinmq_work_queue_workers) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Queue {{ $labels.queue }} has {{ $value }} jobs and no worker
          description: >-
            Start a worker. If one is running, `skeinmqctl clients problems` says why it gets no jobs.
          runbook_url: docs/reference/alerts.md#skeinmqworkqueuenoworkers
      - alert: SkeinMQWorkQueueDeadLetters
        expr: max by (namespace, job, queue) (skeinmq_work_queue_dead_letters) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Queue {{ $labels.queue }} has {{ $value }} dead letters
          description: >-
            `skeinmqctl queues dead NAME` shows why the jobs failed. Fix the cause, and then replay or drop them. See
            docs/work-queues.md#watch-a-queue.
          runbook_url: docs/reference/alerts.md#skeinmqworkqueuedeadletters
      - alert: SkeinMQStreamReaderPassed
        expr: |-
          sum by (namespace, job, stream) (increase(skeinmq_stream_readers_passed_total[10m]) > 0
            or (skeinmq_stream_readers_passed_total > 0 unless skeinmq_stream_readers_passed_total offset 10m))
        labels: {severity: warning}
        annotations:
          summary: A reader of stream {{ $labels.stream }} has lost messages to retention
          description: >-
            Retention removed messages before a reader had them. The log event `stream.reader_passed` names the reader. Raise the
            stream's `max_bytes` or `max_age`, or make the reader faster. See docs/streams.md#limits.
          runbook_url: docs/reference/alerts.md#skeinmqstreamreaderpassed
      - alert: SkeinMQDefinitionVanished
        expr: max by (namespace, job, kind, name) (skeinmq_undeclared_messages) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.kind }}/{{ $labels.name }} is no longer declared, and keeps {{ $value }} messages"
          description: >-
            It takes no new messages. Declare it again, or run `skeinmqctl definitions delete KIND NAME --force`. See
            docs/definitions.md#when-a-definition-vanishes.
          runbook_url: docs/reference/alerts.md#skeinmqdefinitionvanished
      - alert: SkeinMQTenantAtQuota
        expr: sum by (namespace, job, tenant) (rate(skeinmq_tenant_quota_hits_total[5m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Tenant {{ $labels.tenant }} keeps reaching a quota
          description: >-
            The log event `tenant.quota_reached` names the quota. Raise it, or ask the tenant to reduce its load. See
            docs/tenants.md#quotas.
          runbook_url: docs/reference/alerts.md#skeinmqtenantatquota
      - alert: SkeinMQReceiptsLost
        expr: sum by (namespace, job, instance) (increase(skeinmq_receipts_lost_total[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has lost receipts, since their subscribers do not take them"
          description: >-
            Some messages will get no receipt. Find the subscriber whose queue is full with `skeinmqctl clients list --slow`, and bring it
            back online. See docs/receipts.md#limits.
          runbook_url: docs/reference/alerts.md#skeinmqreceiptslost
      - alert: SkeinMQConnectionChurn
        expr: |-
          sum by (namespace, job) (rate(skeinmq_connections_accepted_total[5m])) > 5
            and sum by (namespace, job) (rate(skeinmq_connections_accepted_total[5m])) * 60
              > 0.2 * sum by (namespace, job) (skeinmq_connections)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Clients connect {{ $value | humanize }} times a second, again and again
          description: >-
            Find out why clients disconnect, or ban clients that reconnect too often. See docs/troubleshooting.md#my-device-disconnects
            and docs/rate-limiting.md.
          runbook_url: docs/reference/alerts.md#skeinmqconnectionchurn
      - alert: SkeinMQAuthFailureSpike
        expr: |-
          sum by (namespace, job) (rate(skeinmq_authentications_total{result!="success"}[5m])) > 1
            and sum by (namespace, job) (rate(skeinmq_authentications_total{result!="success"}[5m]))
              > 0.2 * sum by (namespace, job) (rate(skeinmq_authentications_total[5m]))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanize }} clients a second are refused, one in five or more"
          description: >-
            Devices use old credentials, or an attacker is guessing passwords. `skeinmqctl events --kind client.refused` shows the
            addresses.
          runbook_url: docs/reference/alerts.md#skeinmqauthfailurespike
  - name: skeinmq-node
    rules:
      - alert: SkeinMQDiskFull24h
        expr: |-
          predict_linear(skeinmq_disk_free_bytes[6h], 86400) < 0
            and skeinmq_disk_free_bytes < 0.5 * skeinmq_disk_size_bytes
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: The disk of {{ $labels.instance }} is full in 24 hours if it goes on like this
          description: >-
            Enlarge the disk, or find out which data is growing: queues, retained messages or messages for offline nodes. See
            docs/sizing.md#disk.
          runbook_url: docs/reference/alerts.md#skeinmqdiskfull24h
      - alert: SkeinMQWriteStall
        expr: skeinmq_write_stopped > 0 or increase(skeinmq_write_stalls_total[10m]) > 3
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The store of {{ $labels.instance }} does not keep up with what is written
          description: >-
            Use a faster disk.
          runbook_url: docs/reference/alerts.md#skeinmqwritestall
      - alert: SkeinMQFsyncSlow
        expr: histogram_quantile(0.99, sum by (namespace, job, instance, le) (rate(skeinmq_fsync_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A sync of the disk of {{ $labels.instance }} takes {{ $value | humanizeDuration }} (p99)
          description: >-
            Use a faster disk, or give a network disk more IOPS.
          runbook_url: docs/reference/alerts.md#skeinmqfsyncslow
      # The median is taken of syncs a second, so that the faster of two nodes sets it.
      - alert: SkeinMQDiskSlowerThanPeers
        expr: |-
          (increase(skeinmq_fsync_seconds_sum[5m]) / (increase(skeinmq_fsync_seconds_count[5m]) >= 25) > 0.02)
            > on (namespace, job) group_left () 5 / quantile by (namespace, job) (0.5,
              (increase(skeinmq_fsync_seconds_count[5m]) >= 25) / increase(skeinmq_fsync_seconds_sum[5m]))
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The disk of {{ $labels.instance }} takes {{ $value | humanizeDuration }} a sync, much longer than its peers' disks
          description: >-
            Replace the slow disk, or drain the node. Acknowledgements on other nodes wait for its copies, although the node stays ready.
            A disk counts as slow if a sync takes over 20 ms, and over five times the cluster's median.
          runbook_url: docs/reference/alerts.md#skeinmqdiskslowerthanpeers
      - alert: SkeinMQFdNearLimit
        expr: process_open_fds / process_max_fds > 0.8 and on (namespace, job, instance) skeinmq_build_info
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has used {{ $value | humanizePercentage }} of its file descriptors"
          description: >-
            Raise the limit of open files (`LimitNOFILE` under systemd), or add a node.
          runbook_url: docs/reference/alerts.md#skeinmqfdnearlimit
      - alert: SkeinMQClientMemoryNearLimit
        expr: skeinmq_client_memory_bytes / skeinmq_client_memory_limit_bytes > 0.8
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has used {{ $value | humanizePercentage }} of its memory for clients and routes"
          description: >-
            Add memory or a node. See docs/sizing.md#memory.
          runbook_url: docs/reference/alerts.md#skeinmqclientmemorynearlimit
      - alert: SkeinMQClientMemory
        expr: skeinmq_client_memory_bytes > skeinmq_client_memory_limit_bytes
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses clients, since those that it has use too much memory"
          description: >-
            `skeinmqctl clients list --slow` shows clients that are not reading. If the list is empty, add memory or a node. See
            docs/sizing.md#memory.
          runbook_url: docs/reference/alerts.md#skeinmqclientmemory
      # The chart's CronJob has not succeeded since it was last due. It needs kube-state-metrics. The chart names its own job and deadline.
      - alert: SkeinMQBackupOverdue
        expr: >-
          max by (namespace, cronjob) (kube_cronjob_status_last_schedule_time{cronjob=~".*skeinmq.*-backup"})
          unless max by (namespace, cronjob) (kube_cronjob_status_last_successful_time >= kube_cronjob_status_last_schedule_time)
        for: 4h
        labels: {severity: warning}
        annotations:
          summary: The backup {{ $labels.cronjob }} has not succeeded since it was due
          description: >-
            Read the backup job's events and log. If it is only slow, raise the chart's `backup.deadlineSeconds`.
          runbook_url: docs/reference/alerts.md#skeinmqbackupoverdue
      - alert: SkeinMQCertExpiry
        expr: >-
          min by (namespace, job, listener) (skeinmq_tls_certificate_not_after_timestamp_seconds{listener!~".*crl_file"}) - time() < 14 * 86400
          or min by (namespace, job, listener) (skeinmq_tls_certificate_not_after_timestamp_seconds) - time() < 6 * 3600
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The certificate or revocation list of {{ $labels.listener }} ends in {{ $value | humanizeDuration }}
          description: >-
            Replace the certificate or revocation list. With cert-manager, `kubectl describe certificate` says why the renewal failed. The
            alert fires 14 days before a certificate expires, so lower that threshold for short-lived certificates.
          runbook_url: docs/reference/alerts.md#skeinmqcertexpiry
      - alert: SkeinMQReloadRefused
        expr: skeinmq_config_last_reload_successful == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not applied all changes of its configuration"
          description: >-
            Correct the mistake named by the log event `config.refused`.
          runbook_url: docs/reference/alerts.md#skeinmqreloadrefused
      # It names the nodes whose value has no majority.
      - alert: SkeinMQSettingsDiffer
        expr: |-
          skeinmq_config_shared_info and on (namespace, job, key, digest) (
            2 * count by (namespace, job, key, digest) (skeinmq_config_shared_info)
              <= on (namespace, job, key) group_left () count by (namespace, job, key) (skeinmq_config_shared_info))
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} differs from other nodes in {{ $labels.key }}"
          description: >-
            `skeinmqctl cluster status` names the key and the nodes. Give them the same file, and run `skeinmqctl reload`. A canary with
            another configuration also causes this alert.
          runbook_url: docs/reference/alerts.md#skeinmqsettingsdiffer
      - alert: SkeinMQRecheckBehind
        expr: skeinmq_recheck_age_seconds > 120
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not rechecked all logins of {{ $labels.authenticator }} for {{ $value }} s"
          description: >-
            Removed devices may still be connected. The log event `recheck.failed` names the cause. Without that event, raise `recheck` or
            add an index.
          runbook_url: docs/reference/alerts.md#skeinmqrecheckbehind
      - alert: SkeinMQCatalogGateClosed
        expr: skeinmq_catalog_gate_open == 0 and on (namespace, job) sum by (namespace, job) (skeinmq_catalog_entries{kind="user"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot decide logins of built-in users"
          description: >-
            The node refuses logins of built-in users until it can update its user list from other nodes. `skeinmqctl cluster status`
            names those nodes.
          runbook_url: docs/reference/alerts.md#skeinmqcataloggateclosed
      - alert: SkeinMQCatalogBehind
        expr: min_over_time(skeinmq_catalog_lag_revisions[2m]) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} lacks changes of bans, users or roles"
          description: >-
            Check the node's CPU and network.
          runbook_url: docs/reference/alerts.md#skeinmqcatalogbehind
      - alert: SkeinMQConnectorDown
        expr: sum by (namespace, job, connector) (skeinmq_connector_state{state=~"running|paused"}) == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Connector {{ $labels.connector }} does not deliver
          description: >-
            `skeinmqctl connectors list` shows the connector's error.
          runbook_url: docs/reference/alerts.md#skeinmqconnectordown
      - alert: SkeinMQConnectorBehind
        expr: max by (namespace, job, connector) (skeinmq_connector_oldest_seconds) > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Connector {{ $labels.connector }} is {{ $value | humanizeDuration }} behind
          description: >-
            If the connector is paused, resume it. Otherwise raise the connector's `window`, `batch` or `concurrency`.
          runbook_url: docs/reference/alerts.md#skeinmqconnectorbehind
      - alert: SkeinMQConnectorDeadLetters
        expr: max by (namespace, job, connector) (skeinmq_connector_dead_letters) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Connector {{ $labels.connector }} has {{ $value }} dead letters
          description: >-
            `skeinmqctl connectors dead NAME` shows why messages were refused. Correct the cause, then replay or drop the messages. See
            docs/connectors.md#dead-letters.
          runbook_url: docs/reference/alerts.md#skeinmqconnectordeadletters
      - alert: SkeinMQCheckRefuses
        expr: sum by (namespace, job, check) (rate(skeinmq_check_failures_total{action="refuse"}[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Check {{ $labels.check }} keeps refusing messages
          description: >-
            The log event `check.failed` names the client and the cause. Correct the device or the check. See
            docs/rules.md#refuse-bad-payloads.
          runbook_url: docs/reference/alerts.md#skeinmqcheckrefuses
