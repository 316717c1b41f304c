# Tests of alerts.yml: `promtool test rules alerts_test.yml`. Each series has one value a minute.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: a healthy service is quiet, whatever another job reports
    interval: 1m
    input_series:
      - &leader {series: 'raft_is_leader{job="seats", instance="a"}', values: '1x3000'}
      - {series: 'up{job="seats", instance="a"}', values: '1x90'}
      - {series: 'raft_peer_reachable{job="seats", instance="a", name="b"}', values: '1x90'}
      - {series: 'raft_leader_changes_total{job="seats", instance="a"}', values: '9x90'}
      - {series: 'raft_slow_disk{job="seats", instance="a"}', values: '0x90'}
      - {series: 'raft_low_disk{job="seats", instance="a"}', values: '0x90'}
      - {series: 'raft_refuses_proposals{job="seats", instance="a"}', values: '0x90'}
      - {series: 'raft_replica_differs{job="seats", instance="a"}', values: '0x90'}
      - {series: 'raft_snapshot_unreadable{job="seats", instance="a"}', values: '0x90'}
      - {series: 'host_upload_failing{job="seats", instance="a"}', values: '0x90'}
      - {series: 'raft_certificate_expiry_timestamp_seconds{job="seats", instance="a"}', values: '8640000x90'}
      - {series: 'host_http_responses_total{job="seats", instance="a", status="2xx"}', values: '0+99x90'}
      - {series: 'host_http_responses_total{job="seats", instance="a", status="5xx"}', values: '0+1x90'}
      - {series: 'raft_low_disk{job="other", instance="a"}', values: '1x90'}
    promql_expr_test:
      - expr: &firing count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples: []

  - name: the leader loses its quorum, returns and vanishes, while another job has one
    interval: 1m
    input_series:
      - {series: 'raft_is_leader{job="seats", instance="a"}', values: '1x4 0x4 1x4 stale'}
      - {series: 'raft_is_leader{job="other", instance="a"}', values: '1x30'}
    promql_expr_test:
      - expr: *firing
        eval_time: 7m
        exp_samples:
          - {labels: '{alertname="NoLeader"}', value: 1}
      - expr: *firing
        eval_time: 12m
        exp_samples: []
      - expr: *firing
        eval_time: 17m
        exp_samples:
          - {labels: '{alertname="NoLeader"}', value: 1}

  - name: a node restarts, and later stays away; only the leader's view counts
    interval: 1m
    input_series:
      - *leader
      - {series: 'raft_peer_reachable{job="seats", instance="a", name="b"}', values: '0x2 1x6 0x9 1x9'}
      - {series: 'up{job="seats", instance="b"}', values: '0x2 1x6 0x9 1x9'}
      - {series: 'raft_is_leader{job="seats", instance="c"}', values: '0x30'}
      - {series: 'raft_peer_reachable{job="seats", instance="c", name="a"}', values: '0x30'}
    promql_expr_test:
      - expr: *firing
        eval_time: 2m
        exp_samples: []
      - expr: *firing
        eval_time: 16m
        exp_samples:
          - {labels: '{alertname="NodeAway"}', value: 1}
          - {labels: '{alertname="NodeUnwatched"}', value: 1}
      - expr: *firing
        eval_time: 22m
        exp_samples: []

  - name: leaders change and calls fail
    interval: 1m
    input_series:
      - *leader
      - {series: 'raft_leader_changes_total{job="seats", instance="a"}', values: '0+1x20'}
      - {series: 'host_http_responses_total{job="seats", instance="a", status="2xx"}', values: '0+90x20'}
      - {series: 'host_http_responses_total{job="seats", instance="a", status="5xx"}', values: '0+10x20'}
    promql_expr_test:
      - expr: *firing
        eval_time: 3m
        exp_samples: []
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="LeaderChangesOften"}', value: 1}
          - {labels: '{alertname="CallsFail"}', value: 1}

  - name: disk and data go bad
    interval: 1m
    input_series:
      - *leader
      - {series: 'raft_slow_disk{job="seats", instance="a"}', values: '1x10'}
      - {series: 'raft_low_disk{job="seats", instance="a"}', values: '1x10'}
      - {series: 'raft_refuses_proposals{job="seats", instance="a"}', values: '1x10'}
      - {series: 'raft_replica_differs{job="seats", instance="a"}', values: '1x10'}
      - {series: 'raft_snapshot_unreadable{job="seats", instance="a"}', values: '1x10'}
    promql_expr_test:
      - expr: *firing
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="SlowDisk"}', value: 1}
          - {labels: '{alertname="LowDisk"}', value: 1}
          - {labels: '{alertname="CommandsRefused"}', value: 1}
          - {labels: '{alertname="ReplicaDiffers"}', value: 1}
          - {labels: '{alertname="SnapshotUnreadable"}', value: 1}

  - name: a node is fenced
    interval: 1m
    input_series:
      - *leader
      - {series: 'raft_replica_differs{job="seats", instance="a"}', values: '0x5'}
      - {series: 'raft_replica_fenced{job="seats", instance="a"}', values: '1x5'}
    promql_expr_test:
      - expr: *firing
        eval_time: 1m
        exp_samples:
          - {labels: '{alertname="ReplicaDiffers"}', value: 1}

  - name: a certificate has two weeks and ten minutes left
    interval: 1m
    input_series:
      - *leader
      - {series: 'raft_certificate_expiry_timestamp_seconds{job="seats", instance="a"}', values: '1210200x20'}
    promql_expr_test:
      - expr: *firing
        eval_time: 9m
        exp_samples: []
      - expr: *firing
        eval_time: 11m
        exp_samples:
          - {labels: '{alertname="CertificateEnds"}', value: 1}

  - name: uploads fail, and local backups do not make up for them
    interval: 1m
    input_series:
      - *leader
      - {series: 'host_upload_failing{job="seats", instance="a"}', values: '1x3000'}
      - {series: 'host_last_upload_timestamp_seconds{job="seats", instance="a"}', values: '0x3000'}
      - {series: 'host_last_backup_timestamp_seconds{job="seats", instance="a"}', values: '0+60x3000'}
    promql_expr_test:
      - expr: *firing
        eval_time: 14m
        exp_samples: []
      - expr: *firing
        eval_time: 16m
        exp_samples:
          - {labels: '{alertname="UploadFailing"}', value: 1}
      - expr: *firing
        eval_time: 50h
        exp_samples:
          - {labels: '{alertname="UploadFailing"}', value: 1}
          - {labels: '{alertname="BackupMissing"}', value: 1}

  - name: one node knows of a recent upload
    interval: 1m
    input_series:
      - *leader
      - {series: 'host_last_upload_timestamp_seconds{job="seats", instance="a"}', values: '0+60x3000'}
      - {series: 'host_last_upload_timestamp_seconds{job="seats", instance="b"}', values: '0x3000'}
    promql_expr_test:
      - expr: *firing
        eval_time: 50h
        exp_samples: []

  - name: without a bucket, local backups count
    interval: 1m
    input_series:
      - *leader
      - {series: 'host_last_backup_timestamp_seconds{job="seats", instance="a"}', values: '60x3000'}
    promql_expr_test:
      - expr: *firing
        eval_time: 47h
        exp_samples: []
      - expr: *firing
        eval_time: 50h
        exp_samples:
          - {labels: '{alertname="BackupMissing"}', value: 1}

  - name: the archived log keeps up, and then its store goes away
    interval: 1m
    input_series:
      - *leader
      - {series: 'host_log_archive_period_seconds{job="seats", instance="a"}', values: '10x30'}
      - {series: 'host_unarchived_seconds{job="seats", instance="a", location="bucket"}', values: '11x9 60+60x20'}
      - {series: 'raft_task_failing{job="seats", instance="a", task="upload-log"}', values: '0x9 1x20'}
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
      - *leader
      - {series: 'raft_rival_nodes{job="seats", instance="a"}', values: '0x4 3x9 0x10'}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 8m, exp_samples: []}
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 12m
        exp_samples: [{labels: '{alertname="RivalCluster"}', value: 1}]
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 18m, exp_samples: []}
