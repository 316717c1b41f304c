# Alerts for Telegraph's managers and relay. Each says what to do, or where that is written: "runbook" is
# a section of docs/operating/runbook.md. alerts_test.yml tests every one of them with invented series,
# and test-live.sh some with real failures.
groups:
  - name: telegraph
    rules:
      # Only a leader knows whether it has a quorum. The others believe any message from it.
      - alert: NoLeader
        expr: absent(raft_is_leader == 1)
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: No manager leads with a quorum. Nobody can register, log in or come online.
          runbook: "\"Too few managers are left\""
      # A standby that has ended leaves Docker's DNS, but stays a member until it is removed.
      - alert: NoPublishedPort
        expr: count(raft_peer_reachable{name=~"public-.*"}) unless count(telegraph_manager_info{name=~"public-.*"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No published manager answers. Nobody outside can register, log in or come online.
          runbook: "\"No published port answers\""
      - alert: ManagerAway
        expr: max(raft_voters) - count(raft_voters unless telegraph_manager_votes == 0) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} managers with a vote have not answered for five minutes."
          runbook: "\"A manager is away\""
      - alert: NoneMayFail
        expr: count(raft_voters unless telegraph_manager_votes == 0) <= floor(max(raft_voters) / 2) + 1 and max(raft_voters) > 2
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: If one more manager fails, nothing can be decided.
          runbook: "\"A manager is away\""
      - alert: LeaderChangesOften
        expr: max(increase(raft_leader_changes_total[15m])) > 5
        labels: {severity: warning}
        annotations:
          summary: Leaders change without need. Look for a slow disk or a bad network.
          runbook: "\"The disk is slow\""
      - alert: SlowDisk
        expr: raft_slow_disk == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is too slow for quick elections."
          runbook: "\"The disk is slow\""
      - alert: LowDisk
        expr: raft_low_disk == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is low on disk space. If most are, they accept no changes."
          runbook: "\"The disk is full\""
      - alert: ChangesRefused
        expr: max(raft_refuses_proposals) == 1
        labels: {severity: critical}
        annotations:
          summary: Most managers are low on disk space, and accept no changes.
          runbook: "\"The disk is full\""
      - alert: CertificateEnds
        expr: min(raft_certificate_expiry_timestamp_seconds) - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The managers' certificate ends in {{ $value | humanizeDuration }}."
          runbook: "\"Certificates\""
      - alert: BackupMissing
        expr: time() - max(telegraph_last_backup_timestamp_seconds > 0) > 2 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The newest backup is {{ $value | humanizeDuration }} old."
          runbook: "\"Backups\""
      - alert: BackupMissing
        expr: absent(telegraph_last_backup_timestamp_seconds > 0)
        for: 1d
        labels: {severity: warning, backups: none}
        annotations:
          summary: No manager has made any backup.
          runbook: "\"Backups\""
      # Another manager may take the attempts over, which must not restart the half hour.
      - alert: UploadFailing
        expr: max(telegraph_upload_failing) == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: Backups do not reach the bucket. `telegraph-manager status` gives the reason.
          runbook: "\"Uploads fail\""
      - alert: LogArchiveBehind
        expr: max by (location) (telegraph_unarchived_seconds) > scalar(2 * max(telegraph_log_archive_period_seconds) + 60)
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "A restore from the {{ $labels.location }} would lose the last {{ $value | humanizeDuration }}."
          runbook: "\"The archived log is behind\""
      - alert: TaskFailing
        expr: raft_task_failing{task!="upload"} == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The task {{ $labels.task }} keeps failing at {{ $labels.instance }}."
          runbook: "\"A background task fails\""
      - alert: RivalCluster
        expr: max(raft_rival_nodes) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: A rival cluster answers beside this one, and both may take writes. `telegraph-manager status` names it.
          runbook: "\"Two clusters answer\""
      - alert: ReplicaDiffers
        expr: raft_replica_differs == 1 or raft_replica_fenced == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has other accounts than the leader or the majority."
          runbook: "\"The data of managers differs\""
      - alert: SnapshotUnreadable
        expr: raft_snapshot_unreadable == 1
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot read its snapshots back. Its log grows without limit."
          runbook: "\"Snapshots are unreadable\""
      - alert: RequestsShed
        expr: sum(rate(telegraph_requests_shed_total[5m]) + rate(telegraph_passwords_shed_total[5m])) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Managers refuse requests because there are too many.
          runbook: docs/server/resource-limits.md
      - alert: RosterOutdated
        expr: max(telegraph_roster_outdated) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Voters or CAs have changed. Run `telegraph-manager roster renew`.
          runbook: docs/server/roster.md
      - alert: TooFewConfirm
        expr: sum(telegraph_roster_confirming) <= max(telegraph_roster_managers > 0) / 2
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: No majority of the roster signs, so first contacts are unconfirmed or refused.
          runbook: docs/server/roster.md
      - alert: KeyLogDiverged
        expr: telegraph_key_log_diverged == 1
        labels: {severity: critical}
        annotations:
          summary: "The key log contradicts what {{ $labels.instance }} has signed. Suspect a break-in."
          runbook: docs/server/roster.md
      - alert: KeyLogHalfFull
        expr: max(telegraph_key_log_entries) > 4194304 / 2
        labels: {severity: warning}
        annotations:
          summary: The key log has half of the entries that clients read.
          runbook: docs/server/roster.md
      # A relay that has ended leaves Docker's DNS, and then has no `up` at all.
      - alert: RelayAway
        expr: count(up{job="relay"} == 0) or max_over_time(sum(up{job="relay"})[1d:1m]) > (sum(up{job="relay"}) or vector(0))
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: A relay does not answer. People behind routers may not reach each other.
          runbook: docs/server/relay.md
      - alert: RelayNearlyFull
        expr: telegraph_relay_lines / telegraph_relay_lines_limit > 0.9 or telegraph_relay_circuits / telegraph_relay_circuits_limit > 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The relay {{ $labels.instance }} is near its limit. Raise that, or add a relay."
          runbook: docs/server/relay.md
