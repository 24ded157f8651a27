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
          summary: "{{ $labels.instance }} does not answer"
          action: "Read the last lines of its log; start it again."
      - alert: NornicNoWriter
        expr: |
          max by (job, cluster_id, region) (
            nornicdb_replication_is_leader
            * on (job, instance) group_left (cluster_id, region) nornicdb_node_info
          ) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No node of {{ $labels.cluster_id }}{{ with $labels.region }} in region {{ . }}{{ end }} takes writes"
          action: "Run nornicctl status: it says why. Reads may still work."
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
          summary: "Clients of {{ $labels.instance }} do not know whether their writes took effect"
          action: "Look for members that do not answer, and for a slow disk. Clients repeat these writes under the same key."
      - alert: NornicSlowWrites
        expr: histogram_quantile(0.99, rate(nornicdb_commit_duration_seconds_bucket[5m])) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "One write in 100 takes {{ $value | humanizeDuration }} on {{ $labels.instance }}"
          action: "If NornicSlowDisk fires too, it is the disk; else look at the event loop delay."
      - alert: NornicWritesPileUp
        expr: nornicdb_proposals_pending > 3000
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} writes wait on {{ $labels.instance }}; above 4096 requests new ones are refused"
          action: "Send fewer writes at once, or larger batches."

  - name: nornicdb-machine
    rules:
      - alert: NornicDiskFilling
        expr: nornicdb_disk_free_bytes / nornicdb_disk_size_bytes < 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the {{ $labels.folder }} disk of {{ $labels.instance }} is free"
          action: "Make room before the reserve is reached: then writes are refused."
      - alert: NornicSlowDisk
        expr: histogram_quantile(0.99, rate(nornicdb_wal_fsync_duration_seconds_bucket[5m])) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "One disk sync in 100 takes {{ $value | humanizeDuration }} on {{ $labels.instance }}"
          action: "Use a faster disk, or share it with fewer programs."
      - alert: NornicBusyThread
        expr: nornicdb_event_loop_delay_seconds{thread="replication",quantile="0.99"} > 0.2
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The replication thread of {{ $labels.instance }} runs late"
          action: "Give the machine more cores, or other programs fewer."
      - alert: NornicCertificateExpires
        expr: nornicdb_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The certificate that {{ $labels.instance }} shows to {{ $labels.shown_to }} {{ if gt $value 0.0 }}expires in {{ $value | humanizeDuration }}{{ else }}has expired{{ end }}"
          action: "Renew the file, then send the node SIGHUP."

  - name: nornicdb-data
    rules:
      - alert: NornicDataDamaged
        expr: nornicdb_storage_damaged_things > 0
        # Long enough for a cluster to repair a member automatically.
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Data on the disk of {{ $labels.instance }} is damaged"
          action: "In a cluster or pair run nornicctl reseed for that node. A node alone: stop it, then run nornicctl damage list there."
      - alert: NornicDataMended
        # The startup check usually ends before the first scrape, so increase() can miss a repair after a restart.
        expr: |
          increase(nornicdb_storage_checks_total{result="mended"}[1h]) > 0
          or nornicdb_storage_checks_total{result="mended"} > 0
            and on (job, instance) resets(nornicdb_wal_fsync_duration_seconds_count[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} found damaged data and put it right"
          action: "Look for disk and memory errors of the machine."
      - alert: NornicReplicasDiffer
        expr: increase(nornicdb_verification_mismatches_total[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "Replicas differ, as {{ $labels.instance }} found"
          action: "Run nornicctl verify: it repairs what a majority agrees on, and names the rest."

  - name: nornicdb-members
    rules:
      - alert: NornicMemberAway
        expr: |
          max by (job, cluster_id, region, peer) (
            nornicdb_peer_healthy
            * on (job, instance) group_left (cluster_id, region) nornicdb_node_info
          ) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.peer }} of {{ $labels.cluster_id }}{{ with $labels.region }} in region {{ . }}{{ end }} does not answer the others"
          action: "Run nornicctl member list, then start the node, or remove it for good."
      - alert: NornicNodeBehind
        expr: nornicdb_replication_lag_entries > 1000
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} entries to apply: its reads are old"
          action: "Send smaller batches, or give the node a faster disk."
      - alert: NornicLeaderChanges
        # A rolling restart causes up to one leader change per member.
        expr: increase(nornicdb_cluster_leader_changes_total[15m]) >= 6
        labels: {severity: warning}
        annotations:
          summary: "The leader changes again and again, as {{ $labels.instance }} sees it"
          action: "Look for a slow disk or network; else set a longer election timeout."
      - alert: NornicFramesRefused
        # The two excluded reasons indicate frozen or slow peers, which other alerts cover.
        expr: increase(nornicdb_transport_frames_rejected_total{reason!~"handshake_timeout|send_queue_full"}[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refused a peer: {{ $labels.reason }}"
          action: "Compare secret, certificates and cluster name of the nodes; the log names the peer."

  - name: nornicdb-pair
    rules:
      - alert: NornicTakeover
        expr: increase(nornicdb_failovers_total{reason="automatic"}[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} took over from a lost primary"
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
          summary: "No standby of {{ $labels.cluster_id }} has all writes: if the primary is lost, nobody takes over"
          action: "Start the standby. nornicctl history says since when."
      - alert: NornicStandbyBehind
        expr: nornicdb_standby_lag_seconds > 10
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The standby {{ $labels.peer }} has lacked writes for {{ $value | humanizeDuration }}"
          action: "Look at its disk and at the network between the two."

  - name: nornicdb-regions
    rules:
      - alert: NornicRegionBehind
        expr: nornicdb_region_lag_seconds > 30
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The region {{ $labels.region }} lacks changes that are {{ $value | humanizeDuration }} old"
          action: "Run nornicctl region status."
      - alert: NornicRegionTakesNothing
        expr: nornicdb_region_streaming == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The region {{ $labels.region }} takes no changes from {{ $labels.instance }}"
          action: "Run nornicctl region status: refused and needs_copy do not end by themselves."
      - alert: NornicRegionClockAhead
        expr: nornicdb_region_clock_ahead_seconds > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The clock of the region {{ $labels.region }} is too far ahead: its writes win conflicts"
          action: "Set the clocks of that region right. This ends when time has caught up with them."
      - alert: NornicConflicts
        expr: increase(nornicdb_conflicts_total[1h]) > 0
        labels: {severity: info}
        annotations:
          summary: "Regions changed the same things at the same time"
          action: "Run nornicctl conflicts list; under the strategy manual each waits for a decision."
