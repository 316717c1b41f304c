# Tests of alerts.yml: `promtool test rules alerts_test.yml`. `ALERTS` holds what fires.
rule_files: [alerts.yml]
evaluation_interval: 30s
tests:
  - name: three managers, of which nothing is to be said
    interval: 30s
    input_series: &healthy
      - {series: 'raft_voters{instance="a"}', values: '3x80'}
      - {series: 'raft_voters{instance="b"}', values: '3x80'}
      - {series: 'raft_voters{instance="c"}', values: '3x80'}
      - {series: 'raft_is_leader{instance="a"}', values: '1x80'}
      - {series: 'raft_leader_changes_total{instance="a"}', values: '1x80'}
      - {series: 'raft_slow_disk{instance="a"}', values: '0x80'}
      - {series: 'raft_low_disk{instance="a"}', values: '0x80'}
      - {series: 'raft_refuses_proposals{instance="a"}', values: '0x80'}
      - {series: 'raft_replica_differs{instance="a"}', values: '0x80'}
      - {series: 'raft_snapshot_unreadable{instance="a"}', values: '0x80'}
      - {series: 'raft_certificate_expiry_timestamp_seconds{instance="a"}', values: '8640000x80'}
      - {series: 'telegraph_last_backup_timestamp_seconds{instance="a"}', values: '1x80'}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 40m, exp_samples: []}

  - name: one of three is away for ten minutes, and then back
    interval: 30s
    input_series:
      - {series: 'raft_voters{instance="a"}', values: '3x80'}
      - {series: 'raft_voters{instance="b"}', values: '3x80'}
      - {series: 'raft_voters{instance="c"}', values: '3x9 stale _x19 3x50'}
      # A standby does not make up for it.
      - {series: 'raft_voters{instance="d"}', values: '3x80'}
      - {series: 'telegraph_manager_votes{instance="d"}', values: '0x80'}
      - {series: 'telegraph_manager_votes{instance="a"}', values: '1x80'}
      - {series: 'raft_is_leader{instance="a"}', values: '1x80'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 7m
        exp_samples: [{labels: '{alertname="NoneMayFail"}', value: 1}]
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 11m
        exp_samples:
          - {labels: '{alertname="NoneMayFail"}', value: 1}
          - {labels: '{alertname="ManagerAway"}', value: 1}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 20m, exp_samples: []}

  - name: no leader for longer than an election takes
    interval: 30s
    input_series:
      - {series: 'raft_is_leader{instance="a"}', values: '1x4 0x20'}
      - {series: 'raft_has_leader{instance="standby"}', values: '1x24'}
    alert_rule_test:
      - {eval_time: 150s, alertname: NoLeader}
      - eval_time: 4m
        alertname: NoLeader
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations: &no_leader
              summary: No manager leads with a quorum. Nobody can register, log in or come online.
              runbook: '"Too few managers are left"'

  - name: no manager answers at all
    interval: 30s
    input_series: []
    alert_rule_test:
      - eval_time: 2m
        alertname: NoLeader
        exp_alerts: [{exp_labels: {severity: critical}, exp_annotations: *no_leader}]

  - name: everything else that can be wrong with one manager
    interval: 30s
    input_series:
      - {series: 'raft_is_leader{instance="a"}', values: '1x80'}
      - {series: 'raft_leader_changes_total{instance="a"}', values: '0+1x80'}
      - {series: 'raft_slow_disk{instance="a"}', values: '1x80'}
      - {series: 'raft_low_disk{instance="a"}', values: '1x80'}
      - {series: 'raft_refuses_proposals{instance="a"}', values: '1x80'}
      - {series: 'raft_replica_differs{instance="a"}', values: '1x80'}
      - {series: 'raft_snapshot_unreadable{instance="a"}', values: '1x80'}
      - {series: 'raft_certificate_expiry_timestamp_seconds{instance="a"}', values: '864000x80'}
      - {series: 'telegraph_requests_shed_total{instance="a"}', values: '0+300x80'}
      - {series: 'telegraph_passwords_shed_total{instance="a"}', values: '0x80'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="LeaderChangesOften"}', value: 1}
          - {labels: '{alertname="SlowDisk"}', value: 1}
          - {labels: '{alertname="LowDisk"}', value: 1}
          - {labels: '{alertname="ChangesRefused"}', value: 1}
          - {labels: '{alertname="ReplicaDiffers"}', value: 1}
          - {labels: '{alertname="SnapshotUnreadable"}', value: 1}
          - {labels: '{alertname="CertificateEnds"}', value: 1}
          - {labels: '{alertname="RequestsShed"}', value: 1}

  - name: the last backup was made three days ago
    interval: 1h
    input_series:
      - {series: 'raft_is_leader{instance="a"}', values: '1x80'}
      - {series: 'telegraph_last_backup_timestamp_seconds{instance="a"}', values: '3600x80'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 72h
        exp_samples: [{labels: '{alertname="BackupMissing"}', value: 1}]

  - name: the first backup is made after 30 hours
    interval: 5m
    input_series:
      - {series: 'telegraph_last_backup_timestamp_seconds{instance="a"}', values: '_x360 108000x24'}
    promql_expr_test:
      - {expr: &fires 'count(ALERTS{alertname="BackupMissing", alertstate="firing"})', eval_time: 23h, exp_samples: []}
      - {expr: *fires, eval_time: 25h, exp_samples: [{labels: '{}', value: 1}]}
      - {expr: *fires, eval_time: 31h, exp_samples: []}

  - name: two of three managers are replaced in turn, and then the roster is renewed
    interval: 1m
    input_series:
      - {series: 'raft_is_leader{instance="a"}', values: '1x60'}
      - {series: 'telegraph_roster_managers{instance="a"}', values: '3x60'}
      - {series: 'telegraph_roster_outdated{instance="a"}', values: '0x4 1x39 0x15'}
      - {series: 'telegraph_roster_confirming{instance="a"}', values: '1x60'}
      - {series: 'telegraph_roster_confirming{instance="b"}', values: '1x4 0x39 1x15'}
      - {series: 'telegraph_roster_confirming{instance="c"}', values: '1x29 0x14 1x15'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 15m
        exp_samples: []
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="RosterOutdated"}', value: 1}
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 40m
        exp_samples:
          - {labels: '{alertname="RosterOutdated"}', value: 1}
          - {labels: '{alertname="TooFewConfirm"}', value: 1}
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 50m
        exp_samples: []

  - name: going without a roster is no alarm, unlike a key log that diverges or fills
    interval: 1m
    input_series:
      - {series: 'raft_is_leader{instance="a"}', values: '1x60'}
      - {series: 'telegraph_roster_managers{instance="a"}', values: '0x60'}
      - {series: 'telegraph_roster_confirming{instance="a"}', values: '0x60'}
      - {series: 'telegraph_key_log_diverged{instance="a"}', values: '0x29 1x30'}
      - {series: 'telegraph_key_log_entries{instance="a"}', values: '2097152x29 2097153x30'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 25m
        exp_samples: []
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 35m
        exp_samples:
          - {labels: '{alertname="KeyLogDiverged"}', value: 1}
          - {labels: '{alertname="KeyLogHalfFull"}', value: 1}

  - name: uploads fail briefly, then for long under two leaders, and then succeed
    interval: 1m
    input_series:
      - {series: 'raft_is_leader{instance="a"}', values: '1x39 0x30'}
      - {series: 'raft_is_leader{instance="b"}', values: '0x39 1x30'}
      - {series: 'telegraph_upload_failing{instance="a"}', values: '1x9 0x9 1x19 0x30'}
      - {series: 'telegraph_upload_failing{instance="b"}', values: '0x39 1x19 0x10'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 45m
        exp_samples: []
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 55m
        exp_samples:
          - {labels: '{alertname="UploadFailing"}', value: 1}
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 65m
        exp_samples: []

  - name: a relay fills, hangs, and leaves the DNS
    interval: 1m
    input_series:
      - {series: 'raft_is_leader{instance="a"}', values: '1x60'}
      - {series: 'up{job="relay", instance="r"}', values: '1x29 0x9 stale'}
      - {series: 'telegraph_relay_lines{instance="r"}', values: '10x9 95x19 stale'}
      - {series: 'telegraph_relay_lines_limit{instance="r"}', values: '100x29 stale'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 15m
        exp_samples: []
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="RelayNearlyFull"}', value: 1}
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 35m
        exp_samples:
          - {labels: '{alertname="RelayAway"}', value: 1}
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 55m
        exp_samples:
          - {labels: '{alertname="RelayAway"}', value: 1}

  - name: one of two hosts leaves the DNS with its relay and its port, and then the other port closes
    interval: 1m
    input_series:
      - {series: 'raft_is_leader{instance="a"}', values: '1x30'}
      - {series: 'raft_peer_reachable{instance="a", name="public-1"}', values: '1x9 0x20'}
      - {series: 'telegraph_manager_info{name="public-1"}', values: '1x9 stale'}
      - {series: 'telegraph_manager_info{name="public-2"}', values: '1x19 stale'}
      - {series: 'up{job="relay", instance="r"}', values: '1x9 stale'}
      - {series: 'up{job="relay", instance="s"}', values: '1x30'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="RelayAway"}', value: 1}
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="RelayAway"}', value: 1}
          - {labels: '{alertname="NoPublishedPort"}', value: 1}

  - name: the archived log keeps up, and then its store goes away
    interval: 1m
    input_series:
      - {series: 'raft_is_leader{instance="a"}', values: '1x30'}
      - {series: 'telegraph_log_archive_period_seconds{instance="a"}', values: '10x30'}
      - {series: 'telegraph_unarchived_seconds{instance="a", location="bucket"}', values: '11x9 60+60x20'}
      - {series: 'raft_task_failing{instance="a", task="upload-log"}', values: '0x9 1x20'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 10m
        exp_samples: []
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 28m
        exp_samples:
          - {labels: '{alertname="LogArchiveBehind"}', value: 1}
          - {labels: '{alertname="TaskFailing"}', value: 1}

  - name: a rival answers for ten minutes
    interval: 1m
    input_series:
      - {series: 'raft_is_leader{instance="a"}', values: '1x30'}
      - {series: 'raft_rival_nodes{instance="a"}', values: '0x4 3x9 0x10'}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 8m, exp_samples: []}
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 12m
        exp_samples: [{labels: '{alertname="RivalCluster"}', value: 1}]
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 18m, exp_samples: []}
