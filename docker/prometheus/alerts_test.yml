# promtool test rules alerts_test.yml: checks that each alert fires on time, and not earlier.
rule_files: [alerts.yml]
evaluation_interval: 15s

tests:
  - name: healthy cluster
    interval: 15s
    input_series:
      - {series: 'up{job="vow",instance="a"}', values: "1x40"}
      - {series: 'vow_is_leader{instance="a"}', values: "1x40"}
      - {series: 'vow_is_leader{instance="b"}', values: "0x40"}
      - {series: 'vow_loop_responsive{instance="a"}', values: "1x40"}
      - {series: 'vow_check_ok{instance="a",check="disk"}', values: "1x40"}
      # 5,000 entries per second; b is scraped 5 s apart from a.
      - {series: 'vow_commit_index{instance="a"}', values: "100000+75000x40"}
      - {series: 'vow_applied_index{instance="a"}', values: "100000+75000x40"}
      - {series: 'vow_applied_index{instance="b"}', values: "75000+75000x40"}
      - {series: 'vow_terms_led_total{instance="a"}', values: "1x10 2x10 3x10 4x10"}
      - {series: 'vow_resource_backlog{resource="r"}', values: "7x40"}
      - {series: 'vow_resource_instances{resource="r"}', values: "2x40"}
      - {series: 'vow_resource_oldest_seconds{resource="r"}', values: "0.2x40"}
      - {series: 'vow_resource_failing{resource="r"}', values: "0 3 0 2 0x36"}
      # Recovery finishes the branches of a crashed process, and one scan fails.
      - {series: 'vow_recovery_stuck_branches{resource="r"}', values: "0x33 4 4 0x4"}
      - {series: 'vow_recovery_failing{resource="r"}', values: "0x36 1 0x2"}
      - {series: 'vow_locks_oldest_wait_seconds', values: "20x40"}
      - {series: 'vow_leases_expired_total', values: "0x20 1x20"}
      - {series: 'vow_lock_deadlocks_total', values: "0x30 1x10"}
      - {series: 'vow_overloaded_total', values: "5x40"}
      - {series: 'vow_decision_duration_seconds_bucket{le="0.25"}', values: "0+10x40"}
      - {series: 'vow_decision_duration_seconds_bucket{le="+Inf"}', values: "0+10x40"}
      - {series: 'vow_transactions{state="open"}', values: "900x40"}
      - {series: 'vow_transactions{state="deciding"}', values: "40x40"}
      - {series: 'vow_transactions_total{outcome="committed"}', values: "0+100x40"}
      - {series: 'vow_http_connections_dropped_total{instance="a",reason="slow"}', values: "0x40"}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 10m
        exp_samples: []

  - name: a stuck branch is reported across a leader change, until it is finished
    interval: 15s
    input_series:
      - {series: 'vow_is_leader{instance="a"}', values: "1x90"}
      - {series: 'vow_recovery_stuck_branches{instance="a",resource="r"}', values: "1x11 stale"}
      - {series: 'vow_recovery_stuck_branches{instance="b",resource="r"}', values: "_x14 1x10 0x60"}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 105s
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="VowPreparedBranchesStuck"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 195s
        exp_samples:
          - {labels: '{alertname="VowPreparedBranchesStuck"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples: []

  - name: a stuck branch loses its reporter and its leader
    interval: 15s
    input_series:
      - {series: 'vow_is_leader{instance="a"}', values: "1x90"}
      - {series: 'vow_recovery_stuck_branches{resource="r"}', values: "1x12 stale"}
      - {series: 'vow_recovery_stuck_branches{resource="retired"}', values: "1x2 0x9 stale"}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="VowStuckBranchesUnreported"}', value: 1}

  - name: an abandoned resource is reported across a leader change, but a slow restart is not
    interval: 15s
    input_series:
      - {series: 'vow_is_leader{instance="a"}', values: "1x90"}
      - {series: 'vow_resource_abandoned{instance="a",resource="dead"}', values: "1x11 stale"}
      - {series: 'vow_resource_abandoned{instance="b",resource="dead"}', values: "_x12 0 1x11 0x60"}
      - {series: 'vow_resource_abandoned{instance="a",resource="restarted"}', values: "0x5 1 1 0x3 stale"}
    promql_expr_test:
      - expr: count by (alertname, resource) (ALERTS{alertstate="firing"})
        eval_time: 105s
        exp_samples: []
      - expr: count by (alertname, resource) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="VowResourceAbandoned",resource="dead"}', value: 1}
      - expr: count by (alertname, resource) (ALERTS{alertstate="firing"})
        eval_time: 210s
        exp_samples:
          - {labels: '{alertname="VowResourceAbandoned",resource="dead"}', value: 1}
      - expr: count by (alertname, resource) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples: []

  - name: a branch needs an operator, and scans fail
    interval: 15s
    input_series:
      - {series: 'vow_is_leader{instance="a"}', values: "1x90"}
      - {series: 'vow_recovery_stuck_branches{resource="r"}', values: "2x40"}
      - {series: 'vow_recovery_operator_branches{resource="r",reason="wrong_cluster"}', values: "2x40"}
      - {series: 'vow_recovery_failing{resource="s"}', values: "1x40"}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples:
          - {labels: '{alertname="VowBranchNeedsOperator"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="VowBranchNeedsOperator"}', value: 1}
          - {labels: '{alertname="VowRecoveryFailing"}', value: 1}

  - name: a database that cannot commit
    interval: 15s
    input_series:
      - {series: 'vow_is_leader{instance="a"}', values: "1x20"}
      - {series: 'vow_database_failing{resource="stuck"}', values: "1x20"}
      - {series: 'vow_database_failing{resource="failed-over"}', values: "0x13 1 0x5"}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples:
          - {labels: '{alertname="VowDatabaseFailing"}', value: 1}

  - name: a restored database, a copy and a wrong role
    interval: 15s
    input_series:
      - {series: 'vow_is_leader{instance="a"}', values: "1x20"}
      - {series: 'vow_database_behind{resource="restored"}', values: "0x3 1x16"}
      - {series: 'vow_database_behind{resource="healthy"}', values: "0x20"}
      - {series: 'vow_database_mismatch{resource="copied"}', values: "1x20"}
      - {series: 'vow_database_mismatch{resource="corrected"}', values: "0x13 1 0x5"}
      - {series: 'vow_role_mismatch{resource="orders"}', values: "1x20"}
      - {series: 'vow_role_mismatch{resource="redeployed"}', values: "0x13 1 0x5"}
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 1m
        exp_samples:
          - {labels: '{alertname="VowDatabaseBehind", severity="critical"}', value: 1}
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples:
          - {labels: '{alertname="VowDatabaseBehind", severity="critical"}', value: 1}
          - {labels: '{alertname="VowDatabaseMismatch", severity="critical"}', value: 1}
          - {labels: '{alertname="VowRoleMismatch", severity="warning"}', value: 1}

  - name: tools that read the binary log
    interval: 15s
    input_series:
      - {series: 'vow_is_leader{instance="a"}', values: "1x20"}
      - {series: 'vow_unsafe_schema_change{resource="orders"}', values: "0x3 1 0x15"}
      - {series: 'vow_unknown_binlog_reader{resource="orders"}', values: "1x20"}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 1m
        exp_samples:
          - {labels: '{alertname="VowUnsafeSchemaChange"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples:
          - {labels: '{alertname="VowUnknownBinlogReader"}', value: 1}

  - name: an outbox that two clusters claim
    interval: 15s
    input_series:
      - {series: 'vow_is_leader{instance="a"}', values: "1x20"}
      - {series: 'vow_outbox_conflict{resource="orders"}', values: "1x20"}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples:
          - {labels: '{alertname="VowOutboxConflict"}', value: 1}

  - name: messages
    interval: 15s
    input_series:
      - {series: 'vow_is_leader{instance="a"}', values: "1x20"}
      - {series: 'vow_outbox_oldest_seconds{resource="idle"}', values: "0x20"}
      - {series: 'vow_outbox_has_relay{resource="idle"}', values: "0x20"}
      - {series: 'vow_outbox_blocked{resource="idle"}', values: "0x20"}
      - {series: 'vow_outbox_oldest_seconds{resource="healthy"}', values: "40x20"}
      - {series: 'vow_outbox_has_relay{resource="healthy"}', values: "1x20"}
      - {series: 'vow_outbox_blocked{resource="healthy"}', values: "0x20"}
      - {series: 'vow_outbox_oldest_seconds{resource="failover"}', values: "20x20"}
      - {series: 'vow_outbox_has_relay{resource="failover"}', values: "1x6 0x1 1x11"}
      - {series: 'vow_outbox_blocked{resource="failover"}', values: "0x20"}
      - {series: 'vow_outbox_oldest_seconds{resource="stopped"}', values: "60+15x20"}
      - {series: 'vow_outbox_has_relay{resource="stopped"}', values: "0x20"}
      - {series: 'vow_outbox_blocked{resource="stopped"}', values: "1x20"}
      - {series: 'vow_outbox_oldest_seconds{resource="poisoned"}', values: "60+15x20"}
      - {series: 'vow_outbox_has_relay{resource="poisoned"}', values: "1x20"}
      - {series: 'vow_outbox_blocked{resource="poisoned"}', values: "1x20"}
      - {series: 'vow_outbox_oldest_seconds{resource="retried"}', values: "5x20"}
      - {series: 'vow_outbox_has_relay{resource="retried"}', values: "1x20"}
      - {series: 'vow_outbox_blocked{resource="retried"}', values: "0x4 1x4 0x10"}
      - {series: 'vow_outbox_oldest_seconds{resource="slow"}', values: "60x20"}
      - {series: 'vow_outbox_has_relay{resource="slow"}', values: "1x20"}
      - {series: 'vow_outbox_blocked{resource="slow"}', values: "0x20"}
    promql_expr_test:
      - expr: count by (alertname, resource) (ALERTS{alertstate="firing"})
        eval_time: 45s
        exp_samples: []
      - expr: count by (alertname, resource) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="VowRelayMissing", resource="stopped"}', value: 1}
          - {labels: '{alertname="VowMessagesBlocked", resource="stopped"}', value: 1}
          - {labels: '{alertname="VowMessagesBlocked", resource="poisoned"}', value: 1}
          - {labels: '{alertname="VowMessagesDelayed", resource="slow"}', value: 1}

  - name: named locks
    interval: 15s
    input_series:
      - {series: 'vow_is_leader{instance="a"}', values: "1x90"}
      - {series: 'vow_locks_oldest_wait_seconds', values: "0+15x90"}
      - {series: 'vow_leases_expired_total', values: "0x10 1x10 2x10 3x60"}
      - {series: 'vow_lock_deadlocks_total', values: "0+1x90"}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 7m
        exp_samples:
          - {labels: '{alertname="VowLongLockWait"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="VowLongLockWait"}', value: 1}
          - {labels: '{alertname="VowLeasesExpiring"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 16m
        exp_samples:
          - {labels: '{alertname="VowLongLockWait"}', value: 1}
          - {labels: '{alertname="VowLeasesExpiring"}', value: 1}
          - {labels: '{alertname="VowLockDeadlocks"}', value: 1}

  - name: no leader
    interval: 15s
    input_series:
      - {series: 'vow_is_leader{instance="a"}', values: "1 1 0x20"}
      - {series: 'vow_is_leader{instance="b"}', values: "0x22"}
    alert_rule_test:
      - {alertname: VowNoLeader, eval_time: 45s, exp_alerts: []}
      - alertname: VowNoLeader
        eval_time: 75s
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: The cluster has no leader; transactions cannot begin or commit
              description: A majority of nodes must be up and connected. Prepared branches stay prepared until then.
              runbook: docs/operate/alerts.md#vownoleader

  - name: the leader stops while Prometheus restarts, so its series get no staleness markers
    interval: 15s
    input_series:
      - {series: 'up{job="vow",instance="a"}', values: "1 1 0x20"}
      - {series: 'vow_is_leader{job="vow",instance="a"}', values: "1 1"}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 75s
        exp_samples: [{labels: '{alertname="VowNoLeader"}', value: 1}]

  - name: the leader's disk hangs
    interval: 15s
    input_series:
      - {series: 'vow_is_leader{instance="a"}', values: "1x40"}
      - {series: 'vow_transactions{state="deciding"}', values: "500x40"}
      - {series: 'vow_transactions_total{outcome="committed"}', values: "0+100x4 400x36"}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 2m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples: [{labels: '{alertname="VowDecisionsStalled"}', value: 1}]

  - name: all nodes are down and their metrics are absent
    interval: 15s
    input_series:
      - {series: 'up{job="vow",instance="a"}', values: "0x20"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 15s, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45s
        exp_samples: [{labels: '{alertname="VowNoLeader"}', value: 1}]
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="VowNoLeader", severity="critical"}', value: 1}
          - {labels: '{alertname="VowNodeDown", severity="warning"}', value: 1}

  - name: one node is down, unresponsive, lagging or not ready
    interval: 15s
    input_series:
      - {series: 'up{job="vow",instance="a"}', values: "1x40"}
      - {series: 'vow_is_leader{instance="a"}', values: "1x40"}
      - {series: 'up{job="vow",instance="b"}', values: "0x40"}
      - {series: 'vow_loop_responsive{instance="c"}', values: "0x40"}
      - {series: 'vow_check_ok{instance="c",check="disk"}', values: "0x40"}
      - {series: 'vow_commit_index{instance="a"}', values: "30000x40"}
      - {series: 'vow_applied_index{instance="a"}', values: "30000x40"}
      - {series: 'vow_applied_index{instance="c"}', values: "100x40"}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 15s, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45s
        exp_samples: [{labels: '{alertname="VowNodeUnresponsive"}', value: 1}]
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 90s
        exp_samples:
          - {labels: '{alertname="VowNodeDown"}', value: 1}
          - {labels: '{alertname="VowNodeUnresponsive"}', value: 1}
          - {labels: '{alertname="VowNodeNotReady"}', value: 1}
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="VowNodeDown", instance="b"}', value: 1}
          - {labels: '{alertname="VowNodeUnresponsive", instance="c"}', value: 1}
          - {labels: '{alertname="VowNodeNotReady", instance="c"}', value: 1}
          - {labels: '{alertname="VowNodeLagging", instance="c"}', value: 1}

  - name: membership that does not converge
    interval: 1m
    input_series:
      - {series: 'vow_is_leader{instance="a"}', values: "1x20"}
      - {series: 'vow_membership_pending{instance="a"}', values: "1x20"}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 11m
        exp_samples: [{labels: '{alertname="VowMembershipPending"}', value: 1}]

  - name: frequent leader changes
    interval: 1m
    input_series:
      - {series: 'vow_is_leader{instance="a"}', values: "1x20"}
      - {series: 'vow_terms_led_total{instance="a"}', values: "0+1x20"}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples: [{labels: '{alertname="VowFrequentLeaderChanges"}', value: 1}]

  - name: unserved and failing resources, stuck branches, overload
    interval: 15s
    input_series:
      - {series: 'vow_is_leader{instance="a"}', values: "1x60"}
      - {series: 'vow_resource_backlog{resource="gone"}', values: "3x60"}
      - {series: 'vow_resource_instances{resource="gone"}', values: "0x60"}
      - {series: 'vow_resource_oldest_seconds{resource="gone"}', values: "0+15x60"}
      - {series: 'vow_resource_backlog{resource="bad"}', values: "3x60"}
      - {series: 'vow_resource_instances{resource="bad"}', values: "1x60"}
      - {series: 'vow_resource_failing{resource="bad"}', values: "3x60"}
      - {series: 'vow_overloaded_total', values: "0+5x60"}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 45s, exp_samples: []}
      - expr: count by (alertname, resource) (ALERTS{alertstate="firing"})
        eval_time: 105s
        exp_samples:
          - {labels: '{alertname="VowResourceUnserved", resource="gone"}', value: 1}
          - {labels: '{alertname="VowOverloaded"}', value: 1}
      - expr: count by (alertname, resource) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples:
          - {labels: '{alertname="VowResourceUnserved", resource="gone"}', value: 1}
          - {labels: '{alertname="VowBranchesStuck", resource="gone"}', value: 1}
          - {labels: '{alertname="VowOverloaded"}', value: 1}
      - expr: count by (alertname, resource) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="VowResourceUnserved", resource="gone"}', value: 1}
          - {labels: '{alertname="VowBranchesStuck", resource="gone"}', value: 1}
          - {labels: '{alertname="VowResourceFailing", resource="bad"}', value: 1}
          - {labels: '{alertname="VowOverloaded"}', value: 1}

  - name: failing compensation
    interval: 15s
    input_series:
      - {series: 'vow_is_leader{instance="a"}', values: "1x60"}
      - {series: 'vow_saga_steps_failing{phase="execute"}', values: "7x60"}
      - {series: 'vow_saga_steps_failing{phase="compensate"}', values: "0x20 2x40"}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 9m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="VowCompensationFailing"}', value: 1}

  - name: a deployment interrupts sagas briefly, and a rejection stalls one
    interval: 15s
    input_series:
      - {series: 'vow_is_leader{instance="a"}', values: "1x60"}
      - {series: 'vow_sagas_stalled{cause="saga_unassigned"}', values: "0x4 30x20 0x34"}
      - {series: 'vow_sagas_stalled{cause="step_rejected"}', values: "0x4 1x55"}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 9m, exp_samples: []}
      - expr: count by (alertname, cause) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="VowSagasStalled", cause="step_rejected"}', value: 1}

  - name: slow decisions, open transactions, dropped HTTP connections
    interval: 15s
    input_series:
      - {series: 'vow_is_leader{instance="a"}', values: "1x60"}
      - {series: 'vow_decision_duration_seconds_bucket{le="0.25"}', values: "0+1x60"}
      - {series: 'vow_decision_duration_seconds_bucket{le="0.5"}', values: "0+9x60"}
      - {series: 'vow_decision_duration_seconds_bucket{le="+Inf"}', values: "0+10x60"}
      - {series: 'vow_limit_used_ratio{limit="budget.open"}', values: "0.45x60"}
      - {series: 'vow_http_connections_dropped_total{instance="a",reason="slow"}', values: "0+1x60"}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 4m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="VowHighDecisionLatency"}', value: 1}
          - {labels: '{alertname="VowTooManyOpenTransactions"}', value: 1}
          - {labels: '{alertname="VowHttpConnectionsDropped"}', value: 1}

  - name: the state grows, and then one node approaches its memory budget
    interval: 15s
    input_series:
      - {series: 'vow_is_leader{instance="a"}', values: "1x60"}
      - {series: 'vow_state_quota_bytes{instance="a"}', values: "100x60"}
      - {series: 'vow_state_bytes{instance="a"}', values: "65x19 85x40"}
      - {series: 'vow_memory_budget_bytes{instance="a"}', values: "300x60"}
      - {series: 'process_resident_memory_bytes{instance="a"}', values: "260x39 280x20"}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 4m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 8m
        exp_samples:
          - {labels: '{alertname="VowStateQuotaFilling"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="VowStateQuotaFilling"}', value: 1}
          - {labels: '{alertname="VowMemoryNearBudget"}', value: 1}

  - name: the cluster is restored, leaves recovery mode after 5 minutes, and resumes its sagas after 10
    interval: 15s
    input_series:
      - {series: 'vow_is_leader{instance="a"}', values: "1x50"}
      - {series: 'vow_recovery_mode{instance="a"}', values: "1x19 0x30"}
      - {series: 'vow_sagas_suspended{instance="a"}', values: "0x15 3x23 0x10"}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples: [{labels: '{alertname="VowRecoveryMode"}', value: 1}]
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 8m
        exp_samples: [{labels: '{alertname="VowRecoveryMode"}', value: 1}]
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 11m, exp_samples: []}

  - name: the backups of one cluster are overdue after 5 minutes, and succeed again after 15
    interval: 15s
    input_series:
      - {series: 'vow_is_leader{cluster="failing",instance="a"}', values: "1x70"}
      - {series: 'vow_backup_age_seconds{cluster="failing",instance="a"}', values: "3300+15x59 0+15x10"}
      - {series: 'vow_backup_max_age_seconds{cluster="failing",instance="a"}', values: "3600x70"}
      - {series: 'vow_backup_age_seconds{cluster="unmonitored",instance="a"}', values: "90000+15x70"}
      - {series: 'vow_backup_max_age_seconds{cluster="unmonitored",instance="a"}', values: "0x70"}
      # Node b is partitioned, and does not learn of the backups.
      - {series: 'vow_backup_age_seconds{cluster="healthy",instance="a"}', values: "0+15x70"}
      - {series: 'vow_backup_age_seconds{cluster="healthy",instance="b"}', values: "90000+15x70"}
      - {series: 'vow_backup_max_age_seconds{cluster="healthy",instance="a"}', values: "3600x70"}
      - {series: 'vow_backup_max_age_seconds{cluster="healthy",instance="b"}', values: "3600x70"}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 9m, exp_samples: []}
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples: [{labels: '{alertname="VowBackupOverdue", cluster="failing"}', value: 1}]
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 16m, exp_samples: []}

  - name: a certificate is due for renewal, and is replaced after 15 minutes
    interval: 15s
    input_series:
      - {series: 'vow_is_leader{instance="a"}', values: "1x70"}
      - {series: 'vow_tls_renewal_timestamp_seconds{instance="a",certificate="node"}', values: "300x59 86400x10"}
      - {series: 'vow_tls_renewal_timestamp_seconds{instance="a",certificate="authority"}', values: "86400x70"}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 9m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="VowCertificateExpiring"}', value: 1}
    alert_rule_test:
      - alertname: VowCertificateExpiring
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, certificate: node}
            exp_annotations:
              summary: The node certificate of a is about to expire
              runbook: docs/operate/alerts.md#vowcertificateexpiring
      - {alertname: VowCertificateExpiring, eval_time: 16m, exp_alerts: []}

  - name: a changed row blocks a rollback for 25 minutes, and an XA branch is given up after 30
    interval: 15s
    input_series:
      - {series: 'vow_is_leader{instance="a"}', values: "1x170"}
      - {series: 'vow_registered_problems{instance="a",kind="branch_blocked"}', values: "1x99 0x70"}
      - {series: 'vow_registered_problems{instance="a",kind="xa_branch_unknown"}', values: "1x119 0x50"}
      - {series: 'vow_row_lock_conflicts_total{instance="a"}', values: "0+600x99 59400x70"}
      - {series: 'vow_branches_unconfirmed_total{instance="a"}', values: "0x119 1x50"}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 1m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="VowRegisteredBranchNeedsOperator"}', value: 1}]
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 22m
        exp_samples:
          - {labels: '{alertname="VowRegisteredBranchNeedsOperator"}', value: 1}
          - {labels: '{alertname="VowRowLockConflicts"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 35m
        exp_samples: [{labels: '{alertname="VowXaBranchUnconfirmed"}', value: 1}]

  - name: a healthy cluster does not hide the problems of others
    interval: 15s
    input_series:
      - {series: 'up{job="vow",cluster="a",instance="0"}', values: "1x20"}
      - {series: 'vow_is_leader{job="vow",cluster="a",instance="0"}', values: "1x20"}
      - {series: 'vow_commit_index{cluster="a",instance="0"}', values: "900000x20"}
      - {series: 'vow_applied_index{cluster="a",instance="0"}', values: "900000x20"}
      - {series: 'vow_transactions_total{cluster="a",outcome="committed"}', values: "0+100x20"}
      - {series: 'vow_resource_instances{cluster="a",resource="r"}', values: "2x20"}
      - {series: 'vow_is_leader{cluster="b",instance="0"}', values: "0x20"}
      - {series: 'vow_commit_index{cluster="b",instance="0"}', values: "100x20"}
      - {series: 'vow_applied_index{cluster="b",instance="0"}', values: "100x20"}
      - {series: 'vow_transactions{cluster="b",state="deciding"}', values: "5x20"}
      - {series: 'vow_transactions_total{cluster="b",outcome="committed"}', values: "7x20"}
      - {series: 'vow_resource_backlog{cluster="b",resource="r"}', values: "3x20"}
      - {series: 'vow_resource_instances{cluster="b",resource="r"}', values: "0x20"}
      - {series: 'up{job="vow",cluster="c",instance="0"}', values: "0x20"}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="VowNoLeader", cluster="b"}', value: 1}
          - {labels: '{alertname="VowDecisionsStalled", cluster="b"}', value: 1}
          - {labels: '{alertname="VowResourceUnserved", cluster="b"}', value: 1}
          - {labels: '{alertname="VowNoLeader", cluster="c"}', value: 1}
          - {labels: '{alertname="VowNodeDown", cluster="c"}', value: 1}
