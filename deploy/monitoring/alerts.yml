# Alert rules for Prometheus. `promtool test rules alerts.test.yml` fires each of them.
groups:
  - name: faunadb
    rules:
      - alert: FaunaDBDown
        expr: up{job=~"faunadb.*"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer Prometheus."
          description: "Check that the process runs, and read its log."

      - alert: FaunaDBNotReady
        expr: faunadb_ready == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot serve statements."
          description: "Its /readyz gives the reason. A data node is not ready while it is cloned."

      - alert: FaunaDBRestarting
        expr: changes(faunadb_process_start_time_seconds[15m]) > 2
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps restarting."
          description: "The last line of its log before each start gives the reason."

      - alert: FaunaDBShardHasNoPrimary
        expr: |
          count_values by (job) ("shard", last_over_time(faunadb_node_shard[1d]) and on (job, instance) up)
          unless
          count_values by (job) ("shard", faunadb_node_shard and on (job, instance) faunadb_node_primary == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Shard {{ $labels.shard }} has no primary."
          description: "Its rows can be neither read nor written. Run faunadb cluster check."

      - alert: FaunaDBShardLacksRedundancy
        expr: |
          count_values by (job) (
            "shard", faunadb_node_shard and on (job, instance) faunadb_ready == 1 unless on (job, instance) faunadb_node_reader == 1
          ) < 3
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Shard {{ $labels.shard }} has fewer than three working data nodes."
          description: "One more failure stops its writes. Start or replace the missing node."

      - alert: FaunaDBWritesRefused
        expr: faunadb_group_writable == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The query node {{ $labels.instance }} cannot write."
          description: "There is no primary, or no replica acknowledges commits. Run faunadb cluster check."

      - alert: FaunaDBFailoverPaused
        expr: faunadb_group_failover_paused == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} reports that automatic failover is paused."
          description: "Find the cause of the failovers, then run faunadb cluster resume."

      - alert: FaunaDBFrequentFailovers
        expr: changes(faunadb_group_epoch[1h]) > 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has seen more than three changes of a primary in an hour."
          description: "faunadb cluster status lists the reason for each change."

      - alert: FaunaDBReplicationLag
        expr: faunadb_node_replication_lag_seconds > 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The replica {{ $labels.instance }} is more than 10 seconds behind."
          description: "A failover to it takes longer. Give it the same disk and memory as the primary."

      - alert: FaunaDBDiskFillsUp
        expr: |
          faunadb_node_disk_free_bytes < 2^30
          or
          predict_linear(faunadb_node_disk_free_bytes[1h], 4 * 3600) < 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is nearly full, or will be within four hours."
          description: "With a full disk, a server refuses writes and a primary steps down. Free some space."

      - alert: FaunaDBConnectionsNearLimit
        expr: faunadb_connections / faunadb_connections_limit > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses more than 80 % of its connections."
          description: "Further clients will get error 1040. Raise max_connections, or use smaller pools."

      - alert: FaunaDBStatementsWait
        expr: faunadb_backend_waiting_statements > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Statements on {{ $labels.instance }} wait for a connection to a primary."
          description: "Keep fewer transactions open, or raise max_connections of the data nodes."

      - alert: FaunaDBStatementErrors
        expr: |
          rate(faunadb_statement_errors_total[5m]) > 0.1
          and
          rate(faunadb_statement_errors_total[5m])
            / sum without (kind) (rate(faunadb_statement_duration_seconds_count[5m])) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "More than 5 % of the statements on {{ $labels.instance }} fail."
          description: "The table fauna.statements shows which ones."

      - alert: FaunaDBSlowStatements
        expr: rate(faunadb_slow_statements_total[5m]) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} runs many statements that exceed long_query_time."
          description: "The slow log and the table fauna.statements show which ones."

      - alert: FaunaDBCoordinatorUnreachable
        expr: faunadb_coordinator_up == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The query node {{ $labels.instance }} cannot reach the coordinator."
          description: "No failover is possible without etcd or ZooKeeper. Check its servers and the network."

      - alert: FaunaDBLedgerDown
        expr: faunadb_node_ledger_up == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The ledger of {{ $labels.instance }} is not running."
          description: "History and proofs need one ledger for each shard. The node's log gives the reason."

      - alert: FaunaDBLedgerLag
        expr: faunadb_node_ledger_lag_seconds > 30
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The ledger of {{ $labels.instance }} is more than 30 seconds behind."
          description: "Reads of the recent past may fail, and binlogs pile up. Give the node more processor time."

      - alert: FaunaDBArchiveFailing
        expr: faunadb_archive_failing == 1
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot write its continuous backup."
          description: "New commits are in no backup. CALL fauna.archive_status() gives the reason."
