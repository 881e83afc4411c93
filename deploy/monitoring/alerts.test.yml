# Each test has a failing instance or shard, which must fire the rule, beside a healthy one, which must not.
rule_files: [alerts.yml]
evaluation_interval: 1m

tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="faunadb", instance="a"}', values: "0x30"}
      - {series: 'up{job="faunadb", instance="b"}', values: "1x30"}
    alert_rule_test:
      - alertname: FaunaDBDown
        eval_time: 25m
        exp_alerts:
          - exp_labels: {job: faunadb, instance: a, severity: critical}
            exp_annotations:
              summary: "a does not answer Prometheus."
              description: "Check that the process runs, and read its log."

  - interval: 1m
    input_series:
      - {series: 'faunadb_ready{job="faunadb", instance="a"}', values: "0x30"}
      - {series: 'faunadb_ready{job="faunadb", instance="b"}', values: "1x30"}
    alert_rule_test:
      - alertname: FaunaDBNotReady
        eval_time: 25m
        exp_alerts:
          - exp_labels: {job: faunadb, instance: a, severity: warning}
            exp_annotations:
              summary: "a cannot serve statements."
              description: "Its /readyz gives the reason. A data node is not ready while it is cloned."

  - interval: 1m
    input_series:
      - {series: 'faunadb_process_start_time_seconds{job="faunadb", instance="a"}', values: "0+60x30"}
      - {series: 'faunadb_process_start_time_seconds{job="faunadb", instance="b"}', values: "0x15 900x15"}
    alert_rule_test:
      - alertname: FaunaDBRestarting
        eval_time: 25m
        exp_alerts:
          - exp_labels: {job: faunadb, instance: a, severity: warning}
            exp_annotations:
              summary: "a keeps restarting."
              description: "The last line of its log before each start gives the reason."

  - interval: 1m
    input_series:
      - {series: 'faunadb_node_shard{job="faunadb", instance="a"}', values: "1x5 stale"}
      - {series: 'faunadb_node_shard{job="faunadb", instance="b"}', values: "0x30"}
      - {series: 'up{job="faunadb", instance="a"}', values: "1x5 0x25"}
      - {series: 'up{job="faunadb", instance="b"}', values: "1x30"}
      - {series: 'faunadb_node_primary{job="faunadb", instance="a"}', values: "1x5 stale"}
      - {series: 'faunadb_node_primary{job="faunadb", instance="b"}', values: "1x30"}
    alert_rule_test:
      - alertname: FaunaDBShardHasNoPrimary
        eval_time: 25m
        exp_alerts:
          - exp_labels: {job: faunadb, shard: "1", severity: critical}
            exp_annotations:
              summary: "Shard 1 has no primary."
              description: "Its rows can be neither read nor written. Run faunadb cluster check."

  - interval: 1m
    input_series:
      - {series: 'faunadb_node_shard{job="faunadb", instance="a"}', values: "1x30"}
      - {series: 'faunadb_ready{job="faunadb", instance="a"}', values: "0x30"}
      - {series: 'faunadb_node_shard{job="faunadb", instance="b"}', values: "1x30"}
      - {series: 'faunadb_ready{job="faunadb", instance="b"}', values: "1x30"}
      - {series: 'faunadb_node_shard{job="faunadb", instance="c"}', values: "1x30"}
      - {series: 'faunadb_ready{job="faunadb", instance="c"}', values: "1x30"}
      - {series: 'faunadb_node_shard{job="faunadb", instance="d"}', values: "0x30"}
      - {series: 'faunadb_ready{job="faunadb", instance="d"}', values: "1x30"}
      - {series: 'faunadb_node_shard{job="faunadb", instance="e"}', values: "0x30"}
      - {series: 'faunadb_ready{job="faunadb", instance="e"}', values: "1x30"}
      - {series: 'faunadb_node_shard{job="faunadb", instance="f"}', values: "0x30"}
      - {series: 'faunadb_ready{job="faunadb", instance="f"}', values: "1x30"}
      - {series: 'faunadb_node_shard{job="faunadb", instance="g"}', values: "1x30"}
      - {series: 'faunadb_ready{job="faunadb", instance="g"}', values: "1x30"}
      - {series: 'faunadb_node_reader{job="faunadb", instance="g"}', values: "1x30"}
    alert_rule_test:
      - alertname: FaunaDBShardLacksRedundancy
        eval_time: 25m
        exp_alerts:
          - exp_labels: {job: faunadb, shard: "1", severity: warning}
            exp_annotations:
              summary: "Shard 1 has fewer than three working data nodes."
              description: "One more failure stops its writes. Start or replace the missing node."

  - interval: 1m
    input_series:
      - {series: 'faunadb_group_writable{job="faunadb", instance="a"}', values: "0x30"}
      - {series: 'faunadb_group_writable{job="faunadb", instance="b"}', values: "1x30"}
    alert_rule_test:
      - alertname: FaunaDBWritesRefused
        eval_time: 25m
        exp_alerts:
          - exp_labels: {job: faunadb, instance: a, severity: critical}
            exp_annotations:
              summary: "The query node a cannot write."
              description: "There is no primary, or no replica acknowledges commits. Run faunadb cluster check."

  - interval: 1m
    input_series:
      - {series: 'faunadb_group_failover_paused{job="faunadb", instance="a"}', values: "1x30"}
      - {series: 'faunadb_group_failover_paused{job="faunadb", instance="b"}', values: "0x30"}
    alert_rule_test:
      - alertname: FaunaDBFailoverPaused
        eval_time: 25m
        exp_alerts:
          - exp_labels: {job: faunadb, instance: a, severity: critical}
            exp_annotations:
              summary: "a reports that automatic failover is paused."
              description: "Find the cause of the failovers, then run faunadb cluster resume."

  - interval: 1m
    input_series:
      - {series: 'faunadb_group_epoch{job="faunadb", instance="a"}', values: "1+1x30"}
      - {series: 'faunadb_group_epoch{job="faunadb", instance="b"}', values: "1x15 2x15"}
    alert_rule_test:
      - alertname: FaunaDBFrequentFailovers
        eval_time: 25m
        exp_alerts:
          - exp_labels: {job: faunadb, instance: a, severity: warning}
            exp_annotations:
              summary: "a has seen more than three changes of a primary in an hour."
              description: "faunadb cluster status lists the reason for each change."

  - interval: 1m
    input_series:
      - {series: 'faunadb_node_replication_lag_seconds{job="faunadb", instance="a"}', values: "30x30"}
      - {series: 'faunadb_node_replication_lag_seconds{job="faunadb", instance="b"}', values: "1x30"}
    alert_rule_test:
      - alertname: FaunaDBReplicationLag
        eval_time: 25m
        exp_alerts:
          - exp_labels: {job: faunadb, instance: a, severity: warning}
            exp_annotations:
              summary: "The replica a is more than 10 seconds behind."
              description: "A failover to it takes longer. Give it the same disk and memory as the primary."

  - interval: 1m
    input_series:
      - {series: 'faunadb_node_disk_free_bytes{job="faunadb", instance="a"}', values: "50000000000-500000000x30"}
      - {series: 'faunadb_node_disk_free_bytes{job="faunadb", instance="b"}', values: "50000000000x30"}
    alert_rule_test:
      - alertname: FaunaDBDiskFillsUp
        eval_time: 25m
        exp_alerts:
          - exp_labels: {job: faunadb, instance: a, severity: warning}
            exp_annotations:
              summary: "The disk of a is nearly full, or will be within four hours."
              description: "With a full disk, a server refuses writes and a primary steps down. Free some space."

  - interval: 1m
    input_series:
      - {series: 'faunadb_connections{job="faunadb", instance="a"}', values: "90x30"}
      - {series: 'faunadb_connections{job="faunadb", instance="b"}', values: "50x30"}
      - {series: 'faunadb_connections_limit{job="faunadb", instance="a"}', values: "100x30"}
      - {series: 'faunadb_connections_limit{job="faunadb", instance="b"}', values: "100x30"}
    alert_rule_test:
      - alertname: FaunaDBConnectionsNearLimit
        eval_time: 25m
        exp_alerts:
          - exp_labels: {job: faunadb, instance: a, severity: warning}
            exp_annotations:
              summary: "a uses more than 80 % of its connections."
              description: "Further clients will get error 1040. Raise max_connections, or use smaller pools."

  - interval: 1m
    input_series:
      - {series: 'faunadb_backend_waiting_statements{job="faunadb", instance="a"}', values: "4x30"}
      - {series: 'faunadb_backend_waiting_statements{job="faunadb", instance="b"}', values: "0x30"}
    alert_rule_test:
      - alertname: FaunaDBStatementsWait
        eval_time: 25m
        exp_alerts:
          - exp_labels: {job: faunadb, instance: a, severity: warning}
            exp_annotations:
              summary: "Statements on a wait for a connection to a primary."
              description: "Keep fewer transactions open, or raise max_connections of the data nodes."

  - interval: 1m
    input_series:
      - {series: 'faunadb_statement_errors_total{job="faunadb", instance="a"}', values: "0+100x30"}
      - {series: 'faunadb_statement_errors_total{job="faunadb", instance="b"}', values: "0+10x30"}
      - {series: 'faunadb_statement_duration_seconds_count{job="faunadb", instance="a", kind="select"}', values: "0+1000x30"}
      - {series: 'faunadb_statement_duration_seconds_count{job="faunadb", instance="b", kind="select"}', values: "0+1000x30"}
    alert_rule_test:
      - alertname: FaunaDBStatementErrors
        eval_time: 25m
        exp_alerts:
          - exp_labels: {job: faunadb, instance: a, severity: warning}
            exp_annotations:
              summary: "More than 5 % of the statements on a fail."
              description: "The table fauna.statements shows which ones."

  - interval: 1m
    input_series:
      - {series: 'faunadb_slow_statements_total{job="faunadb", instance="a"}', values: "0+60x30"}
      - {series: 'faunadb_slow_statements_total{job="faunadb", instance="b"}', values: "0+1x30"}
    alert_rule_test:
      - alertname: FaunaDBSlowStatements
        eval_time: 25m
        exp_alerts:
          - exp_labels: {job: faunadb, instance: a, severity: warning}
            exp_annotations:
              summary: "a runs many statements that exceed long_query_time."
              description: "The slow log and the table fauna.statements show which ones."

  - interval: 1m
    input_series:
      - {series: 'faunadb_coordinator_up{job="faunadb", instance="a"}', values: "0x30"}
      - {series: 'faunadb_coordinator_up{job="faunadb", instance="b"}', values: "1x30"}
    alert_rule_test:
      - alertname: FaunaDBCoordinatorUnreachable
        eval_time: 25m
        exp_alerts:
          - exp_labels: {job: faunadb, instance: a, severity: critical}
            exp_annotations:
              summary: "The query node a cannot reach the coordinator."
              description: "No failover is possible without etcd or ZooKeeper. Check its servers and the network."

  - interval: 1m
    input_series:
      - {series: 'faunadb_node_ledger_up{job="faunadb", instance="a"}', values: "0x30"}
      - {series: 'faunadb_node_ledger_up{job="faunadb", instance="b"}', values: "1x30"}
    alert_rule_test:
      - alertname: FaunaDBLedgerDown
        eval_time: 25m
        exp_alerts:
          - exp_labels: {job: faunadb, instance: a, severity: warning}
            exp_annotations:
              summary: "The ledger of a is not running."
              description: "History and proofs need one ledger for each shard. The node's log gives the reason."

  - interval: 1m
    input_series:
      - {series: 'faunadb_node_ledger_lag_seconds{job="faunadb", instance="a"}', values: "60x30"}
      - {series: 'faunadb_node_ledger_lag_seconds{job="faunadb", instance="b"}', values: "1x30"}
    alert_rule_test:
      - alertname: FaunaDBLedgerLag
        eval_time: 25m
        exp_alerts:
          - exp_labels: {job: faunadb, instance: a, severity: warning}
            exp_annotations:
              summary: "The ledger of a is more than 30 seconds behind."
              description: "Reads of the recent past may fail, and binlogs pile up. Give the node more processor time."

  - interval: 1m
    input_series:
      - {series: 'faunadb_archive_failing{job="faunadb", instance="a"}', values: "1x30"}
      - {series: 'faunadb_archive_failing{job="faunadb", instance="b"}', values: "0x30"}
    alert_rule_test:
      - alertname: FaunaDBArchiveFailing
        eval_time: 25m
        exp_alerts:
          - exp_labels: {job: faunadb, instance: a, severity: critical}
            exp_annotations:
              summary: "a cannot write its continuous backup."
              description: "New commits are in no backup. CALL fauna.archive_status() gives the reason."
