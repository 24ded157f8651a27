# promtool test rules nornicdb.rules.test.yml
rule_files:
  - nornicdb.rules.yml
evaluation_interval: 30s

tests:
  - name: no alert fires during a rolling restart of three healthy nodes
    interval: 30s
    input_series:
      - series: 'up{job="nornicdb",instance="n1"}'
        values: "1x9 0 1x30"
      - series: 'up{job="nornicdb",instance="n2"}'
        values: "1x14 0 1x25"
      - series: 'up{job="nornicdb",instance="n3"}'
        values: "1x40"
      - series: 'nornicdb_node_info{job="nornicdb",instance="n1",cluster_id="a",node_id="n1"}'
        values: "1x9 stale 1x30"
      - series: 'nornicdb_node_info{job="nornicdb",instance="n2",cluster_id="a",node_id="n2"}'
        values: "1x14 stale 1x25"
      - series: 'nornicdb_node_info{job="nornicdb",instance="n3",cluster_id="a",node_id="n3"}'
        values: "1x40"
      - series: 'nornicdb_replication_is_leader{job="nornicdb",instance="n1"}'
        values: "1x9 stale 0x30"
      - series: 'nornicdb_replication_is_leader{job="nornicdb",instance="n2"}'
        values: "0x9 1x4 stale 0x25"
      - series: 'nornicdb_replication_is_leader{job="nornicdb",instance="n3"}'
        values: "0x14 1x25"
      - series: 'nornicdb_peer_healthy{job="nornicdb",instance="n3",peer="n1"}'
        values: "1x9 0 1x30"
      - series: 'nornicdb_ready{job="nornicdb",instance="n1",check="leader"}'
        values: "1x9 stale 0 1x29"
      - series: 'nornicdb_cluster_leader_changes_total{job="nornicdb",instance="n3"}'
        values: "1x9 2x4 3x5 4x20"
      - series: 'nornicdb_proposals_total{job="nornicdb",instance="n1",outcome="unknown"}'
        values: "0x9 stale 0x30"
      - series: 'nornicdb_failovers_total{job="nornicdb",instance="n1",reason="automatic"}'
        values: "0x9 stale 0x30"
      - series: 'nornicdb_disk_free_bytes{job="nornicdb",instance="n3",folder="data"}'
        values: "50x40"
      - series: 'nornicdb_disk_size_bytes{job="nornicdb",instance="n3",folder="data"}'
        values: "100x40"
      - series: 'nornicdb_certificate_expiry_timestamp_seconds{job="nornicdb",instance="n3",shown_to="peers"}'
        values: "7776000x40"
    promql_expr_test:
      - expr: sum_over_time(ALERTS{alertstate="firing"}[20m])
        eval_time: 20m
        exp_samples: []

  - name: each alert fires when its condition holds
    interval: 30s
    input_series:
      - series: 'up{job="nornicdb",instance="n1"}'
        values: "0x20"
      - series: 'nornicdb_node_info{job="nornicdb",instance="n2",cluster_id="a",node_id="n2"}'
        values: "1x20"
      - series: 'nornicdb_replication_is_leader{job="nornicdb",instance="n2"}'
        values: "0x20"
      - series: 'nornicdb_ready{job="nornicdb",instance="n2",check="leader"}'
        values: "0x20"
      - series: 'nornicdb_proposals_total{job="nornicdb",instance="n2",outcome="unknown"}'
        values: "0x15 1x5"
      - series: 'nornicdb_commit_duration_seconds_bucket{job="nornicdb",instance="n2",le="1"}'
        values: "0x20"
      - series: 'nornicdb_commit_duration_seconds_bucket{job="nornicdb",instance="n2",le="2.5"}'
        values: "0+9x20"
      - series: 'nornicdb_commit_duration_seconds_bucket{job="nornicdb",instance="n2",le="+Inf"}'
        values: "0+9x20"
      - series: 'nornicdb_proposals_pending{job="nornicdb",instance="n2"}'
        values: "3500x20"
      - series: 'nornicdb_disk_free_bytes{job="nornicdb",instance="n2",folder="data"}'
        values: "9x20"
      - series: 'nornicdb_disk_size_bytes{job="nornicdb",instance="n2",folder="data"}'
        values: "100x20"
      - series: 'nornicdb_wal_fsync_duration_seconds_bucket{job="nornicdb",instance="n2",le="0.1"}'
        values: "0x20"
      - series: 'nornicdb_wal_fsync_duration_seconds_bucket{job="nornicdb",instance="n2",le="0.25"}'
        values: "0+9x20"
      - series: 'nornicdb_wal_fsync_duration_seconds_bucket{job="nornicdb",instance="n2",le="+Inf"}'
        values: "0+9x20"
      - series: 'nornicdb_event_loop_delay_seconds{job="nornicdb",instance="n2",thread="replication",quantile="0.99"}'
        values: "0.3x20"
      - series: 'nornicdb_certificate_expiry_timestamp_seconds{job="nornicdb",instance="n2",shown_to="peers"}'
        values: "86400x20"
      - series: 'nornicdb_storage_damaged_things{job="nornicdb",instance="n2"}'
        values: "2x20"
      - series: 'nornicdb_storage_checks_total{job="nornicdb",instance="n2",result="mended"}'
        values: "0x15 1x5"
      - series: 'nornicdb_verification_mismatches_total{job="nornicdb",instance="n2"}'
        values: "0x15 1x5"
      - series: 'nornicdb_peer_healthy{job="nornicdb",instance="n2",peer="n1"}'
        values: "0x20"
      - series: 'nornicdb_replication_lag_entries{job="nornicdb",instance="n2"}'
        values: "2000x20"
      - series: 'nornicdb_cluster_leader_changes_total{job="nornicdb",instance="n2"}'
        values: "0+1x20"
      - series: 'nornicdb_transport_frames_rejected_total{job="nornicdb",instance="n2",reason="wrong_secret"}'
        values: "0x15 1x5"
      - series: 'nornicdb_failovers_total{job="nornicdb",instance="n2",reason="automatic"}'
        values: "0x15 1x5"
      - series: 'nornicdb_standbys_in_sync{job="nornicdb",instance="n2"}'
        values: "0x20"
      - series: 'nornicdb_problems{job="nornicdb",instance="n2",code="arbiter_unreachable",severity="degraded"}'
        values: "1x20"
      - series: 'nornicdb_problems{job="nornicdb",instance="n2",code="no_leader",severity="critical"}'
        values: "1x20"
      - series: 'nornicdb_problems{job="nornicdb",instance="n2",code="secret_not_loaded",severity="error"}'
        values: "1x20"
      - series: 'nornicdb_problems{job="nornicdb",instance="n2",code="settings_differ",severity="warning"}'
        values: "1x20"
      - series: 'nornicdb_standby_lag_seconds{job="nornicdb",instance="n2",peer="n1"}'
        values: "0+30x20"
      - series: 'nornicdb_region_lag_seconds{job="nornicdb",instance="n2",region="us"}'
        values: "0+30x20"
      - series: 'nornicdb_region_differences{job="nornicdb",instance="n2",region="us"}'
        values: "1x20"
      - series: 'nornicdb_region_streaming{job="nornicdb",instance="n2",region="us"}'
        values: "0x20"
      - series: 'nornicdb_region_clock_ahead_seconds{job="nornicdb",instance="n2",region="us"}'
        values: "60x20"
      - series: 'nornicdb_conflicts_total{job="nornicdb",instance="n2",strategy="manual"}'
        values: "0x15 1x5"
      - series: 'nornicdb_history_conflicts{job="nornicdb",instance="n2"}'
        values: "1x20"
      - series: 'nornicdb_application_serving{job="nornicdb",instance="n2"}'
        values: "0x20"
      - series: 'nornicdb_repair_blocked{job="nornicdb",instance="n2"}'
        values: "1x20"
      - series: 'nornicdb_backup_warnings{job="nornicdb",instance="n2"}'
        values: "1x20"
      - series: 'nornicdb_memory_pressure{job="nornicdb",instance="n2"}'
        values: "1x20"
      - series: 'nornicdb_diverged_replicas{job="nornicdb",instance="n2"}'
        values: "1x20"
      - series: 'nornicdb_backup_age_seconds{job="nornicdb",instance="n2",url="s3://b"}'
        values: "0+30x20"
      - series: 'nornicdb_backup_failing{job="nornicdb",instance="n2",url="s3://b"}'
        values: "1x20"
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="NornicNodeDown"}', value: 1}
          - {labels: '{alertname="NornicNoWriter"}', value: 1}
          - {labels: '{alertname="NornicApplicationDown"}', value: 1}
          - {labels: '{alertname="NornicNotReady"}', value: 1}
          - {labels: '{alertname="NornicUnknownOutcomes"}', value: 1}
          - {labels: '{alertname="NornicSlowWrites"}', value: 1}
          - {labels: '{alertname="NornicWritesPileUp"}', value: 1}
          - {labels: '{alertname="NornicDiskFilling"}', value: 1}
          - {labels: '{alertname="NornicSlowDisk"}', value: 1}
          - {labels: '{alertname="NornicBusyThread"}', value: 1}
          - {labels: '{alertname="NornicMemoryPressure"}', value: 1}
          - {labels: '{alertname="NornicCertificateExpires"}', value: 1}
          - {labels: '{alertname="NornicDataDamaged"}', value: 1}
          - {labels: '{alertname="NornicDataMended"}', value: 1}
          - {labels: '{alertname="NornicHistoryConflict"}', value: 1}
          - {labels: '{alertname="NornicRepairBlocked"}', value: 1}
          - {labels: '{alertname="NornicReplicasDiffer"}', value: 1}
          - {labels: '{alertname="NornicReplicasDiverged"}', value: 1}
          - {labels: '{alertname="NornicMemberAway"}', value: 1}
          - {labels: '{alertname="NornicNodeBehind"}', value: 1}
          - {labels: '{alertname="NornicLeaderChanges"}', value: 1}
          - {labels: '{alertname="NornicFramesRefused"}', value: 1}
          - {labels: '{alertname="NornicTakeover"}', value: 1}
          - {labels: '{alertname="NornicNobodyCouldTakeOver"}', value: 1}
          - {labels: '{alertname="NornicArbiterUnreachable"}', value: 1}
          - {labels: '{alertname="NornicStandbyBehind"}', value: 1}
          - {labels: '{alertname="NornicRegionBehind"}', value: 1}
          - {labels: '{alertname="NornicRegionTakesNothing"}', value: 1}
          - {labels: '{alertname="NornicRegionsDiffer"}', value: 1}
          - {labels: '{alertname="NornicRegionClockAhead"}', value: 1}
          - {labels: '{alertname="NornicConflicts"}', value: 1}
          - {labels: '{alertname="NornicBackupStale"}', value: 1}
          - {labels: '{alertname="NornicBackupAtRisk"}', value: 1}
          - {labels: '{alertname="NornicBackupFailing"}', value: 1}
          - {labels: '{alertname="NornicCriticalProblem"}', value: 1}
          - {labels: '{alertname="NornicErrorProblem"}', value: 1}
          - {labels: '{alertname="NornicDegradedProblem"}', value: 1}
          - {labels: '{alertname="NornicWarningProblem"}', value: 1}

  - name: a healthy cluster does not hide another that accepts no writes
    interval: 30s
    input_series:
      - series: 'nornicdb_node_info{job="nornicdb",instance="n1",cluster_id="good",node_id="n1"}'
        values: "1x20"
      - series: 'nornicdb_node_info{job="nornicdb",instance="m1",cluster_id="bad",node_id="n1"}'
        values: "1x20"
      - series: 'nornicdb_replication_is_leader{job="nornicdb",instance="n1"}'
        values: "1x20"
      - series: 'nornicdb_replication_is_leader{job="nornicdb",instance="m1"}'
        values: "0x20"
    alert_rule_test:
      - alertname: NornicNoWriter
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: critical, job: nornicdb, cluster_id: bad}
            exp_annotations:
              summary: "No node of bad accepts writes"
              action: "Run nornicctl status for the cause. Reads may still work."

  - name: only the partitioned member is reported, not its peers or a node with the same id in another region
    interval: 30s
    input_series:
      - series: 'nornicdb_node_info{job="nornicdb",instance="eu1",cluster_id="a",region="eu",node_id="n1"}'
        values: "1x20"
      - series: 'nornicdb_node_info{job="nornicdb",instance="eu2",cluster_id="a",region="eu",node_id="n2"}'
        values: "1x20"
      - series: 'nornicdb_node_info{job="nornicdb",instance="eu3",cluster_id="a",region="eu",node_id="n3"}'
        values: "1x20"
      - series: 'nornicdb_node_info{job="nornicdb",instance="us2",cluster_id="a",region="us",node_id="n2"}'
        values: "1x20"
      - series: 'nornicdb_peer_healthy{job="nornicdb",instance="eu1",peer="n2"}'
        values: "0x20"
      - series: 'nornicdb_peer_healthy{job="nornicdb",instance="eu1",peer="n3"}'
        values: "0x20"
      - series: 'nornicdb_peer_healthy{job="nornicdb",instance="eu2",peer="n1"}'
        values: "0x20"
      - series: 'nornicdb_peer_healthy{job="nornicdb",instance="eu2",peer="n3"}'
        values: "1x20"
      - series: 'nornicdb_peer_healthy{job="nornicdb",instance="eu3",peer="n1"}'
        values: "0x20"
      - series: 'nornicdb_peer_healthy{job="nornicdb",instance="eu3",peer="n2"}'
        values: "1x20"
      - series: 'nornicdb_peer_healthy{job="nornicdb",instance="us2",peer="n1"}'
        values: "1x20"
    alert_rule_test:
      - alertname: NornicMemberAway
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: warning, job: nornicdb, cluster_id: a, region: eu, peer: n1}
            exp_annotations:
              summary: "n1 of a in region eu is unreachable from its peers, or not ready"
              action: "Run nornicctl member list, then start the node or remove it from the cluster."

  - name: an expired certificate is reported as expired
    interval: 30s
    input_series:
      - series: 'nornicdb_certificate_expiry_timestamp_seconds{job="nornicdb",instance="n1",shown_to="clients"}'
        values: "60x20"
    alert_rule_test:
      - alertname: NornicCertificateExpires
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, job: nornicdb, instance: n1, shown_to: clients}
            exp_annotations:
              summary: "The certificate that n1 presents to clients has expired"
              action: "Renew the certificate or its CA; nornicctl doctor names the file. The node rereads its files."

  - name: a repair at startup fires even if the counter had the same value before the restart
    interval: 30s
    input_series:
      - series: 'nornicdb_storage_checks_total{job="nornicdb",instance="n1",result="mended"}'
        values: "1x200 stale 1x20"
      - series: 'nornicdb_wal_fsync_duration_seconds_count{job="nornicdb",instance="n1"}'
        values: "0+9x200 stale 3x20"
    alert_rule_test:
      - alertname: NornicDataMended
        eval_time: 95m
        exp_alerts: []
      - alertname: NornicDataMended
        eval_time: 105m
        exp_alerts:
          - exp_labels: {severity: warning, job: nornicdb, instance: n1, result: mended}
            exp_annotations:
              summary: "n1 found and repaired corrupt data"
              action: "Check the machine for disk and memory errors."
