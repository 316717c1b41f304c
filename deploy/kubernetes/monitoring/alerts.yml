# Alerts for a service on raft-core-host whose job is `seats`. alerts_test.yml tests each of them.
groups:
  - name: seats
    rules:
      # Only a leader knows whether it has a quorum. This also fires if no node can be scraped.
      - alert: NoLeader
        expr: absent(raft_is_leader{job="seats"} == 1)
        for: 30s
        labels: {severity: critical, job: seats}
        annotations:
          summary: No node leads with a quorum, so no command is applied.
          action: Run `health` on each node, which says whether it waits for the others or for a restore.
      # A pod that is not running leaves the DNS, and has no `up` at all. So this asks the leader.
      - alert: NodeAway
        expr: max by (name) (raft_peer_reachable{job="seats"} and on (instance) raft_is_leader{job="seats"} == 1) == 0
        for: 5m
        labels: {severity: warning, job: seats}
        annotations:
          summary: "The leader has not reached {{ $labels.name }} for five minutes."
          action: Start that node, or run `member remove` if it is gone for good. `status` shows how many more may fail.
      - alert: NodeUnwatched
        expr: up{job="seats"} == 0
        for: 5m
        labels: {severity: warning, job: seats}
        annotations:
          summary: "{{ $labels.instance }} gives no metrics."
          action: Check that it runs, and that the token of Prometheus has the scope `metrics`.
      - alert: LeaderChangesOften
        expr: max(increase(raft_leader_changes_total{job="seats"}[15m])) > 5
        labels: {severity: warning, job: seats}
        annotations:
          summary: The leader has changed more than five times in 15 minutes.
          action: Run `doctor`, and look for a slow disk, a bad network or a lack of CPU.
      - alert: CallsFail
        expr: sum(rate(host_http_responses_total{job="seats", status="5xx"}[5m])) / sum(rate(host_http_responses_total{job="seats"}[5m])) > 0.05
        for: 10m
        labels: {severity: warning, job: seats}
        annotations:
          summary: More than 5% of the responses are errors of the service.
          action: Run `status`. With `--access-log`, the log names the callers and routes.
      - alert: SlowDisk
        expr: raft_slow_disk{job="seats"} == 1
        for: 5m
        labels: {severity: warning, job: seats}
        annotations:
          summary: "The disk of {{ $labels.instance }} is too slow for quick elections."
          action: Use a faster volume, or raise `--max-round-trip` on all nodes.
      - alert: LowDisk
        expr: raft_low_disk{job="seats"} == 1
        for: 1m
        labels: {severity: warning, job: seats}
        annotations:
          summary: "{{ $labels.instance }} is low on disk space."
          action: Enlarge its volume. Never delete files of the log.
      - alert: CommandsRefused
        expr: max(raft_refuses_proposals{job="seats"}) == 1
        labels: {severity: critical, job: seats}
        annotations:
          summary: Commands are refused for lack of disk space.
          action: Enlarge the volumes. Never delete files of the log.
      - alert: ReplicaDiffers
        expr: raft_replica_differs{job="seats"} == 1 or raft_replica_fenced{job="seats"} == 1
        labels: {severity: critical, job: seats}
        annotations:
          summary: "{{ $labels.instance }} has other data than the leader or the majority."
          action: Follow "Diverged replicas" in docs/operating/operations.md.
      - alert: SnapshotUnreadable
        expr: raft_snapshot_unreadable{job="seats"} == 1
        labels: {severity: warning, job: seats}
        annotations:
          summary: "{{ $labels.instance }} cannot read its snapshots back, so its log grows without limit."
          action: Follow "Unreadable snapshots" in docs/operating/operations.md.
      # Lower this limit if your issuer renews later.
      - alert: CertificateEnds
        expr: min(raft_certificate_expiry_timestamp_seconds{job="seats"}) - time() < 14 * 86400
        labels: {severity: warning, job: seats}
        annotations:
          summary: "A certificate ends in {{ $value | humanizeDuration }}."
          action: Replace its files. The nodes need no restart.
      - alert: UploadFailing
        expr: max(host_upload_failing{job="seats"}) == 1
        for: 15m
        labels: {severity: warning, job: seats}
        annotations:
          summary: An upload has failed, or the bucket has no current backup.
          action: Run `status`, whose line `upload` gives the reason.
      - alert: LogArchiveBehind
        expr: max by (location) (host_unarchived_seconds{job="seats"}) > scalar(2 * max(host_log_archive_period_seconds{job="seats"}) + 60)
        for: 2m
        labels: {severity: warning, job: seats}
        annotations:
          summary: "A restore from the {{ $labels.location }} would lose the last {{ $value | humanizeDuration }}."
          action: Run `status`, whose line `upload-log` or `backup-log` gives the reason.
      - alert: TaskFailing
        expr: raft_task_failing{job="seats", task!="upload"} == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The task {{ $labels.task }} keeps failing at {{ $labels.instance }}."
          action: Run `status`, whose line of that name gives the reason.
      - alert: RivalCluster
        expr: max(raft_rival_nodes{job="seats"}) > 0
        for: 5m
        labels: {severity: critical, job: seats}
        annotations:
          summary: A rival cluster answers beside this one, and both may take writes.
          action: Run `status`, whose line `rival` names it. Stop the unwanted one, and move its data aside.
      # With a bucket, only uploads count. The limit suits daily backups; set it to twice `--backup-every`.
      - alert: BackupMissing
        expr: time() - (max(host_last_upload_timestamp_seconds{job="seats"}) or max(host_last_backup_timestamp_seconds{job="seats"})) > 2 * 86400
        for: 1h
        labels: {severity: critical, job: seats}
        annotations:
          summary: There is no recent backup.
          action: Take one with `backup`. Then check `status`, and that `--backup-url` or `--backup-dir` is set.
