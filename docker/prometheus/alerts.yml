# Alerting rules for Vow. docs/operate/alerts.md has a runbook section for each alert.
#
# critical: transactions cannot commit or cannot finish. warning: the cluster is slow, or at risk unless an operator acts.
# The scrape configuration sets the label `cluster`. Every rule keeps it, so one cluster never hides another's problem.
groups:
  - name: vow
    rules:
      - alert: VowNoLeader
        # `up` covers a cluster whose nodes are all down, and absent() the case that no node is scraped. If the leader stops
        # while Prometheus restarts, its last sample stays visible for five minutes, hence `unless`.
        expr: >-
          sum by (cluster) ((vow_is_leader unless up == 0) or 0 * up{job="vow"}) == 0
          or (absent(vow_is_leader) unless on () up{job="vow"})
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: The cluster has no leader; transactions cannot begin or commit
          description: A majority of nodes must be up and connected. Prepared branches stay prepared until then.
          runbook: docs/operate/alerts.md#vownoleader

      - alert: VowDecisionsStalled
        expr: >-
          sum by (cluster) (vow_transactions{state="deciding"}) > 0
          and sum by (cluster) (rate(vow_transactions_total{outcome="committed"}[1m])) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} transactions are waiting for a decision, and none is being committed"
          runbook: docs/operate/alerts.md#vowdecisionsstalled

      - alert: VowNodeDown
        expr: up{job="vow"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is down"
          description: The cluster stays available while a majority is up. Another failure may cost it the quorum.
          runbook: docs/operate/alerts.md#vownodedown

      - alert: VowNodeNotReady
        expr: vow_check_ok == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is failing the readiness check '{{ $labels.check }}'"
          description: See GET /readyz?verbose on that node.
          runbook: docs/operate/alerts.md#vownodenotready

      - alert: VowNodeUnresponsive
        expr: vow_loop_responsive == 0
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is running, but its event loop is unresponsive"
          runbook: docs/operate/alerts.md#vownodeunresponsive

      - alert: VowNodeLagging
        expr: max by (cluster) (vow_commit_index offset 30s) - on (cluster) group_right () vow_applied_index > 10000
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is {{ $value }} entries behind"
          runbook: docs/operate/alerts.md#vownodelagging

      - alert: VowMembershipPending
        expr: max by (cluster) (vow_membership_pending) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The members differ from the declared ones
          runbook: docs/operate/alerts.md#vowmembershippending

      - alert: VowFrequentLeaderChanges
        expr: sum by (cluster) (increase(vow_terms_led_total[15m])) > 3.5
        labels: {severity: warning}
        annotations:
          summary: The leader changed {{ $value | printf "%.0f" }} times in 15 minutes
          description: Each change rolls back the open transactions and pauses commits for about a second.
          runbook: docs/operate/alerts.md#vowfrequentleaderchanges

      - alert: VowResourceUnserved
        expr: >-
          max by (cluster, resource) (vow_resource_backlog) > 0
          and max by (cluster, resource) (vow_resource_instances) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No process serves {{ $labels.resource }}; {{ $value }} commands are pending"
          description: Its rows stay locked until a process serves it.
          runbook: docs/operate/alerts.md#vowresourceunserved

      - alert: VowBranchesStuck
        expr: max by (cluster, resource) (vow_resource_oldest_seconds) > 60
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A branch on {{ $labels.resource }} has been unfinished for {{ $value | printf \"%.0f\" }} s"
          runbook: docs/operate/alerts.md#vowbranchesstuck

      - alert: VowResourceFailing
        expr: max by (cluster, resource) (vow_resource_failing) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} commands for {{ $labels.resource }} failed and are being retried"
          runbook: docs/operate/alerts.md#vowresourcefailing

      # max_over_time bridges the time that a new leader needs to receive the scans.
      - alert: VowPreparedBranchesStuck
        expr: >-
          max by (cluster, resource) (max_over_time(vow_recovery_stuck_branches[1m])) > 0
          unless on (cluster, resource) max_over_time(vow_recovery_operator_branches[1m])
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Recovery has not finished {{ $value }} prepared branches in {{ $labels.resource }}"
          description: Their rows stay locked. `vow status` shows the oldest branch and the database's error.
          runbook: docs/operate/alerts.md#vowpreparedbranchesstuck

      - alert: VowBranchNeedsOperator
        expr: max by (cluster, resource, reason) (max_over_time(vow_recovery_operator_branches[1m])) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} prepared branches in {{ $labels.resource }} need an operator: {{ $labels.reason }}"
          description: The cluster cannot determine their outcome, and their rows stay locked.
          runbook: docs/operate/alerts.md#vowbranchneedsoperator

      - alert: VowRegisteredBranchNeedsOperator
        expr: >-
          max by (cluster, kind)
          (max_over_time(vow_registered_problems{kind=~"branch_blocked|branch_failed_after_commit"}[1m])) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} branches of Seata's clients need an operator: {{ $labels.kind }}"
          runbook: docs/operate/alerts.md#vowregisteredbranchneedsoperator

      - alert: VowXaBranchUnconfirmed
        expr: sum by (cluster) (increase(vow_branches_unconfirmed_total[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: XA branches were finished without a confirmation from their database
          runbook: docs/operate/alerts.md#vowxabranchunconfirmed

      - alert: VowRowLockConflicts
        expr: sum by (cluster) (rate(vow_row_lock_conflicts_total[5m])) > 10
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | printf \"%.0f\" }} requests for global row locks are rejected per second"
          runbook: docs/operate/alerts.md#vowrowlockconflicts

      - alert: VowResourceAbandoned
        expr: max by (cluster, resource) (max_over_time(vow_resource_abandoned[1m])) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.resource }} has no instance, and may have prepared branches that keep rows locked"
          runbook: docs/operate/alerts.md#vowresourceabandoned

      - alert: VowStuckBranchesUnreported
        expr: >-
          last_over_time(max by (cluster, resource) (vow_recovery_stuck_branches)[1d:1m]) > 0
          unless on (cluster, resource) vow_recovery_stuck_branches
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.resource }} had stuck branches, and no process reports on it any more"
          runbook: docs/operate/alerts.md#vowstuckbranchesunreported

      - alert: VowRecoveryFailing
        expr: max by (cluster, resource) (max_over_time(vow_recovery_failing[1m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The scans for prepared branches in {{ $labels.resource }} are failing or have stopped"
          runbook: docs/operate/alerts.md#vowrecoveryfailing

      - alert: VowDatabaseFailing
        expr: max by (cluster, resource) (max_over_time(vow_database_failing[1m])) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The database of {{ $labels.resource }} cannot commit"
          runbook: docs/operate/alerts.md#vowdatabasefailing

      # It fires immediately, because the audit can name the lost work only within the retention.
      - alert: VowDatabaseBehind
        expr: max by (cluster, resource) (max_over_time(vow_database_behind[1m])) > 0
        labels: {severity: critical}
        annotations:
          summary: "The database of {{ $labels.resource }} has gone back in time; transactions may be half applied"
          runbook: docs/operate/alerts.md#vowdatabasebehind

      - alert: VowDatabaseMismatch
        expr: max by (cluster, resource) (max_over_time(vow_database_mismatch[1m])) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "A process of {{ $labels.resource }} uses, or has used, a copy or another database"
          runbook: docs/operate/alerts.md#vowdatabasemismatch

      - alert: VowRoleMismatch
        expr: max by (cluster, resource) (max_over_time(vow_role_mismatch[1m])) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "A process of {{ $labels.resource }} has a role that cannot finish the branches of another"
          runbook: docs/operate/alerts.md#vowrolemismatch

      # It fires immediately, because the cut-over may be near.
      - alert: VowUnsafeSchemaChange
        expr: max by (cluster, resource) (max_over_time(vow_unsafe_schema_change[1m])) > 0
        labels: {severity: critical}
        annotations:
          summary: "gh-ost or Spirit is changing, or has changed, a table of {{ $labels.resource }}; do not cut over"
          runbook: docs/operate/alerts.md#vowunsafeschemachange

      - alert: VowUnknownBinlogReader
        expr: max by (cluster, resource) (max_over_time(vow_unknown_binlog_reader[1m])) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The binary log of {{ $labels.resource }} has a reader that is not known to be a replica"
          runbook: docs/operate/alerts.md#vowunknownbinlogreader

      - alert: VowRelayMissing
        expr: max by (cluster, resource) (vow_outbox_oldest_seconds >= 15 and vow_outbox_has_relay == 0)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Messages are waiting in {{ $labels.resource }}, and no relay runs"
          runbook: docs/operate/alerts.md#vowrelaymissing

      - alert: VowOutboxConflict
        expr: max by (cluster, resource) (max_over_time(vow_outbox_conflict[1m])) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Two clusters claim the outbox of {{ $labels.resource }}"
          runbook: docs/operate/alerts.md#vowoutboxconflict

      - alert: VowMessagesBlocked
        expr: max by (cluster, resource) (vow_outbox_blocked) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The relay of {{ $labels.resource }} has blocked {{ $value }} keys or topics"
          runbook: docs/operate/alerts.md#vowmessagesblocked

      - alert: VowMessagesDelayed
        expr: >-
          max by (cluster, resource)
          (vow_outbox_oldest_seconds >= 45 and vow_outbox_has_relay == 1 and vow_outbox_blocked == 0)
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The oldest message in {{ $labels.resource }} has waited {{ $value | printf \"%.0f\" }} s"
          runbook: docs/operate/alerts.md#vowmessagesdelayed

      - alert: VowLongLockWait
        expr: max by (cluster) (vow_locks_oldest_wait_seconds) > 300
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A request has waited {{ $value | printf \"%.0f\" }} s for a named lock"
          runbook: docs/operate/alerts.md#vowlonglockwait

      - alert: VowLeasesExpiring
        expr: sum by (cluster) (increase(vow_leases_expired_total[15m])) > 2.5
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | printf \"%.0f\" }} leases with locks expired in 15 minutes"
          description: Their holders crashed, paused or were partitioned, and their locks passed to other processes.
          runbook: docs/operate/alerts.md#vowleasesexpiring

      - alert: VowLockDeadlocks
        expr: sum by (cluster) (rate(vow_lock_deadlocks_total[5m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Requests for named locks keep being rejected because of deadlocks
          runbook: docs/operate/alerts.md#vowlockdeadlocks

      - alert: VowCompensationFailing
        expr: max by (cluster) (vow_saga_steps_failing{phase="compensate"}) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} saga compensations failed and are being retried"
          description: The effects of these steps remain until compensation succeeds.
          runbook: docs/operate/alerts.md#vowcompensationfailing

      - alert: VowSagasStalled
        expr: max by (cluster, cause) (vow_sagas_stalled) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} sagas cannot advance: {{ $labels.cause }}"
          runbook: docs/operate/alerts.md#vowsagasstalled

      - alert: VowOverloaded
        expr: rate(vow_overloaded_total[5m]) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Requests are being rejected: {{ $labels.limit }} was reached"
          runbook: docs/operate/alerts.md#vowoverloaded

      - alert: VowStateQuotaFilling
        expr: max by (cluster) (vow_state_bytes / vow_state_quota_bytes) > 0.7
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The state uses {{ $value | humanizePercentage }} of its quota; new work is rejected from 90%"
          runbook: docs/operate/alerts.md#vowstatequotafilling

      - alert: VowMemoryNearBudget
        expr: process_resident_memory_bytes / vow_memory_budget_bytes > 0.9
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its memory budget"
          runbook: docs/operate/alerts.md#vowmemorynearbudget

      - alert: VowHighDecisionLatency
        expr: histogram_quantile(0.9, sum by (cluster, le) (rate(vow_decision_duration_seconds_bucket[5m]))) > 0.25
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The p90 decision latency is {{ $value | printf \"%.2f\" }} s"
          runbook: docs/operate/alerts.md#vowhighdecisionlatency

      - alert: VowTooManyOpenTransactions
        expr: max by (cluster) (vow_limit_used_ratio{limit="budget.open"}) > 0.4
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Open transactions use {{ $value | humanizePercentage }} of their limit"
          runbook: docs/operate/alerts.md#vowtoomanyopentransactions

      - alert: VowHttpConnectionsDropped
        expr: sum by (cluster, instance, reason) (increase(vow_http_connections_dropped_total[5m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is dropping HTTP connections: {{ $labels.reason }}"
          runbook: docs/operate/alerts.md#vowhttpconnectionsdropped

      - alert: VowRecoveryMode
        expr: max by (cluster) (vow_recovery_mode) > 0 or max by (cluster) (vow_sagas_suspended) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The recovery after a restore is unfinished, so locks or sagas are blocked
          runbook: docs/operate/alerts.md#vowrecoverymode

      - alert: VowBackupOverdue
        # The minimum ignores a node that lags, and has not yet applied the record of the last backup.
        expr: min by (cluster) (vow_backup_age_seconds) > min by (cluster) (vow_backup_max_age_seconds > 0)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: No backup has succeeded within backup.max_age
          description: A restore would lose all sagas, grants and decisions since the last backup.
          runbook: docs/operate/alerts.md#vowbackupoverdue

      - alert: VowCertificateExpiring
        expr: time() > vow_tls_renewal_timestamp_seconds
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} is about to expire"
          runbook: docs/operate/alerts.md#vowcertificateexpiring
