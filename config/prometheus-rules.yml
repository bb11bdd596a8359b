# Alerts for a cluster of Odradek. In prometheus.yml: rule_files: [prometheus-rules.yml]
# An alert is critical exactly if clients are refused or data is at risk: page for those. A rolling restart pages nobody.
# docs/operators/METRICS.md says what each metric is.
# Each runbook_url is a path in the package. To make it clickable, put the address of your copy of the manual before it.
groups:
  - name: odradek
    rules:
      # The other alerts need metrics, and a node that is down publishes none.
      - alert: KafkaAllNodesDown
        expr: (count(kafka_server_raft_metrics_current_epoch) or vector(0)) < 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No node of the cluster can be scraped"
          description: "All nodes are down, or Prometheus does not reach them. No other alert can fire."
          runbook_url: "docs/operators/TROUBLESHOOTING.md#kafkaallnodesdown"
      # The job is named as in docs/operators/METRICS.md.
      - alert: KafkaNodeDown
        expr: up{job=~"kafka|odradek"} < 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped"
          description: "The node is down, or Prometheus does not reach it."
          runbook_url: "docs/operators/TROUBLESHOOTING.md#kafkanodedown"
      # The time counts for each node alone, so that the nodes of a rolling restart do not add up.
      - alert: KafkaRedundancyLost
        expr: max by (node_id) (odradek_node_missing) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Node {{ $labels.node_id }} is down, and the cluster needs it"
          description: "Its partitions have one copy fewer, or the quorum is one failure from its end. odradek cluster status says which."
          runbook_url: "docs/operators/TROUBLESHOOTING.md#kafkaredundancylost"
      - alert: KafkaNodeDrainedForLong
        expr: max by (node_id) (odradek_node_drained_seconds) > 86400
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Node {{ $labels.node_id }} has been drained for {{ $value | humanizeDuration }}"
          description: "Other brokers lead its partitions, and their restarts may be refused. odradek node undrain ends the drain."
          runbook_url: "docs/operators/TROUBLESHOOTING.md#kafkanodedrainedforlong"
      # Separate controllers that are down publish nothing. The metadata log of the brokers then stands still.
      - alert: KafkaNoActiveController
        expr: >-
          sum(kafka_controller_kafkacontroller_activecontrollercount) != 1
          or (0 * count(kafka_server_raft_metrics_current_epoch)
          unless count(kafka_controller_kafkacontroller_activecontrollercount)
          unless max(changes(kafka_server_raft_metrics_high_watermark[90s])) > 0)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} nodes are the active controller, and one must be"
          description: "Topics cannot be changed, and partitions of a broker that fails get no leader."
          runbook_url: "docs/operators/TROUBLESHOOTING.md#kafkanoactivecontroller"
      - alert: KafkaPartitionsWithoutLeader
        expr: max(kafka_controller_kafkacontroller_offlinepartitionscount) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions have no leader: nobody can write to them or read them"
          description: "odradek cluster status names them. Start the brokers that have their replicas."
          runbook_url: "docs/operators/TROUBLESHOOTING.md#kafkapartitionswithoutleader"
      - alert: KafkaUnderMinIsr
        expr: sum(kafka_server_replicamanager_underminisrpartitioncount) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions have fewer replicas in sync than min.insync.replicas"
          description: "Producers with acks=all get NOT_ENOUGH_REPLICAS."
          runbook_url: "docs/operators/TROUBLESHOOTING.md#kafkaunderminisr"
      - alert: KafkaUnderReplicated
        expr: sum by (instance) (kafka_server_replicamanager_underreplicatedpartitions) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} partitions led by {{ $labels.instance }} lack followers in sync"
          description: "A broker is down, or slower than its leaders."
          runbook_url: "docs/operators/TROUBLESHOOTING.md#kafkaunderreplicated"
      - alert: KafkaUncleanElection
        expr: sum(increase(kafka_controller_controllerstats_uncleanleaderelections_total[10m])) > 0
        labels: { severity: critical }
        annotations:
          summary: "A partition got a leader that may lack records"
          description: "The log of the active controller names the partition. Records that only others had are lost."
          runbook_url: "docs/operators/TROUBLESHOOTING.md#kafkauncleanelection"
      - alert: KafkaLogDirectoryFailed
        expr: kafka_log_logmanager_offlinelogdirectorycount > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} log directories of {{ $labels.instance }} have failed"
          description: "Repair or replace the disk, and start the broker again."
          runbook_url: "docs/operators/TROUBLESHOOTING.md#kafkalogdirectoryfailed"
      - alert: KafkaHealingBlocked
        expr: sum by (act) (odradek_healing_open{state="blocked"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The cluster cannot heal itself: {{ $labels.act }}"
          description: "odradek why healing says what is blocked, and what to do."
          runbook_url: "docs/operators/TROUBLESHOOTING.md#kafkahealingblocked"
      # Routine acts, such as a single move of leaders away from an unhealthy broker, are counted in odradek_healing_routine_acts_total instead.
      - alert: KafkaHealedItself
        expr: sum by (act) (increase(odradek_healing_acts_total[1h])) > 0
        labels: { severity: info }
        annotations:
          summary: "The cluster has healed itself: {{ $labels.act }}"
          description: "Nothing is urgent, but a disk, a link or a machine has failed. odradek why healing has the evidence."
          runbook_url: "docs/operators/TROUBLESHOOTING.md#kafkahealeditself"
      - alert: KafkaDiskRefusesWrites
        expr: odradek_log_directory_refuses_writes > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.logDirectory }} of {{ $labels.instance }} is full, and refuses writes"
          description: "Producers get KAFKA_STORAGE_ERROR, and replicas fall behind. odradek why disk shows what takes the space."
          runbook_url: "docs/operators/TROUBLESHOOTING.md#kafkadiskrefuseswrites"
      - alert: KafkaDiskFull
        expr: odradek_log_directory_seconds_to_full < 86400
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.logDirectory }} of {{ $labels.instance }} is full in {{ $value | humanizeDuration }}"
          description: "The estimate uses the growth of the last hour. odradek log-dir replicas shows the largest replicas."
          runbook_url: "docs/operators/TROUBLESHOOTING.md#kafkadiskfull"
      - alert: KafkaDiskNearlyFull
        expr: odradek_log_directory_free_bytes / odradek_log_directory_total_bytes < 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.logDirectory }} of {{ $labels.instance }} has {{ $value | humanizePercentage }} left"
          description: "Producers are refused when less than log.dirs.min.free.bytes is free."
          runbook_url: "docs/operators/TROUBLESHOOTING.md#kafkadisknearlyfull"
      - alert: KafkaMemoryFull
        expr: odradek_memory_state_ratio >= 0.98
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The memory budget {{ $labels.budget }} of {{ $labels.instance }} is full"
          description: "New state of that kind is refused. odradek why memory says how to make room."
          runbook_url: "docs/operators/TROUBLESHOOTING.md#kafkamemoryfull"
      - alert: KafkaMemoryNearlyFull
        expr: odradek_memory_state_ratio >= 0.8 < 0.98
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The memory budget {{ $labels.budget }} of {{ $labels.instance }} is {{ $value | humanizePercentage }} full"
          description: "New state of that kind is refused when it is full. odradek why memory says how to make room."
          runbook_url: "docs/operators/TROUBLESHOOTING.md#kafkamemorynearlyfull"
      - alert: KafkaConnectionsNearlyFull
        expr: odradek_connections_ratio >= 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of the connections that it allows"
          description: "New clients are refused at the limit. odradek cluster status names the limit."
          runbook_url: "docs/operators/TROUBLESHOOTING.md#kafkaconnectionsnearlyfull"
      - alert: KafkaRecordsDamaged
        expr: odradek_damaged_offsets > 0 or odradek_healing_open{act="damage", state="blocked"} > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Records on {{ $labels.instance }} are corrupt or set aside, and are not repaired"
          description: "odradek why healing names the partitions and offsets, and says what to do."
          runbook_url: "docs/operators/TROUBLESHOOTING.md#kafkarecordsdamaged"
      - alert: KafkaGroupLag
        expr: max by (consumergroup, topic) (kafka_consumergroup_lag_seconds_max) > 600
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.consumergroup }} is {{ $value | humanizeDuration }} behind in {{ $labels.topic }}"
          description: "Its consumers are down, too few or too slow."
          runbook_url: "docs/operators/TROUBLESHOOTING.md#kafkagrouplag"
      - alert: KafkaTransactionOpenForLong
        expr: odradek_transaction_open_seconds_max > 3600
        labels: { severity: warning }
        annotations:
          summary: "A transaction has been open for {{ $value | humanizeDuration }}"
          description: "Consumers with isolation.level=read_committed wait for it. odradek_transaction_open_seconds names it."
          runbook_url: "docs/operators/TROUBLESHOOTING.md#kafkatransactionopenforlong"
      # Other Node programs publish this name too. A stall is one sample however long it is, so a percentile misses it.
      - alert: KafkaEventLoopBlocked
        expr: max_over_time(nodejs_eventloop_lag_max_seconds[2m]) > 0.5 and on (job, instance) odradek_build_info
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} responds {{ $value | humanizeDuration }} late"
          description: "The node needs more than one core, or its machine is too busy."
          runbook_url: "docs/operators/TROUBLESHOOTING.md#kafkaeventloopblocked"
      - alert: KafkaFailedLogins
        expr: sum by (instance, listener) (rate(kafka_server_socket_server_metrics_failed_authentication_total[5m])) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanize }} authentications a second fail at {{ $labels.listener }} of {{ $labels.instance }}"
          description: "A client has an old password or certificate, or somebody is guessing passwords. The log names the addresses."
          runbook_url: "docs/operators/TROUBLESHOOTING.md#kafkafailedlogins"
      - alert: KafkaCertificateExpired
        expr: odradek_certificate_days_left <= 0
        labels: { severity: critical }
        annotations:
          summary: "The certificate {{ $labels.subject }} at {{ $labels.listener }} of {{ $labels.instance }} has expired"
          description: "Clients and other nodes cannot open new connections. Replace it; odradek security renew makes new ones."
          runbook_url: "docs/operators/TROUBLESHOOTING.md#kafkacertificateexpired"
      - alert: KafkaCertificateExpires
        expr: odradek_certificate_days_left > 0 < 14
        labels: { severity: warning }
        annotations:
          summary: "The certificate {{ $labels.subject }} at {{ $labels.listener }} of {{ $labels.instance }} expires in {{ $value | humanize }} days"
          description: "Replace it; odradek security renew makes new ones. The node reads it without a restart."
          runbook_url: "docs/operators/TROUBLESHOOTING.md#kafkacertificateexpires"
      # Only brokers with tiered storage have the metrics of the following alerts.
      - alert: KafkaTierStoreFailing
        expr: odradek_tier_store_failing > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot use the store of its tier"
          description: "Old records may be unreadable, and the disks fill with uncopied segments. odradek why tier names the cause."
          runbook_url: "docs/operators/TROUBLESHOOTING.md#kafkatierstorefailing"
      - alert: KafkaTierCatalogLate
        expr: odradek_tier_catalog_late > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot follow __remote_log_metadata"
          description: "Copies, deletions and some remote reads wait for it. odradek why tier names the cause."
          runbook_url: "docs/operators/TROUBLESHOOTING.md#kafkatiercataloglate"
      - alert: KafkaTierPartitionsFailing
        expr: odradek_tier_failing_partitions > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.instance }} are not copied to the tier or not deleted there"
          description: "odradek why tier names them and the cause."
          runbook_url: "docs/operators/TROUBLESHOOTING.md#kafkatierpartitionsfailing"
      - alert: KafkaTierCopyLagGrows
        expr: deriv(kafka_server_brokertopicmetrics_remotecopylagbytes{topic=""}[30m]) > 1e6
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} copies {{ $value | humanize }}B/s less than it receives"
          description: "The store is slow, the copy quota is low, or remote.copy.lag.ms was raised."
          runbook_url: "docs/operators/TROUBLESHOOTING.md#kafkatiercopylaggrows"
      - alert: KafkaTierReadsFailing
        expr: rate(kafka_server_brokertopicmetrics_remotefetcherrors_total[5m]) > 0
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: "Reads from the tier fail on {{ $labels.instance }}"
          description: "The log of the broker names the missing or corrupt object, or the error of the store."
          runbook_url: "docs/operators/TROUBLESHOOTING.md#kafkatierreadsfailing"
      - alert: KafkaTierReadOnly
        expr: max(odradek_tier_read_only) > 0
        for: 1h
        labels: { severity: critical }
        annotations:
          summary: "The restored cluster has not taken its store over"
          description: "It copies no segments and makes no backups. odradek cluster take-over ends that state."
          runbook_url: "docs/operators/TROUBLESHOOTING.md#kafkatierreadonly"
      - alert: KafkaBackupKeepsLostRecords
        expr: max(odradek_backup_kept_states) > 0
        labels: { severity: critical }
        annotations:
          summary: "The cluster has lost committed records, and only the backup has them"
          description: "odradek why tier names the partitions, the time to restore, and the command that releases the records."
          runbook_url: "docs/operators/TROUBLESHOOTING.md#kafkabackupkeepslostrecords"
      - alert: KafkaTierFenced
        expr: odradek_tier_fenced > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The store of {{ $labels.instance }} names another owner"
          description: "The broker copies, deletes and backs up nothing, and its disks fill. odradek why tier says what to do."
          runbook_url: "docs/operators/TROUBLESHOOTING.md#kafkatierfenced"
      - alert: KafkaBackupTooOld
        expr: odradek_backup_age_seconds > 120
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "A restore would lose the last {{ $value | humanizeDuration }} of {{ $labels.instance }}"
          description: "odradek why tier names the cause."
          runbook_url: "docs/operators/TROUBLESHOOTING.md#kafkabackuptooold"
      # Only a cluster with a mirror has the metrics of the following alerts. No partition lags more than the checkpoint.
      # A first copy, or a mirror that catches up, raises no alert while its backlog shrinks.
      - alert: KafkaMirrorBehind
        expr: >-
          max by (mirror) (odradek_mirror_checkpoint_age_seconds) > 600
          unless sum by (mirror) (odradek_mirror_backlog_offsets) < sum by (mirror) (odradek_mirror_backlog_offsets offset 5m)
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The mirror {{ $labels.mirror }} is {{ $value | humanizeDuration }} behind, and is not catching up"
          description: "A failover could lose or repeat the records of that time. odradek mirror status names the cause."
          runbook_url: "docs/operators/TROUBLESHOOTING.md#kafkamirrorbehind"
      - alert: KafkaMirrorBlocked
        expr: sum by (mirror) (odradek_mirror_partitions{state=~"stopped|waiting"} or odradek_mirror_problems) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The mirror {{ $labels.mirror }} cannot copy everything"
          description: "A partition has stopped or waits, or a topic or group is left out. odradek mirror status says why."
          runbook_url: "docs/operators/TROUBLESHOOTING.md#kafkamirrorblocked"
