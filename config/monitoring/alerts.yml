# Alert rules for Prometheus. The annotation `action` is the first thing to do; `runbook_url` has the rest.
# Each cluster and each group needs its own job, whose name starts with "synod".
groups:
  - name: synod
    rules:
      - alert: SynodNodeDown
        expr: up{job=~"synod.*"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The node at {{ $labels.instance }} does not answer scrapes."
          action: "Read journalctl -u synod-node@NAME on that host, and start the node."
          runbook_url: "file:///usr/share/doc/synod/config/manual/operators/runbook.md#synodnodedown"
      - alert: SynodClusterDown
        expr: max by (job) (up{job=~"synod.*"}) == 0 or absent(up{job=~"synod.*"})
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: "No node answers scrapes, so no other alert can fire."
          action: "Run synod-ctl status. Start the nodes, or repair the way from Prometheus to them."
          runbook_url: "file:///usr/share/doc/synod/config/manual/operators/runbook.md#synodclusterdown"
      - alert: SynodCrashLoop
        expr: changes(synod_http_start_timestamp_seconds[30m]) > 3
        for: 0s
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} has restarted at least {{ $value }} times in 30 minutes."
          action: "Stop no other node. Read the end of the log of the previous process, and its exit status."
          runbook_url: "file:///usr/share/doc/synod/config/manual/operators/runbook.md#synodcrashloop"
      - alert: SynodNoMajority
        expr: synod_node_majority == 0
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: "Node {{ $labels.node }} reaches no majority, so its clients get errors."
          action: "Run synod-ctl status. Start or reconnect nodes until a majority runs."
          runbook_url: "file:///usr/share/doc/synod/config/manual/operators/runbook.md#synodnomajority"
      - alert: SynodNoLeader
        expr: synod_problem{code="no-leader"} == 1 and ignoring (code) synod_node_majority == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Node {{ $labels.node }} knows no active leader, so its writes wait."
          action: "Run synod-ctl status, and check that a node with a leader runs and reaches the others."
          runbook_url: "file:///usr/share/doc/synod/config/manual/operators/runbook.md#synodnoleader"
      - alert: SynodNoFailureLeft
        expr: synod_node_failures_tolerated == 0 and synod_node_majority == 1 and synod_node_acceptors >= 3
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} reports that one more failure would stop writes."
          action: "Stop no further node. Run synod-ctl status, and repair or replace the node that it names."
          runbook_url: "file:///usr/share/doc/synod/config/manual/operators/runbook.md#synodnofailureleft"
      - alert: SynodNotReady
        expr: synod_node_ready == 0 unless synod_node_majority == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} serves no clients."
          action: "Read the reason at /readyz of that node."
          runbook_url: "file:///usr/share/doc/synod/config/manual/operators/runbook.md#synodnotready"
      - alert: SynodReplicaLags
        expr: synod_replica_missing_slots > 0 and synod_node_ready == 0 and synod_node_majority == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The replica of node {{ $labels.node }} lacks {{ $value }} slots."
          action: "Check whether the number falls. If it does not, read the log of that node."
          runbook_url: "file:///usr/share/doc/synod/config/manual/operators/runbook.md#synodreplicalags"
      - alert: SynodDiskFull
        expr: synod_acceptor_full == 1
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: "The disk of node {{ $labels.node }} is full, so its acceptor does not vote."
          action: "Free space or enlarge the disk. Delete nothing in the data directory."
          runbook_url: "file:///usr/share/doc/synod/config/manual/operators/runbook.md#synoddiskfull"
      - alert: SynodDiskFillsUp
        expr: >-
          predict_linear(synod_acceptor_disk_free_bytes[1h], 4 * 3600) < synod_acceptor_disk_reserve_bytes
          and synod_acceptor_full == 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The disk of node {{ $labels.node }} will be full within four hours."
          action: "Run synod-ctl status to see whether log truncation waits for a replica. Otherwise enlarge the disk."
          runbook_url: "file:///usr/share/doc/synod/config/manual/operators/runbook.md#synoddiskfillsup"
      - alert: SynodSlowDisk
        expr: avg_over_time(synod_acceptor_disk_latency_seconds[2m]) > 0.1
        for: 4m # Longer than the range, so that a single stall raises no alert.
        labels: {severity: warning}
        annotations:
          summary: "The disk of node {{ $labels.node }} needs {{ $value | humanizeDuration }} for a sync."
          action: "Stop no node with a fast disk. Check the health, the load and the I/O limits of the slow disk."
          runbook_url: "file:///usr/share/doc/synod/config/manual/operators/runbook.md#synodslowdisk"
      - alert: SynodStoreFull
        expr: synod_problem{code="store-full"} == 1
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: "The store is full on node {{ $labels.node }}, so commands that add data fail."
          action: "Delete keys, or raise the limit with CONFIG SET maxmemory if all replicas have the memory."
          runbook_url: "file:///usr/share/doc/synod/config/manual/operators/runbook.md#synodstorefull"
      - alert: SynodStoreNearlyFull
        expr: synod_state_machine_store_bytes / synod_state_machine_store_limit_bytes > 0.9 <= 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The store has used {{ $value | humanizePercentage }} of its limit on node {{ $labels.node }}."
          action: "Check the free memory of all replicas, and then raise the limit with CONFIG SET maxmemory."
          runbook_url: "file:///usr/share/doc/synod/config/manual/operators/runbook.md#synodstorenearlyfull"
      - alert: SynodMemoryLow
        expr: max_over_time(synod_problem{code="memory-low"}[5m]) == 1 # Stays while the kernel kills the node repeatedly.
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: "Node {{ $labels.node }} is close to its memory limit, so the kernel may kill it."
          action: "Add memory to all replicas, or lower maxmemory and delete keys."
          runbook_url: "file:///usr/share/doc/synod/config/manual/operators/runbook.md#synodmemorylow"
      - alert: SynodCertificateExpires
        expr: synod_process_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A certificate of node {{ $labels.node }} expires within 14 days, or has expired."
          action: "Replace the file that synod-ctl status names. The node reloads it without a restart."
          runbook_url: "file:///usr/share/doc/synod/config/manual/operators/runbook.md#synodcertificateexpires"
      - alert: SynodBackupIsOld
        expr: time() - max by (job) (synod_node_last_backup_timestamp_seconds) > 36 * 3600
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The cluster has no backup from the last 36 hours."
          action: "Read journalctl -u synod-backup, and take a backup with synod-ctl backup."
          runbook_url: "file:///usr/share/doc/synod/config/manual/operators/runbook.md#synodbackupisold"
      - alert: SynodFrequentElections
        expr: sum by (job) (increase(synod_leader_elections_total[10m])) > 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The cluster has had more than 10 elections in 10 minutes."
          action: "Read the causes of the elections in the logs. Check synod_process_loop_pause_seconds and the network."
          runbook_url: "file:///usr/share/doc/synod/config/manual/operators/runbook.md#synodfrequentelections"
      - alert: SynodSlowWrites
        expr: histogram_quantile(0.99, rate(synod_gateway_write_duration_seconds_bucket[5m])) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "One write in a hundred takes more than 0.5 s on node {{ $labels.node }}."
          action: "Compare the stages of a write on the dashboard, starting with the disk syncs."
          runbook_url: "file:///usr/share/doc/synod/config/manual/operators/runbook.md#synodslowwrites"
      - alert: SynodTooManyClients
        expr: synod_gateway_clients / synod_gateway_clients_limit > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} has nearly as many clients as it accepts."
          action: "Look for leaked connections with CLIENT LIST, or raise max-clients of [gateway]."
          runbook_url: "file:///usr/share/doc/synod/config/manual/operators/runbook.md#synodtoomanyclients"
      - alert: SynodFailedLogins
        expr: increase(synod_gateway_failed_logins_total[5m]) > 20 or increase(synod_http_failed_logins_total[5m]) > 20
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Logins keep failing on node {{ $labels.node }}."
          action: "Read the addresses and user names in the log of that node."
          runbook_url: "file:///usr/share/doc/synod/config/manual/operators/runbook.md#synodfailedlogins"
      - alert: SynodNodeReplaced
        expr: max by (job) (increase(synod_node_replacements_total[1h])) > 0
        for: 0s
        labels: {severity: warning}
        annotations:
          summary: "A node has lost its data directory, and was replaced."
          action: "Search the logs for 'was replaced'. Check that the disk of that node works and is mounted."
          runbook_url: "file:///usr/share/doc/synod/config/manual/operators/runbook.md#synodnodereplaced"
      - alert: SynodDiskDamage
        expr: >-
          (synod_acceptor_damaged_ranges > 0
          unless synod_acceptor_damaged_ranges == synod_acceptor_damaged_ranges offset 1h)
          or (synod_replica_snapshots_damaged_total > 0
          unless synod_replica_snapshots_damaged_total == synod_replica_snapshots_damaged_total offset 1h)
        for: 0s
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} has found damage in its log or in a snapshot."
          action: "The node repairs itself. Check its disk, and replace the disk if this happens again."
          runbook_url: "file:///usr/share/doc/synod/config/manual/operators/runbook.md#synoddiskdamage"
      - alert: SynodCommandInterrupted
        expr: time() - max by (job, command) (synod_replica_last_interrupted_command_timestamp_seconds) < 3600
        for: 0s
        labels: {severity: warning}
        annotations:
          summary: "The command {{ $labels.command }} has stopped every replica, and has failed."
          action: "Stop the client that sends it, because each further one restarts all nodes. Give the logs to its author."
          runbook_url: "file:///usr/share/doc/synod/config/manual/operators/runbook.md#synodcommandinterrupted"
      - alert: SynodDataAtRisk
        expr: synod_problem{code=~"older-copy-voted|replica-quarantined|states-differ"} == 1
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: "Node {{ $labels.node }} reports {{ $labels.code }}, so some data may be wrong."
          action: "Keep all data directories. Run synod-ctl status, and follow the runbook for that code."
          runbook_url: "file:///usr/share/doc/synod/config/manual/operators/runbook.md#synoddataatrisk"
      - alert: SynodProblem
        expr: >-
          synod_problem{code!~"no-majority|no-leader|replica-behind|disk-full|store-full|memory-low|certificate-expires",
          code!~"older-copy-voted|replica-quarantined|states-differ"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} reports {{ $labels.code }}."
          action: "Run synod-ctl status, and follow the runbook for that code."
          runbook_url: "file:///usr/share/doc/synod/config/manual/operators/runbook.md#synodproblem"
