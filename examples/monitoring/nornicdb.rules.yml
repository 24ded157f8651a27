# Alerts for nornicd. Each has a summary of the problem and the next action.
# "Cluster" is the setting cluster.raft.cluster_id, which nornicdb_node_info shows for each node.
groups:
  - name: nornicdb-writes
    rules:
      - alert: NornicNodeDown
        expr: up{job="nornicdb"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is down"
          action: "Check the end of its log, then restart it."
      - alert: NornicNoWriter
        expr: |
          max by (job, cluster_id, region) (
            nornicdb_replication_is_leader
            * on (job, instance) group_left (cluster_id, region) nornicdb_node_info
          ) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No node of {{ $labels.cluster_id }}{{ with $labels.region }} in region {{ . }}{{ end }} accepts writes"
          action: "Run nornicctl status for the cause. Reads may still work."
      - alert: NornicApplicationDown
        expr: |
          max by (job, cluster_id) (
            nornicdb_application_serving
            * on (job, instance) group_left (cluster_id) nornicdb_node_info
          ) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The application of {{ $labels.cluster_id }} serves on no member"
          action: "Run nornicctl status on any member for the cause."
      - alert: NornicNotReady
        expr: nornicdb_ready == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not ready: the check {{ $labels.check }} fails"
          action: "Open /readyz?verbose on the node for the reason."
      - alert: NornicUnknownOutcomes
        expr: increase(nornicdb_proposals_total{outcome="unknown"}[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Writes on {{ $labels.instance }} failed with an unknown outcome"
          action: "Look for unreachable members and slow disks. Clients should retry these writes with the same idempotency key."
      - alert: NornicSlowWrites
        expr: histogram_quantile(0.99, rate(nornicdb_commit_duration_seconds_bucket[5m])) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "p99 write latency is {{ $value | humanizeDuration }} on {{ $labels.instance }}"
          action: "If NornicSlowDisk also fires, the disk is the cause; otherwise check the event loop delay."
      - alert: NornicWritesPileUp
        expr: nornicdb_proposals_pending > 3000
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} writes are in flight on {{ $labels.instance }}; above 4096 requests, new ones are refused"
          action: "Reduce write concurrency, or send larger batches."

  - name: nornicdb-machine
    rules:
      - alert: NornicDiskFilling
        expr: nornicdb_disk_free_bytes / nornicdb_disk_size_bytes < 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the {{ $labels.folder }} disk of {{ $labels.instance }} is free"
          action: "Free disk space or enlarge the volume. Writes are refused once only the reserve is left."
      - alert: NornicSlowDisk
        expr: histogram_quantile(0.99, rate(nornicdb_wal_fsync_duration_seconds_bucket[5m])) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "p99 fsync latency is {{ $value | humanizeDuration }} on {{ $labels.instance }}"
          action: "Use a faster or dedicated disk."
      - alert: NornicBusyThread
        expr: nornicdb_event_loop_delay_seconds{thread="replication",quantile="0.99"} > 0.2
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The replication thread of {{ $labels.instance }} has a high event loop delay"
          action: "Add CPU cores, or move other programs off the machine."
      - alert: NornicMemoryPressure
        expr: nornicdb_memory_pressure > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is close to its memory budget, and refuses large work"
          action: "Raise the budget, or reduce the concurrency of large requests."
      - alert: NornicCertificateExpires
        expr: nornicdb_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The certificate that {{ $labels.instance }} presents to {{ $labels.shown_to }} {{ if gt $value 0.0 }}expires in {{ $value | humanizeDuration }}{{ else }}has expired{{ end }}"
          action: "Renew the certificate or its CA; nornicctl doctor names the file. The node rereads its files."

  - name: nornicdb-data
    rules:
      - alert: NornicDataDamaged
        expr: nornicdb_storage_damaged_things > 0
        # Long enough for a cluster to repair a member automatically.
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Data on the disk of {{ $labels.instance }} is corrupt"
          action: "In a cluster or pair, run nornicctl reseed for that node. If the node is standalone, stop it and run nornicctl damage list on its machine."
      - alert: NornicDataMended
        # The startup check usually ends before the first scrape, so increase() can miss a repair after a restart.
        expr: |
          increase(nornicdb_storage_checks_total{result="mended"}[1h]) > 0
          or nornicdb_storage_checks_total{result="mended"} > 0
            and on (job, instance) resets(nornicdb_wal_fsync_duration_seconds_count[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} found and repaired corrupt data"
          action: "Check the machine for disk and memory errors."
      - alert: NornicHistoryConflict
        expr: nornicdb_history_conflicts > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} and a peer have forked or foreign histories"
          action: "Run nornicctl rejoin on that node. It shows what each side would lose. Empty no disk."
      - alert: NornicRepairBlocked
        expr: nornicdb_repair_blocked == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is not repaired, because it cannot keep its old data"
          action: "Run nornicctl set-aside list on that node, and discard what you do not need."
      - alert: NornicReplicasDiffer
        expr: increase(nornicdb_verification_mismatches_total[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} found a mismatch between replicas"
          action: "Run nornicctl verify: it repairs the data on which a majority agrees, and lists the remaining mismatches."

  - name: nornicdb-members
    rules:
      - alert: NornicReplicasDiverged
        expr: nornicdb_diverged_replicas > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} reports replicas that differ until one is chosen"
          action: "Run nornicctl verify, then name the replica to keep with --keep."
      - alert: NornicMemberAway
        expr: |
          max by (job, cluster_id, region, peer) (
            nornicdb_peer_healthy
            * on (job, instance) group_left (cluster_id, region) nornicdb_node_info
          ) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.peer }} of {{ $labels.cluster_id }}{{ with $labels.region }} in region {{ . }}{{ end }} is unreachable from its peers, or not ready"
          action: "Run nornicctl member list, then start the node or remove it from the cluster."
      - alert: NornicNodeBehind
        expr: nornicdb_replication_lag_entries > 1000
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} entries to apply: its reads are stale"
          action: "Send smaller batches, or give the node a faster disk."
      - alert: NornicLeaderChanges
        # A rolling restart causes up to one leader change per member.
        expr: increase(nornicdb_cluster_leader_changes_total[15m]) >= 6
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has seen frequent leader changes"
          action: "Look for a slow disk or network; otherwise raise the election timeout."
      - alert: NornicFramesRefused
        # The two excluded reasons indicate frozen or slow peers, which other alerts cover.
        expr: increase(nornicdb_transport_frames_rejected_total{reason!~"handshake_timeout|send_queue_full"}[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refused a peer: {{ $labels.reason }}"
          action: "Compare the nodes' secrets, certificates and cluster ids. The log names the peer."

  - name: nornicdb-pair
    rules:
      - alert: NornicTakeover
        expr: increase(nornicdb_failovers_total{reason="automatic"}[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} was promoted by automatic failover"
          action: "Run nornicctl history, then nornicctl salvage list once the old primary is back."
      - alert: NornicNobodyCouldTakeOver
        expr: |
          max by (job, cluster_id) (
            nornicdb_standbys_in_sync
            * on (job, instance) group_left (cluster_id) nornicdb_node_info
          ) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No standby of {{ $labels.cluster_id }} is in sync: automatic failover is not possible"
          action: "Start the standby. nornicctl history shows when it fell out of sync."
      - alert: NornicArbiterUnreachable
        expr: nornicdb_problems{code=~"arbiter_unreachable|arbiter_unusable"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot use its arbiter: automatic failover is not possible"
          action: "Start or repair the witness or etcd. nornicctl status shows the error."
      - alert: NornicStandbyBehind
        expr: nornicdb_standby_lag_seconds > 10
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Standby {{ $labels.peer }} lags by {{ $value | humanizeDuration }}"
          action: "Check the standby's disk and its network link to the primary."

  - name: nornicdb-regions
    rules:
      - alert: NornicRegionBehind
        expr: nornicdb_region_lag_seconds > 30
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Region {{ $labels.region }} lags by {{ $value | humanizeDuration }}"
          action: "Run nornicctl region status."
      - alert: NornicRegionTakesNothing
        expr: nornicdb_region_streaming == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Region {{ $labels.region }} accepts no changes from {{ $labels.instance }}"
          action: "Run nornicctl region status. The reason names the next step, if one is needed."
      - alert: NornicRegionsDiffer
        expr: nornicdb_region_differences > 0 or increase(nornicdb_region_repairs_total[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: "Data on {{ $labels.instance }} differed from that of region {{ $labels.region }}"
          action: "Run nornicctl verify. If differences remain, choose a side with nornicctl region repair."
      - alert: NornicRegionClockAhead
        expr: nornicdb_region_clock_ahead_seconds > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The clock of region {{ $labels.region }} is too far ahead: its writes win conflicts"
          action: "Correct that region's clocks. The alert clears once real time has caught up with its timestamps."
      - alert: NornicConflicts
        expr: increase(nornicdb_conflicts_total[1h]) > 0
        labels: {severity: info}
        annotations:
          summary: "Concurrent writes in different regions conflicted"
          action: "Run nornicctl conflicts list. With the manual strategy, an operator must resolve each conflict."

  - name: nornicdb-backup
    rules:
      - alert: NornicBackupStale
        expr: nornicdb_backup_age_seconds > 300
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The backup at {{ $labels.url }} is {{ $value | humanizeDuration }} old"
          action: "Run nornicctl status on {{ $labels.instance }}. Writes continue, but newer ones cannot be restored."
      - alert: NornicBackupAtRisk
        expr: nornicdb_backup_warnings > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The backup at {{ $labels.url }} has warnings"
          action: "Run nornicctl status on {{ $labels.instance }}, which lists them."
      - alert: NornicBackupFailing
        expr: nornicdb_backup_failing == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Uploads, snapshots or retention of the backup at {{ $labels.url }} are failing"
          action: "Run nornicctl status on {{ $labels.instance }}, which shows the error."

  # Every problem of a node or witness reaches one of these, including the codes of later releases.
  - name: nornicdb-problems
    rules:
      - alert: NornicCriticalProblem
        expr: nornicdb_problems{severity="critical"} > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is not healthy: {{ $labels.code }}"
          action: "Run nornicctl doctor on that node, which shows the cause and the remedy."
      - alert: NornicErrorProblem
        expr: nornicdb_problems{severity="error"} > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} serves, but its data or credentials are at risk: {{ $labels.code }}"
          action: "Run nornicctl doctor on that node, which shows the cause and the remedy."
      - alert: NornicDegradedProblem
        expr: nornicdb_problems{severity=~"degraded|unknown"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} may not survive the next failure: {{ $labels.code }}"
          action: "Run nornicctl doctor on that node, which shows the cause and the remedy."
      - alert: NornicWarningProblem
        expr: nornicdb_problems{severity="warning"} > 0
        for: 2m
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }} has a warning: {{ $labels.code }}"
          action: "Run nornicctl doctor on that node, which shows the cause and the remedy."
