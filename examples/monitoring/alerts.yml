# One alert for each problem that leat detects, and one for a server that does not respond. The
# server applies the thresholds, so the alerts match what the console and `leat status` show.
groups:
  - name: leat
    rules:
      - alert: LeatDown
        expr: up{job="leat"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The server does not respond"
          runbook: leat docs monitoring
      - alert: LeatPartitionDamaged
        expr: leat_problem_start_timestamp_seconds{code="partition-damaged"}
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A partition is read-only or damaged ({{ $labels.subject }})"
          runbook: leat docs partition-damaged
      - alert: LeatPartitionUnopened
        expr: leat_problem_start_timestamp_seconds{code="partition-unopened"}
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A partition cannot be opened ({{ $labels.subject }})"
          runbook: leat docs partition-unopened
      - alert: LeatClusterUnreachable
        expr: leat_problem_start_timestamp_seconds{code="cluster-unreachable"}
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The Kafka cluster cannot be reached ({{ $labels.subject }})"
          runbook: leat docs cluster-unreachable
      - alert: LeatNoLeader
        expr: leat_problem_start_timestamp_seconds{code="no-leader"}
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The cluster has no leader, and accepts no writes ({{ $labels.subject }})"
          runbook: leat docs no-leader
      - alert: LeatDiskFailing
        expr: leat_problem_start_timestamp_seconds{code="disk-failing"}
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Writes to the disk hang or fail ({{ $labels.subject }})"
          runbook: leat docs disk-failing
      - alert: LeatNodeStalled
        expr: leat_problem_start_timestamp_seconds{code="node-stalled"}
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A node cannot store the cluster's metadata ({{ $labels.subject }})"
          runbook: leat docs node-stalled
      - alert: LeatJobStopped
        expr: leat_problem_start_timestamp_seconds{code="job-stopped"}
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A job has stopped ({{ $labels.subject }})"
          runbook: leat docs job-stopped
      - alert: LeatNoOwner
        expr: leat_problem_start_timestamp_seconds{code="no-owner"}
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A replicated job has no owner ({{ $labels.subject }})"
          runbook: leat docs no-owner
      - alert: LeatDiskFull
        expr: leat_problem_start_timestamp_seconds{code="disk-full"}
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The disk is full, or will be within a day ({{ $labels.subject }})"
          runbook: leat docs disk-full
      - alert: LeatKeysUnreachable
        expr: leat_problem_start_timestamp_seconds{code="keys-unreachable"}
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The identity provider's keys cannot be fetched ({{ $labels.subject }})"
          runbook: leat docs keys-unreachable
      - alert: LeatRecordsAtRisk
        expr: leat_problem_start_timestamp_seconds{code="records-at-risk"}
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Retention will delete a job's unread input ({{ $labels.subject }})"
          runbook: leat docs records-at-risk
      - alert: LeatRecordsRemoved
        expr: leat_problem_start_timestamp_seconds{code="records-removed"}
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Records were deleted before they were consumed ({{ $labels.subject }})"
          runbook: leat docs records-removed
      - alert: LeatUnderReplicated
        expr: leat_problem_start_timestamp_seconds{code="under-replicated"}
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A node is out of sync, or one more failure would stop writes ({{ $labels.subject }})"
          runbook: leat docs under-replicated
      - alert: LeatClockSkew
        expr: leat_problem_start_timestamp_seconds{code="clock-skew"}
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A node's clock differs from the others' ({{ $labels.subject }})"
          runbook: leat docs clock-skew
      - alert: LeatJobWaiting
        expr: leat_problem_start_timestamp_seconds{code="job-waiting"}
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A job has waited for more than a minute ({{ $labels.subject }})"
          runbook: leat docs job-waiting
      - alert: LeatRetentionWaiting
        expr: leat_problem_start_timestamp_seconds{code="retention-waiting"}
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Retention waits for a job ({{ $labels.subject }})"
          runbook: leat docs retention-waiting
      - alert: LeatTimeAhead
        expr: leat_problem_start_timestamp_seconds{code="time-ahead"}
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A job's time is ahead of the clock ({{ $labels.subject }})"
          runbook: leat docs time-ahead
      - alert: LeatKeysBlocked
        expr: leat_problem_start_timestamp_seconds{code="keys-blocked"}
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "One parked record blocks many keys ({{ $labels.subject }})"
          runbook: leat docs keys-blocked
      - alert: LeatSinkBlocked
        expr: leat_problem_start_timestamp_seconds{code="sink-blocked"}
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A sink requires intervention ({{ $labels.subject }})"
          runbook: leat docs sink-blocked
      - alert: LeatSinkFailing
        expr: leat_problem_start_timestamp_seconds{code="sink-failing"}
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A sink cannot deliver ({{ $labels.subject }})"
          runbook: leat docs sink-failing
      - alert: LeatMirrorDrift
        expr: leat_problem_start_timestamp_seconds{code="mirror-drift"}
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A mirror differs from its table ({{ $labels.subject }})"
          runbook: leat docs mirror-drift
      - alert: LeatMirrorUnchecked
        expr: leat_problem_start_timestamp_seconds{code="mirror-unchecked"}
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A mirror has not been compared ({{ $labels.subject }})"
          runbook: leat docs mirror-unchecked
      - alert: LeatParked
        expr: leat_problem_start_timestamp_seconds{code="parked"}
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Parked records require intervention ({{ $labels.subject }})"
          runbook: leat docs parked
      - alert: LeatViewErrors
        expr: leat_problem_start_timestamp_seconds{code="view-errors"}
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A materialized view lacks rows ({{ $labels.subject }})"
          runbook: leat docs view-errors
      - alert: LeatPurgeStalled
        expr: leat_problem_start_timestamp_seconds{code="purge-stalled"}
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A purge cannot continue ({{ $labels.subject }})"
          runbook: leat docs purge-stalled
      - alert: LeatWalHeld
        expr: leat_problem_start_timestamp_seconds{code="wal-held"}
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A reader makes a job's write-ahead log grow ({{ $labels.subject }})"
          runbook: leat docs wal-held
      - alert: LeatOutboxOld
        expr: leat_problem_start_timestamp_seconds{code="outbox-old"}
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A job's output is not being published ({{ $labels.subject }})"
          runbook: leat docs outbox-old
      - alert: LeatReplicationSlow
        expr: leat_problem_start_timestamp_seconds{code="replication-slow"}
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Replication is falling behind ({{ $labels.subject }})"
          runbook: leat docs replication-slow
      - alert: LeatMemoryOverBudget
        expr: leat_problem_start_timestamp_seconds{code="memory-over-budget"}
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The server exceeds its memory budget"
          runbook: leat docs memory-over-budget
      - alert: LeatLagGrowing
        expr: leat_problem_start_timestamp_seconds{code="lag-growing"}
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Consumer or job lag is growing ({{ $labels.subject }})"
          runbook: leat docs lag-growing
      - alert: LeatLateRecords
        expr: leat_problem_start_timestamp_seconds{code="late-records"}
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Records arrived late ({{ $labels.subject }})"
          runbook: leat docs late-records
      - alert: LeatNotReloaded
        expr: leat_problem_start_timestamp_seconds{code="not-reloaded"}
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A changed job file has not been applied ({{ $labels.subject }})"
          runbook: leat docs not-reloaded
      - alert: LeatMixedVersions
        expr: leat_problem_start_timestamp_seconds{code="mixed-versions"}
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Processes have different versions of leat or SQLite ({{ $labels.subject }})"
          runbook: leat docs mixed-versions
      - alert: LeatCertificateExpiring
        expr: leat_problem_start_timestamp_seconds{code="certificate-expiring"}
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A TLS certificate expires within 14 days ({{ $labels.subject }})"
          runbook: leat docs certificate-expiring
      - alert: LeatCertificateRejected
        expr: leat_problem_start_timestamp_seconds{code="certificate-rejected"}
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A TLS certificate cannot be used ({{ $labels.subject }})"
          runbook: leat docs certificate-rejected
      - alert: LeatKeyReadable
        expr: leat_problem_start_timestamp_seconds{code="key-readable"}
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Every user may read a TLS key ({{ $labels.subject }})"
          runbook: leat docs key-readable
      - alert: LeatInsecure
        expr: leat_problem_start_timestamp_seconds{code="insecure"}
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The server listens without authentication or TLS ({{ $labels.subject }})"
          runbook: leat docs insecure
      - alert: LeatNoFailureTolerated
        expr: leat_node_tolerated_failures == 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "The failure of one more node would stop all writes, or a job"
          runbook: leat docs under-replicated
