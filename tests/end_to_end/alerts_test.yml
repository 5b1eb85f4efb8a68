# Tests of config/monitoring/alerts.yml, for `promtool test rules`. Series have one value per minute. In each test no alert fires at
# the first time, and only the named one at the second.
rule_files: [../../config/monitoring/alerts.yml]
evaluation_interval: 1m
tests:
  - name: SynodNodeDown
    interval: 1m
    input_series:
      - {series: 'up{job="synod",node="a"}', values: 1+0x9 0+0x200}
      - {series: 'up{job="synod",node="b"}', values: 1+0x210}
    promql_expr_test:
      - {expr: &firing 'count by (alertname) (ALERTS{alertstate="firing",alertname!="SynodClusterDown"})', eval_time: 10m, exp_samples: []}
      - {expr: *firing, eval_time: 11m, exp_samples: [{labels: '{alertname="SynodNodeDown"}', value: 1}]}
  - name: SynodClusterDown # Another group keeps running.
    interval: 1m
    input_series:
      - {series: 'up{job="synod-1",node="a"}', values: 1+0x210}
      - {series: 'up{job="synod",node="a"}', values: 1+0x9 0+0x200}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{severity="critical"})', eval_time: 9m, exp_samples: []}
      - {expr: 'count by (alertname) (ALERTS{severity="critical"})', eval_time: 11m, exp_samples: [{labels: '{alertname="SynodClusterDown"}', value: 1}]}
  - name: SynodCrashLoop # Three restarts raise no alert. Later, every second scrape fails.
    interval: 1m
    input_series:
      - {series: 'synod_http_start_timestamp_seconds{job="synod",node="a"}', values: 1 2 3 4+0x36 5 stale 6 stale 7 stale 8 stale 9+0x60}
      - {series: 'synod_http_start_timestamp_seconds{job="synod",node="b"}', values: 1 2 3 4+0x100}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - {expr: *firing, eval_time: 46m, exp_samples: [{labels: '{alertname="SynodCrashLoop"}', value: 1}]}
      - {expr: *firing, eval_time: 47m, exp_samples: [{labels: '{alertname="SynodCrashLoop"}', value: 1}]}
      - {expr: *firing, eval_time: 75m, exp_samples: []}
  - name: SynodNoMajority
    interval: 1m
    input_series:
      - {series: 'synod_node_majority{job="synod",node="a"}', values: 1+0x9 0+0x200}
      - {series: 'synod_node_ready{job="synod",node="a"}', values: 1+0x9 0+0x200}
      - {series: 'synod_node_failures_tolerated{job="synod",node="a"}', values: 1+0x9 0+0x200}
      - {series: 'synod_node_acceptors{job="synod",node="a"}', values: 3+0x210}
      - {series: 'synod_problem{job="synod",node="a",code="no-leader"}', values: 0+0x9 1+0x200}
      - {series: 'synod_problem{job="synod",node="a",code="no-majority"}', values: 0+0x9 1+0x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - {expr: *firing, eval_time: 30m, exp_samples: [{labels: '{alertname="SynodNoMajority"}', value: 1}]}
  - name: SynodNoLeader
    interval: 1m
    input_series:
      - {series: 'synod_node_majority{job="synod",node="a"}', values: 1+0x210}
      - {series: 'synod_problem{job="synod",node="a",code="no-leader"}', values: 0+0x9 1+0x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - {expr: *firing, eval_time: 11m, exp_samples: [{labels: '{alertname="SynodNoLeader"}', value: 1}]}
  - name: SynodNoFailureLeft
    interval: 1m
    input_series:
      - {series: 'synod_node_majority{job="synod",node="a"}', values: 1+0x210}
      - {series: 'synod_node_failures_tolerated{job="synod",node="a"}', values: 1+0x9 0+0x200}
      - {series: 'synod_node_acceptors{job="synod",node="a"}', values: 3+0x210}
    promql_expr_test:
      - {expr: *firing, eval_time: 12m, exp_samples: []}
      - {expr: *firing, eval_time: 13m, exp_samples: [{labels: '{alertname="SynodNoFailureLeft"}', value: 1}]}
  - name: SynodNotReady
    interval: 1m
    input_series:
      - {series: 'synod_node_ready{job="synod",node="a"}', values: 1+0x9 0+0x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 19m, exp_samples: []}
      - {expr: *firing, eval_time: 20m, exp_samples: [{labels: '{alertname="SynodNotReady"}', value: 1}]}
  - name: SynodReplicaLags
    interval: 1m
    input_series:
      - {series: 'synod_node_majority{job="synod",node="a"}', values: 1+0x210}
      - {series: 'synod_node_ready{job="synod",node="a"}', values: 1+0x9 0+0x200}
      - {series: 'synod_replica_missing_slots{job="synod",node="a"}', values: 3+0x210}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - {expr: *firing, eval_time: 11m, exp_samples: [{labels: '{alertname="SynodReplicaLags"}', value: 1}]}
  - name: SynodDiskFull
    interval: 1m
    input_series:
      - {series: 'synod_acceptor_full{job="synod",node="a"}', values: 0+0x9 1+0x200}
      - {series: 'synod_problem{job="synod",node="a",code="disk-full"}', values: 0+0x9 1+0x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - {expr: *firing, eval_time: 20m, exp_samples: [{labels: '{alertname="SynodDiskFull"}', value: 1}]}
  - name: SynodDiskFillsUp
    interval: 1m
    input_series:
      - {series: 'synod_acceptor_full{job="synod",node="a"}', values: 0+0x210}
      - {series: 'synod_acceptor_disk_free_bytes{job="synod",node="a"}', values: 10000+0x59 10000-50x150}
      - {series: 'synod_acceptor_disk_reserve_bytes{job="synod",node="a"}', values: 100+0x210}
    promql_expr_test:
      - {expr: *firing, eval_time: 80m, exp_samples: []}
      - {expr: *firing, eval_time: 150m, exp_samples: [{labels: '{alertname="SynodDiskFillsUp"}', value: 1}]}
  - name: SynodSlowDisk # A single stall raises no alert, and a single fast sync does not delay it.
    interval: 1m
    input_series:
      - {series: 'synod_acceptor_disk_latency_seconds{job="synod",node="a"}', values: 0.001 9 0.001+0x7 0.65 0.65 0.001 0.65+0x6 0.001+0x20}
      - {series: 'synod_acceptor_disk_latency_seconds{job="synod",node="b"}', values: 0.09+0x40}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing",alertname="SynodSlowDisk"}[13m])', eval_time: 13m, exp_samples: []}
      - {expr: *firing, eval_time: 14m, exp_samples: [{labels: '{alertname="SynodSlowDisk"}', value: 1}]}
      - {expr: *firing, eval_time: 23m, exp_samples: []}
  - name: SynodStoreFull
    interval: 1m
    input_series:
      - {series: 'synod_problem{job="synod",node="a",code="store-full"}', values: 0+0x9 1+0x200}
      - {series: 'synod_state_machine_store_bytes{job="synod",node="a"}', values: 50+0x9 101+0x200}
      - {series: 'synod_state_machine_store_limit_bytes{job="synod",node="a"}', values: 100+0x210}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - {expr: *firing, eval_time: 20m, exp_samples: [{labels: '{alertname="SynodStoreFull"}', value: 1}]}
  - name: SynodStoreNearlyFull
    interval: 1m
    input_series:
      - {series: 'synod_state_machine_store_bytes{job="synod",node="a"}', values: 90+0x9 91+0x200}
      - {series: 'synod_state_machine_store_limit_bytes{job="synod",node="a"}', values: 100+0x210}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m, exp_samples: []}
      - {expr: *firing, eval_time: 15m, exp_samples: [{labels: '{alertname="SynodStoreNearlyFull"}', value: 1}]}
  - name: SynodMemoryLow
    interval: 1m
    input_series:
      - {series: 'synod_problem{job="synod",node="a",code="memory-low"}', values: 0+0x9 1+0x10 stale 0+0x100}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - {expr: *firing, eval_time: 20m, exp_samples: [{labels: '{alertname="SynodMemoryLow"}', value: 1}]}
      - {expr: *firing, eval_time: 23m, exp_samples: [{labels: '{alertname="SynodMemoryLow"}', value: 1}]}
      - {expr: *firing, eval_time: 30m, exp_samples: []}
  - name: SynodCertificateExpires
    interval: 1m
    input_series:
      - {series: 'synod_process_certificate_expiry_timestamp_seconds{job="synod",node="a"}', values: 1210200+0x210}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m, exp_samples: []}
      - {expr: *firing, eval_time: 16m, exp_samples: [{labels: '{alertname="SynodCertificateExpires"}', value: 1}]}
  - name: SynodBackupIsOld
    interval: 1m
    input_series:
      - {series: 'synod_node_last_backup_timestamp_seconds{job="synod",node="a"}', values: -129000+0x210}
    promql_expr_test:
      - {expr: *firing, eval_time: 69m, exp_samples: []}
      - {expr: *firing, eval_time: 71m, exp_samples: [{labels: '{alertname="SynodBackupIsOld"}', value: 1}]}
  - name: SynodFrequentElections
    interval: 1m
    input_series:
      - {series: 'synod_leader_elections_total{job="synod",node="a"}', values: 0+1x29 30+2x100}
    promql_expr_test:
      - {expr: *firing, eval_time: 30m, exp_samples: []}
      - {expr: *firing, eval_time: 45m, exp_samples: [{labels: '{alertname="SynodFrequentElections"}', value: 1}]}
  - name: SynodSlowWrites
    interval: 1m
    input_series:
      - {series: 'synod_gateway_write_duration_seconds_bucket{job="synod",node="a",le="0.5"}', values: 0+100x100}
      - {series: 'synod_gateway_write_duration_seconds_bucket{job="synod",node="a",le="1"}', values: 0+100x29 3000+110x70}
      - {series: 'synod_gateway_write_duration_seconds_bucket{job="synod",node="a",le="+Inf"}', values: 0+100x29 3000+110x70}
    promql_expr_test:
      - {expr: *firing, eval_time: 30m, exp_samples: []}
      - {expr: *firing, eval_time: 45m, exp_samples: [{labels: '{alertname="SynodSlowWrites"}', value: 1}]}
  - name: SynodTooManyClients
    interval: 1m
    input_series:
      - {series: 'synod_gateway_clients{job="synod",node="a"}', values: 90+0x9 91+0x200}
      - {series: 'synod_gateway_clients_limit{job="synod",node="a"}', values: 100+0x210}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m, exp_samples: []}
      - {expr: *firing, eval_time: 15m, exp_samples: [{labels: '{alertname="SynodTooManyClients"}', value: 1}]}
  - name: SynodFailedLogins
    interval: 1m
    input_series:
      - {series: 'synod_gateway_failed_logins_total{job="synod",node="a"}', values: 0+1x29 30+10x100}
    promql_expr_test:
      - {expr: *firing, eval_time: 30m, exp_samples: []}
      - {expr: *firing, eval_time: 45m, exp_samples: [{labels: '{alertname="SynodFailedLogins"}', value: 1}]}
  - name: SynodNodeReplaced
    interval: 1m
    input_series:
      - {series: 'synod_node_replacements_total{job="synod",node="a"}', values: 0+0x9 1+0x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - {expr: *firing, eval_time: 11m, exp_samples: [{labels: '{alertname="SynodNodeReplaced"}', value: 1}]}
      - {expr: *firing, eval_time: 75m, exp_samples: []}
  - name: SynodDiskDamage
    interval: 1m
    input_series:
      - {series: 'synod_acceptor_damaged_ranges{job="synod",node="a"}', values: 0+0x9 1+0x200}
      - {series: 'synod_replica_snapshots_damaged_total{job="synod",node="a"}', values: 0+0x99 1+0x110}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - {expr: *firing, eval_time: 20m, exp_samples: [{labels: '{alertname="SynodDiskDamage"}', value: 1}]}
      - {expr: *firing, eval_time: 90m, exp_samples: []}
      - {expr: *firing, eval_time: 110m, exp_samples: [{labels: '{alertname="SynodDiskDamage"}', value: 1}]}
  - name: SynodCommandInterrupted # The failure is at 10m. The series starts later, because the nodes have restarted.
    interval: 1m
    input_series:
      - {series: 'synod_replica_last_interrupted_command_timestamp_seconds{job="synod",node="a",command="add"}', values: _x11 600+0x200}
      - {series: 'synod_replica_last_interrupted_command_timestamp_seconds{job="synod",node="b",command="add"}', values: _x11 600+0x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - {expr: 'count by (command) (ALERTS{alertname="SynodCommandInterrupted"})', eval_time: 12m, exp_samples: [{labels: '{command="add"}', value: 1}]}
      - {expr: *firing, eval_time: 71m, exp_samples: []}
  - name: SynodDataAtRisk
    interval: 1m
    input_series:
      - {series: 'synod_problem{job="synod",node="a",code="states-differ"}', values: 0+0x9 1+0x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - {expr: *firing, eval_time: 20m, exp_samples: [{labels: '{alertname="SynodDataAtRisk"}', value: 1}]}
  - name: SynodProblem
    interval: 1m
    input_series:
      - {series: 'synod_problem{job="synod",node="a",code="truncation-blocked"}', values: 0+0x9 1+0x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m, exp_samples: []}
      - {expr: *firing, eval_time: 15m, exp_samples: [{labels: '{alertname="SynodProblem"}', value: 1}]}
