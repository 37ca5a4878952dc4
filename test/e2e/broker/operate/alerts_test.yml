# SPDX-License-Identifier: Apache-2.0
#
# For `promtool test rules`: each alert fires when it should, and is silent in a harmless case.
# test_broker_alerts.py adds the rules, the descriptions, and the tests of rules that read findings.
tests:
  - name: one broker vanishes from the targets, and then the other
    interval: 1m
    input_series:
      - series: 'reeve_broker_ready{job="k",instance="a"}'
        values: 1 stale
      - series: 'reeve_broker_ready{job="k",instance="b"}'
        values: 1x5 stale
    alert_rule_test:
      - {eval_time: 5m, alertname: ReeveClusterDown}
      - eval_time: 7m
        alertname: ReeveClusterDown
        exp_alerts:
          - exp_labels: {job: k, severity: critical}
            exp_annotations:
              summary: No broker of k is ready

  - name: a rolling restart takes 40 minutes
    interval: 1m
    input_series:
      - series: 'kafka_server_replicamanager_underreplicatedpartitions{job="k",instance="a"}'
        values: 5x40
      - series: 'reeve_broker_isr_departures_total{job="k",instance="a"}'
        values: 0+5x40
      - series: 'kafka_network_requestmetrics_requests_total{job="k",instance="b",request="Fetch"}'
        values: 9x7 1x32
      - series: 'kafka_network_requestmetrics_requests_total{job="k",instance="c",request="Fetch"}'
        values: 9x24 1x15
    alert_rule_test:
      - {eval_time: 20m, alertname: ReevePartitionsUnderReplicated}
      - {eval_time: 40m, alertname: ReevePartitionsUnderReplicated}
      - {eval_time: 40m, alertname: ReeveIsrKeepsShrinking}

  - name: a node stays down, another only restarts, and other jobs do not count
    interval: 1m
    input_series:
      - series: 'up{job="k",instance="a"}'
        values: 1 0x90
      - series: 'up{job="k",instance="b"}'
        values: 1x5 0 0 1x83
      - series: 'up{job="web",instance="a"}'
        values: 0x90
      - series: 'reeve_broker_failed_logins_total{job="k",instance="a"}'
        values: '0'
    alert_rule_test:
      - {eval_time: 4m, alertname: ReeveNodeDown}
      - eval_time: 9m
        alertname: ReeveNodeDown
        exp_alerts:
          - exp_labels: {job: k, instance: a, severity: warning}
            exp_annotations:
              summary: a does not answer
      - eval_time: 90m
        alertname: ReeveNodeDown
        exp_alerts:
          - exp_labels: {job: k, instance: a, severity: warning}
            exp_annotations:
              summary: a does not answer

  - name: a broker dies, and later the controllers are away
    interval: 1m
    input_series:
      - series: 'reeve_broker_suspicions_total{job="k",instance="a",evidence="gone"}'
        values: 0x4 1x30
      - series: 'reeve_broker_suspicions_total{job="k",instance="a",evidence="cut_off"}'
        values: 0x20 1x10
    alert_rule_test:
      - {eval_time: 4m, alertname: ReeveBrokerFailed}
      - eval_time: 5m
        alertname: ReeveBrokerFailed
        exp_alerts:
          - exp_labels: {job: k, severity: warning}
            exp_annotations:
              summary: A broker of k has died or hung in the last 10 minutes
      - {eval_time: 25m, alertname: ReeveBrokerFailed}

  - name: a start does not end
    interval: 1m
    input_series:
      - series: 'reeve_broker_ready{job="k",instance="a"}'
        values: 0x20
      - series: 'reeve_broker_ready{job="k",instance="b"}'
        values: 0x9 1x10
    alert_rule_test:
      - {eval_time: 9m, alertname: ReeveBrokerNotReady}
      - eval_time: 16m
        alertname: ReeveBrokerNotReady
        exp_alerts:
          - exp_labels: {job: k, instance: a, severity: warning}
            exp_annotations:
              summary: a is not ready

  - name: first one node knows no leader, and then none does
    interval: 1m
    input_series:
      - series: 'reeve_broker_quorum_leader{job="k",instance="a"}'
        values: -1+0x10
      - series: 'reeve_broker_quorum_leader{job="k",instance="b"}'
        values: 0x4 -1+0x5
    alert_rule_test:
      - {eval_time: 4m, alertname: ReeveQuorumHasNoLeader}
      - eval_time: 7m
        alertname: ReeveQuorumHasNoLeader
        exp_alerts:
          - exp_labels: {job: k, severity: critical}
            exp_annotations:
              summary: The controllers of k have no leader

  - name: a voter stays away
    interval: 1m
    input_series:
      - series: 'reeve_broker_quorum_live_voters{job="k",instance="a"}'
        values: 3x4 2x10
      - series: 'reeve_broker_quorum_voters{job="k",instance="a"}'
        values: 3x15
      - series: 'reeve_broker_quorum_voters{job="k",instance="b"}'
        values: 3x15
    alert_rule_test:
      - {eval_time: 7m, alertname: ReeveQuorumLacksVoter}
      - eval_time: 11m
        alertname: ReeveQuorumLacksVoter
        exp_alerts:
          - exp_labels: {job: k, instance: a, severity: warning}
            exp_annotations:
              summary: A voter of k does not follow the leader

  - name: a controller returns from before a restore
    interval: 1m
    input_series:
      - series: 'reeve_broker_quorum_excluded{job="k",instance="a"}'
        values: 0x4 1x4
    alert_rule_test:
      - {eval_time: 3m, alertname: ReeveControllerHasAnotherHistory}
      - eval_time: 6m
        alertname: ReeveControllerHasAnotherHistory
        exp_alerts:
          - exp_labels: {job: k, instance: a, severity: critical}
            exp_annotations:
              summary: a stays out, because k has another history

  - name: a rolling restart is fine, but an election each minute is not
    interval: 1m
    input_series:
      - series: 'reeve_broker_quorum_epoch{job="k",instance="a"}'
        values: 1 2 3 4x20 5+1x10
    alert_rule_test:
      - {eval_time: 10m, alertname: ReeveQuorumElectsOften}
      - eval_time: 32m
        alertname: ReeveQuorumElectsOften
        exp_alerts:
          - exp_labels: {job: k, severity: warning}
            exp_annotations:
              summary: The controllers of k keep changing their leader

  - name: the controller is cut off and replaced, and then its successor is cut off
    interval: 1m
    input_series:
      - series: 'kafka_controller_kafkacontroller_activecontrollercount{job="k",instance="a"}'
        values: 1x12
      - series: 'reeve_broker_coordination_connected{job="k",instance="a"}'
        values: 1 0x11
      - series: 'kafka_controller_kafkacontroller_activecontrollercount{job="k",instance="b"}'
        values: 0 1x11
      - series: 'reeve_broker_coordination_connected{job="k",instance="b"}'
        values: 1x5 0x6
    alert_rule_test:
      - {eval_time: 5m, alertname: ReeveNoController}
      - eval_time: 8m
        alertname: ReeveNoController
        exp_alerts:
          - exp_labels: {job: k, severity: critical}
            exp_annotations:
              summary: k does not have exactly one active controller

  - name: Apache Kafka controls, and then its controllers are lost
    interval: 1m
    input_series:
      - series: 'kafka_controller_kafkacontroller_activecontrollercount{job="k",instance="a"}'
        values: 0x12
      - series: 'reeve_broker_kafka_controls{job="k",instance="a"}'
        values: 1x12
      - series: 'reeve_broker_coordination_connected{job="k",instance="a"}'
        values: 1x5 0x6
    alert_rule_test:
      - {eval_time: 5m, alertname: ReeveNoController}
      - eval_time: 8m
        alertname: ReeveNoController
        exp_alerts:
          - exp_labels: {job: k, severity: critical}
            exp_annotations:
              summary: k does not have exactly one active controller

  - name: one broker is cut off, and then all are
    interval: 1m
    input_series:
      - series: 'reeve_broker_coordination_connected{job="k",instance="a"}'
        values: 0x10
      - series: 'reeve_broker_coordination_connected{job="k",instance="b"}'
        values: 1x4 0x5
    alert_rule_test:
      - eval_time: 3m
        alertname: ReeveBrokerCutOff
        exp_alerts:
          - exp_labels: {job: k, instance: a, severity: warning}
            exp_annotations:
              summary: a does not reach the metadata, but other brokers do
      - {eval_time: 8m, alertname: ReeveBrokerCutOff}

  - name: a failover is fine, a partition counts once, and a broker that is cut off has no say
    interval: 1m
    input_series:
      - series: 'reeve_broker_ready{job="k",instance="a"}'
        values: 1x9
      - series: 'reeve_broker_ready{job="k",instance="b"}'
        values: 1x9
      - series: 'reeve_broker_ready{job="k",instance="c"}'
        values: 0x9
      - series: 'reeve_broker_leaderless_partitions{job="k",instance="c"}'
        values: 50x9
      - series: 'reeve_broker_leaderless_partitions{job="k",instance="a"}'
        values: 0 9 0 0 2x5
      - series: 'reeve_broker_leaderless_partitions{job="k",instance="b"}'
        values: 0 9 0 0 2x5
    alert_rule_test:
      - {eval_time: 1m, alertname: ReevePartitionsWithoutLeader}
      - eval_time: 6m
        alertname: ReevePartitionsWithoutLeader
        exp_alerts:
          - exp_labels: {job: k, severity: critical}
            exp_annotations:
              summary: 2 partitions of k have no leader

  - name: each leader counts its own partitions
    interval: 1m
    input_series:
      - series: 'kafka_server_replicamanager_underminisrpartitioncount{job="k",instance="a"}'
        values: 0x3 2x5
      - series: 'kafka_server_replicamanager_underminisrpartitioncount{job="k",instance="b"}'
        values: 0x3 1x5
    alert_rule_test:
      - {eval_time: 3m, alertname: ReevePartitionsBelowMinIsr}
      - eval_time: 6m
        alertname: ReevePartitionsBelowMinIsr
        exp_alerts:
          - exp_labels: {job: k, severity: critical}
            exp_annotations:
              summary: 3 partitions of k are below min.insync.replicas

  - name: a restart is fine, but a lasting lack is not
    interval: 1m
    input_series:
      - series: 'kafka_server_replicamanager_underreplicatedpartitions{job="k",instance="a"}'
        values: 5x9 0 4x20
    alert_rule_test:
      - {eval_time: 9m, alertname: ReevePartitionsUnderReplicated}
      - eval_time: 27m
        alertname: ReevePartitionsUnderReplicated
        exp_alerts:
          - exp_labels: {job: k, severity: warning}
            exp_annotations:
              summary: 4 partitions of k lack a replica in their ISR

  - name: one large shrink is fine, but lasting small ones are not
    interval: 1m
    input_series:
      - series: 'reeve_broker_isr_departures_total{job="k",instance="a"}'
        values: 0 500x40 501+1x40
    alert_rule_test:
      - {eval_time: 35m, alertname: ReeveIsrKeepsShrinking}
      - eval_time: 80m
        alertname: ReeveIsrKeepsShrinking
        exp_alerts:
          - exp_labels: {job: k, severity: warning}
            exp_annotations:
              summary: Replicas of k keep leaving the ISR

  - name: a replica is damaged
    interval: 1m
    input_series:
      - series: 'kafka_server_replicamanager_offlinereplicacount{job="k",instance="a"}'
        values: 0x12
      - series: 'reeve_broker_damaged_replicas{job="k",instance="a"}'
        values: 0x4 1x7
    alert_rule_test:
      - {eval_time: 4m, alertname: ReeveReplicasUnusable}
      - eval_time: 11m
        alertname: ReeveReplicasUnusable
        exp_alerts:
          - exp_labels: {job: k, instance: a, severity: warning}
            exp_annotations:
              summary: a has replicas that are offline or damaged

  - name: records are intact nowhere, are given up, and the loss is acknowledged
    interval: 1m
    input_series:
      - series: 'reeve_broker_unrepairable_replicas{job="k",instance="a"}'
        values: 1x3 0x8
      - series: 'reeve_broker_unacknowledged_losses{job="k",instance="a"}'
        values: 0x3 1x3 0x4
    alert_rule_test:
      - eval_time: 2m
        alertname: ReeveRecordsUnreadable
        exp_alerts:
          - exp_labels: {job: k, severity: critical}
            exp_annotations:
              summary: No replica in k has an intact copy of some records
      - {eval_time: 6m, alertname: ReeveRecordsUnreadable}
      - eval_time: 6m
        alertname: ReeveRecordsLost
        exp_alerts:
          - exp_labels: {job: k, severity: critical}
            exp_annotations:
              summary: k has or may have lost acknowledged records
      - {eval_time: 9m, alertname: ReeveRecordsLost}

  - name: a directory is full, and later one fails
    interval: 1m
    input_series:
      - series: 'kafka_log_logmanager_offlinelogdirectorycount{job="k",instance="a"}'
        values: 0 0 0 1
      - series: 'reeve_broker_full_log_directories{job="k",instance="a"}'
        values: 0 1 0 0
    alert_rule_test:
      - eval_time: 1m
        alertname: ReeveLogDirectoryUnusable
        exp_alerts:
          - exp_labels: {job: k, instance: a, severity: critical}
            exp_annotations:
              summary: A log directory of a is full or has failed
      - {eval_time: 2m, alertname: ReeveLogDirectoryUnusable}
      - eval_time: 3m
        alertname: ReeveLogDirectoryUnusable
        exp_alerts:
          - exp_labels: {job: k, instance: a, severity: critical}
            exp_annotations:
              summary: A log directory of a is full or has failed

  - name: the free space falls below a tenth
    interval: 1m
    input_series:
      - series: 'reeve_broker_disk_free_bytes{job="k",instance="a",dir="/d"}'
        values: 11x9 9x9
      - series: 'reeve_broker_disk_size_bytes{job="k",instance="a",dir="/d"}'
        values: 100x20
    alert_rule_test:
      - {eval_time: 9m, alertname: ReeveDiskAlmostFull}
      - eval_time: 16m
        alertname: ReeveDiskAlmostFull
        exp_alerts:
          - exp_labels: {job: k, instance: a, dir: /d, severity: warning}
            exp_annotations:
              summary: Less than 10 % are free in /d on a

  - name: one disk fills up, and another stays at a fifth
    interval: 1m
    input_series:
      - series: 'reeve_broker_disk_free_bytes{job="k",instance="a",dir="/d"}'
        values: 1000-10x95
      - series: 'reeve_broker_disk_size_bytes{job="k",instance="a",dir="/d"}'
        values: 1000x95
      - series: 'reeve_broker_disk_free_bytes{job="k",instance="b",dir="/d"}'
        values: 200x95
      - series: 'reeve_broker_disk_size_bytes{job="k",instance="b",dir="/d"}'
        values: 1000x95
    alert_rule_test:
      - {eval_time: 40m, alertname: ReeveDiskFillsUp}
      - eval_time: 90m
        alertname: ReeveDiskFillsUp
        exp_alerts:
          - exp_labels: {job: k, instance: a, dir: /d, severity: critical}
            exp_annotations:
              summary: /d on a will be full within four hours

  - name: only the broker's own faults count
    interval: 1m
    input_series:
      - series: 'kafka_network_requestmetrics_errors_total{job="k",instance="a",request="Produce",error="KAFKA_STORAGE_ERROR"}'
        values: 0+60x20
      - series: 'kafka_network_requestmetrics_errors_total{job="k",instance="a",request="Metadata",error="UNKNOWN_TOPIC_OR_PARTITION"}'
        values: 0+600x20
    alert_rule_test:
      - {eval_time: 5m, alertname: ReeveRequestsFail}
      - eval_time: 15m
        alertname: ReeveRequestsFail
        exp_alerts:
          - exp_labels: {job: k, instance: a, request: Produce, error: KAFKA_STORAGE_ERROR, severity: warning}
            exp_annotations:
              summary: Produce fails with KAFKA_STORAGE_ERROR on a

  - name: Produce is slow, Fetch is not, and CreateTopics may be
    interval: 1m
    input_series:
      - series: 'reeve_broker_request_duration_seconds_bucket{job="k",instance="a",request="Produce",le="0.1"}'
        values: 0+900x30
      - series: 'reeve_broker_request_duration_seconds_bucket{job="k",instance="a",request="Produce",le="1"}'
        values: 0+900x30
      - series: 'reeve_broker_request_duration_seconds_bucket{job="k",instance="a",request="Produce",le="5"}'
        values: 0+1000x30
      - series: 'reeve_broker_request_duration_seconds_bucket{job="k",instance="a",request="Produce",le="+Inf"}'
        values: 0+1000x30
      - series: 'reeve_broker_request_duration_seconds_bucket{job="k",instance="a",request="Fetch",le="0.1"}'
        values: 0+999x30
      - series: 'reeve_broker_request_duration_seconds_bucket{job="k",instance="a",request="Fetch",le="1"}'
        values: 0+999x30
      - series: 'reeve_broker_request_duration_seconds_bucket{job="k",instance="a",request="Fetch",le="5"}'
        values: 0+1000x30
      - series: 'reeve_broker_request_duration_seconds_bucket{job="k",instance="a",request="Fetch",le="+Inf"}'
        values: 0+1000x30
      - series: 'reeve_broker_request_duration_seconds_bucket{job="k",instance="a",request="CreateTopics",le="0.1"}'
        values: 0+0x30
      - series: 'reeve_broker_request_duration_seconds_bucket{job="k",instance="a",request="CreateTopics",le="1"}'
        values: 0+0x30
      - series: 'reeve_broker_request_duration_seconds_bucket{job="k",instance="a",request="CreateTopics",le="5"}'
        values: 0+10x30
      - series: 'reeve_broker_request_duration_seconds_bucket{job="k",instance="a",request="CreateTopics",le="+Inf"}'
        values: 0+10x30
    alert_rule_test:
      - {eval_time: 5m, alertname: ReeveRequestsAreSlow}
      - eval_time: 15m
        alertname: ReeveRequestsAreSlow
        exp_alerts:
          - exp_labels: {job: k, instance: a, request: Produce, severity: warning}
            exp_annotations:
              summary: Over 1 % of Produce take more than a second on a

  - name: a busy loop
    interval: 1m
    input_series:
      - series: 'reeve_broker_loop_busy_seconds_total{job="k",instance="a"}'
        values: 0+54x30
      - series: 'reeve_broker_loop_busy_seconds_total{job="k",instance="b"}'
        values: 0+42x30
    alert_rule_test:
      - {eval_time: 10m, alertname: ReeveLoopAlmostFull}
      - eval_time: 20m
        alertname: ReeveLoopAlmostFull
        exp_alerts:
          - exp_labels: {job: k, instance: a, severity: warning}
            exp_annotations:
              summary: The event loop of a is busy for over 80 % of the time

  - name: only a large lag that grows counts, also when the coordinator changes
    interval: 1m
    input_series:
      - series: 'reeve_broker_group_lag{job="k",instance="a",group="slow",topic="t"}'
        values: 2000+100x20 stale
      - series: 'reeve_broker_group_lag{job="k",instance="b",group="slow",topic="t"}'
        values: _x20 4000+100x20
      - series: 'reeve_broker_group_lag{job="k",instance="a",group="recovers",topic="t"}'
        values: 90000-100x40
      - series: 'reeve_broker_group_lag{job="k",instance="a",group="idle",topic="t"}'
        values: 5000x40
      - series: 'reeve_broker_group_lag{job="k",instance="a",group="small",topic="t"}'
        values: 0+10x40
    alert_rule_test:
      - {eval_time: 20m, alertname: ReeveGroupFallsBehind}
      - eval_time: 35m
        alertname: ReeveGroupFallsBehind
        exp_alerts:
          - exp_labels: {job: k, group: slow, topic: t, severity: warning}
            exp_annotations:
              summary: Group slow falls behind in t

  - name: the store fails for two minutes, and later for one topic and then for a broker
    interval: 1m
    input_series:
      - series: 'reeve_broker_store_troubled{job="k",instance="a"}'
        values: 1 1 0x16 1x10
      - series: 'reeve_broker_store_failing_partitions{job="k",instance="a",topic="t"}'
        values: 0x7 2x7 0x13
    alert_rule_test:
      - {eval_time: 7m, alertname: ReeveStoreFails}
      - eval_time: 14m
        alertname: ReeveStoreFails
        exp_alerts: &store_fails
          - exp_labels: {job: k, severity: warning}
            exp_annotations:
              summary: The brokers of k have trouble with their store
      - {eval_time: 17m, alertname: ReeveStoreFails}
      - {eval_time: 26m, alertname: ReeveStoreFails, exp_alerts: *store_fails}

  - name: one topic is always a little behind, and the uploads of another one stand still
    interval: 1m
    input_series:
      - series: 'reeve_broker_upload_lag_seconds{job="k",instance="a",topic="busy"}'
        values: 30x25
      - series: 'reeve_broker_upload_lag_seconds{job="k",instance="a",topic="stuck"}'
        values: 0+60x25
    alert_rule_test:
      - {eval_time: 15m, alertname: ReeveUploadsFallBehind}
      - eval_time: 22m
        alertname: ReeveUploadsFallBehind
        exp_alerts:
          - exp_labels: {job: k, topic: stuck, severity: warning}
            exp_annotations:
              summary: The uploads of stuck have not caught up for over 15 minutes

  - name: a link falls behind, beside one that is paused and one that catches up
    interval: 1m
    input_series:
      - series: 'reeve_broker_link_lag_seconds{job="k",instance="a",link="east"}'
        values: 0+60x20
      - series: 'reeve_broker_link_lag_seconds{job="k",instance="b",link="east"}'
        values: 0x20
      - series: 'reeve_broker_link_paused{job="k",instance="a",link="east"}'
        values: 0x20
      - series: 'reeve_broker_link_lag_seconds{job="k",instance="a",link="paused"}'
        values: 600+60x20
      - series: 'reeve_broker_link_paused{job="k",instance="a",link="paused"}'
        values: 1x20
      - series: 'reeve_broker_link_lag_seconds{job="k",instance="a",link="brief"}'
        values: 0x8 400x3 0x8
    alert_rule_test:
      - {eval_time: 10m, alertname: ReeveLinkLags}
      - eval_time: 12m
        alertname: ReeveLinkLags
        exp_alerts:
          - exp_labels: {job: k, link: east, severity: warning}
            exp_annotations:
              summary: The link east is over 5 minutes behind its source

  - name: a mirror stops, and is resumed
    interval: 1m
    input_series:
      - series: 'reeve_broker_link_mirrors{job="k",instance="a",link="east",state="copying"}'
        values: 3x4 2x4 3x4
      - series: 'reeve_broker_link_mirrors{job="k",instance="a",link="east",state="stopped"}'
        values: 0x4 1x4 0x4
      - series: 'reeve_broker_link_mirrors{job="k",instance="b",link="east",state="stopped"}'
        values: 0x4 1x4 0x4
    alert_rule_test:
      - {eval_time: 4m, alertname: ReeveMirrorStopped}
      - eval_time: 7m
        alertname: ReeveMirrorStopped
        exp_alerts:
          - exp_labels: {job: k, link: east, severity: warning}
            exp_annotations:
              summary: A mirror of the link east has stopped
      - {eval_time: 11m, alertname: ReeveMirrorStopped}

  - name: the source deletes a topic, and later another mirror stops
    interval: 1m
    input_series:
      - series: 'reeve_broker_link_mirrors{job="k",instance="a",link="east",state="stopped"}'
        values: 1x4 2x4
      - series: 'reeve_broker_link_orphaned_mirrors{job="k",instance="a",link="east"}'
        values: 1x9
    alert_rule_test:
      - {eval_time: 4m, alertname: ReeveMirrorStopped}
      - eval_time: 7m
        alertname: ReeveMirrorStopped
        exp_alerts:
          - exp_labels: {job: k, link: east, severity: warning}
            exp_annotations:
              summary: A mirror of the link east has stopped

  - name: the backup of a topic falls behind, and later that of the metadata
    interval: 1m
    input_series:
      - series: 'reeve_broker_backup_max_lag_seconds{job="k",instance="a"}'
        values: 60x30
      - series: 'reeve_broker_backup_lag_seconds{job="k",instance="a",topic="t"}'
        values: 70x7 130+60x7 0x14
      - series: 'reeve_broker_metadata_backup_lag_seconds{job="k",instance="a"}'
        values: 30x19 130+60x10
    alert_rule_test:
      - {eval_time: 7m, alertname: ReeveBackupFallsBehind}
      - eval_time: 14m
        alertname: ReeveBackupFallsBehind
        exp_alerts: &backup_behind
          - exp_labels: {job: k, severity: warning}
            exp_annotations:
              summary: The backup of k is older than remote.log.backup.max.lag.ms allows
      - {eval_time: 18m, alertname: ReeveBackupFallsBehind}
      - {eval_time: 27m, alertname: ReeveBackupFallsBehind, exp_alerts: *backup_behind}

  - name: an unclean election, and a restart that resets the count
    interval: 1m
    input_series:
      - series: 'kafka_controller_controllerstats_uncleanleaderelections_total{job="k",instance="a"}'
        values: 0x4 1x19 0x9
    alert_rule_test:
      - {eval_time: 4m, alertname: ReeveUncleanElection}
      - eval_time: 5m
        alertname: ReeveUncleanElection
        exp_alerts:
          - exp_labels: {job: k, severity: warning}
            exp_annotations:
              summary: k has had an unclean leader election in the last 10 minutes
      - {eval_time: 16m, alertname: ReeveUncleanElection}
      - {eval_time: 27m, alertname: ReeveUncleanElection}

  - name: a link fails for a moment, then for long, and is then paused
    interval: 1m
    input_series:
      - series: 'reeve_broker_link_troubles{job="k",instance="a",link="east"}'
        values: 1 1 0x2 2x20
      - series: 'reeve_broker_link_paused{job="k",instance="a",link="east"}'
        values: 0x14 1x10
    alert_rule_test:
      - {eval_time: 6m, alertname: ReeveLinkFails}
      - eval_time: 11m
        alertname: ReeveLinkFails
        exp_alerts:
          - exp_labels: {job: k, link: east, severity: warning}
            exp_annotations:
              summary: The link east fails to copy something
      - {eval_time: 22m, alertname: ReeveLinkFails}

  - name: a new link skips offsets, its leader moves, and it skips more
    interval: 1m
    input_series:
      - series: 'reeve_broker_link_skipped_offsets{job="k",instance="a",link="east"}'
        values: 0x4 100x74 0x120
      - series: 'reeve_broker_link_skipped_offsets{job="k",instance="b",link="east"}'
        values: 0x84 100x74 150x40
    alert_rule_test:
      - {eval_time: 4m, alertname: ReeveMirrorSkippedRecords}
      - eval_time: 7m
        alertname: ReeveMirrorSkippedRecords
        exp_alerts: &skipped
          - exp_labels: {job: k, link: east, severity: critical}
            exp_annotations:
              summary: The source of the link east has deleted records before they were copied
      - {eval_time: 70m, alertname: ReeveMirrorSkippedRecords}
      - {eval_time: 90m, alertname: ReeveMirrorSkippedRecords}
      - {eval_time: 143m, alertname: ReeveMirrorSkippedRecords}
      - {eval_time: 163m, alertname: ReeveMirrorSkippedRecords, exp_alerts: *skipped}

  - name: a scanner fails a few handshakes, and later a client keeps failing
    interval: 1m
    input_series:
      - series: 'reeve_broker_failed_handshakes_total{job="k",instance="a"}'
        values: 0 100x19 100+60x20
    alert_rule_test:
      - {eval_time: 18m, alertname: ReeveHandshakesFail}
      - eval_time: 40m
        alertname: ReeveHandshakesFail
        exp_alerts:
          - exp_labels: {job: k, instance: a, severity: warning}
            exp_annotations:
              summary: TLS handshakes with a keep failing
