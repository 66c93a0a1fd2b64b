# promtool test rules alerts_test.yml
# Each problem lasts three minutes. Only its own alert fires, until the problem ends.
rule_files: [alerts.yml]
tests:
  - interval: 1m
    input_series:
      - series: 'up{job="leat"}'
        values: 0 0 0 1
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LeatDown", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
  - interval: 1m
    input_series:
      - series: 'leat_problem_start_timestamp_seconds{code="partition-damaged"}'
        values: 1 1 1 stale
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LeatPartitionDamaged", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
  - interval: 1m
    input_series:
      - series: 'leat_problem_start_timestamp_seconds{code="partition-unopened"}'
        values: 1 1 1 stale
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LeatPartitionUnopened", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
  - interval: 1m
    input_series:
      - series: 'leat_problem_start_timestamp_seconds{code="cluster-unreachable"}'
        values: 1 1 1 stale
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LeatClusterUnreachable", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
  - interval: 1m
    input_series:
      - series: 'leat_problem_start_timestamp_seconds{code="no-leader"}'
        values: 1 1 1 stale
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LeatNoLeader", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
  - interval: 1m
    input_series:
      - series: 'leat_problem_start_timestamp_seconds{code="disk-failing"}'
        values: 1 1 1 stale
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LeatDiskFailing", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
  - interval: 1m
    input_series:
      - series: 'leat_problem_start_timestamp_seconds{code="node-stalled"}'
        values: 1 1 1 stale
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LeatNodeStalled", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
  - interval: 1m
    input_series:
      - series: 'leat_problem_start_timestamp_seconds{code="job-stopped"}'
        values: 1 1 1 stale
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LeatJobStopped", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
  - interval: 1m
    input_series:
      - series: 'leat_problem_start_timestamp_seconds{code="no-owner"}'
        values: 1 1 1 stale
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LeatNoOwner", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
  - interval: 1m
    input_series:
      - series: 'leat_problem_start_timestamp_seconds{code="disk-full"}'
        values: 1 1 1 stale
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LeatDiskFull", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
  - interval: 1m
    input_series:
      - series: 'leat_problem_start_timestamp_seconds{code="keys-unreachable"}'
        values: 1 1 1 stale
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LeatKeysUnreachable", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
  - interval: 1m
    input_series:
      - series: 'leat_problem_start_timestamp_seconds{code="records-at-risk"}'
        values: 1 1 1 stale
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LeatRecordsAtRisk", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
  - interval: 1m
    input_series:
      - series: 'leat_problem_start_timestamp_seconds{code="records-removed"}'
        values: 1 1 1 stale
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LeatRecordsRemoved", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
  - interval: 1m
    input_series:
      - series: 'leat_problem_start_timestamp_seconds{code="under-replicated"}'
        values: 1 1 1 stale
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LeatUnderReplicated", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
  - interval: 1m
    input_series:
      - series: 'leat_problem_start_timestamp_seconds{code="clock-skew"}'
        values: 1 1 1 stale
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LeatClockSkew", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
  - interval: 1m
    input_series:
      - series: 'leat_problem_start_timestamp_seconds{code="job-waiting"}'
        values: 1 1 1 stale
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LeatJobWaiting", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
  - interval: 1m
    input_series:
      - series: 'leat_problem_start_timestamp_seconds{code="retention-waiting"}'
        values: 1 1 1 stale
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LeatRetentionWaiting", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
  - interval: 1m
    input_series:
      - series: 'leat_problem_start_timestamp_seconds{code="time-ahead"}'
        values: 1 1 1 stale
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LeatTimeAhead", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
  - interval: 1m
    input_series:
      - series: 'leat_problem_start_timestamp_seconds{code="keys-blocked"}'
        values: 1 1 1 stale
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LeatKeysBlocked", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
  - interval: 1m
    input_series:
      - series: 'leat_problem_start_timestamp_seconds{code="sink-blocked"}'
        values: 1 1 1 stale
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LeatSinkBlocked", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
  - interval: 1m
    input_series:
      - series: 'leat_problem_start_timestamp_seconds{code="sink-failing"}'
        values: 1 1 1 stale
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LeatSinkFailing", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
  - interval: 1m
    input_series:
      - series: 'leat_problem_start_timestamp_seconds{code="mirror-drift"}'
        values: 1 1 1 stale
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LeatMirrorDrift", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
  - interval: 1m
    input_series:
      - series: 'leat_problem_start_timestamp_seconds{code="mirror-unchecked"}'
        values: 1 1 1 stale
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LeatMirrorUnchecked", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
  - interval: 1m
    input_series:
      - series: 'leat_problem_start_timestamp_seconds{code="parked"}'
        values: 1 1 1 stale
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LeatParked", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
  - interval: 1m
    input_series:
      - series: 'leat_problem_start_timestamp_seconds{code="view-errors"}'
        values: 1 1 1 stale
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LeatViewErrors", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
  - interval: 1m
    input_series:
      - series: 'leat_problem_start_timestamp_seconds{code="purge-stalled"}'
        values: 1 1 1 stale
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LeatPurgeStalled", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
  - interval: 1m
    input_series:
      - series: 'leat_problem_start_timestamp_seconds{code="wal-held"}'
        values: 1 1 1 stale
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LeatWalHeld", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
  - interval: 1m
    input_series:
      - series: 'leat_problem_start_timestamp_seconds{code="outbox-old"}'
        values: 1 1 1 stale
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LeatOutboxOld", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
  - interval: 1m
    input_series:
      - series: 'leat_problem_start_timestamp_seconds{code="replication-slow"}'
        values: 1 1 1 stale
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LeatReplicationSlow", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
  - interval: 1m
    input_series:
      - series: 'leat_problem_start_timestamp_seconds{code="memory-over-budget"}'
        values: 1 1 1 stale
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LeatMemoryOverBudget", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
  - interval: 1m
    input_series:
      - series: 'leat_problem_start_timestamp_seconds{code="lag-growing"}'
        values: 1 1 1 stale
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LeatLagGrowing", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
  - interval: 1m
    input_series:
      - series: 'leat_problem_start_timestamp_seconds{code="late-records"}'
        values: 1 1 1 stale
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LeatLateRecords", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
  - interval: 1m
    input_series:
      - series: 'leat_problem_start_timestamp_seconds{code="not-reloaded"}'
        values: 1 1 1 stale
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LeatNotReloaded", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
  - interval: 1m
    input_series:
      - series: 'leat_problem_start_timestamp_seconds{code="mixed-versions"}'
        values: 1 1 1 stale
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LeatMixedVersions", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
  - interval: 1m
    input_series:
      - series: 'leat_problem_start_timestamp_seconds{code="certificate-expiring"}'
        values: 1 1 1 stale
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LeatCertificateExpiring", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
  - interval: 1m
    input_series:
      - series: 'leat_problem_start_timestamp_seconds{code="certificate-rejected"}'
        values: 1 1 1 stale
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LeatCertificateRejected", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
  - interval: 1m
    input_series:
      - series: 'leat_problem_start_timestamp_seconds{code="key-readable"}'
        values: 1 1 1 stale
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LeatKeyReadable", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
  - interval: 1m
    input_series:
      - series: 'leat_problem_start_timestamp_seconds{code="insecure"}'
        values: 1 1 1 stale
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 2m
        exp_samples: [{labels: '{alertname="LeatInsecure", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 4m, exp_samples: []}
  - interval: 1m
    input_series:
      - series: leat_node_tolerated_failures
        values: 0x17 1 1
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 16m
        exp_samples: [{labels: '{alertname="LeatNoFailureTolerated", alertstate="firing"}', value: 1}]
      - {expr: ALERTS, eval_time: 19m, exp_samples: []}
