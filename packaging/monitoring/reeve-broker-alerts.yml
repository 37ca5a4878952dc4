# SPDX-License-Identifier: Apache-2.0
#
# Prometheus' alert rules for reeve-broker. They expect one job for each cluster, which scrapes all
# its nodes. "critical" means that clients fail now or soon, and "warning" that someone should look.
groups:
  - name: reeve-broker-nodes
    rules:
      - alert: ReeveClusterDown
        # The other rules need a broker that answers, or a target that is still listed.
        expr: |
          group by (job) (last_over_time(reeve_broker_ready[1d]))
            unless on (job) reeve_broker_ready == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No broker of {{ $labels.job }} is ready
          description: Start the controllers and the brokers. Their /readyz gives the reason.
      - alert: ReeveNodeDown
        # Every node has this metric, so it tells which jobs are clusters.
        expr: up == 0 and on (job) last_over_time(reeve_broker_failed_logins_total[1d])
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: Start the node, or take it out of the job if it has left the cluster.
      - alert: ReeveBrokerFailed
        expr: max by (job) (increase(reeve_broker_suspicions_total{evidence!="cut_off"}[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: A broker of {{ $labels.job }} has died or hung in the last 10 minutes
          description: The other brokers' logs name it. A regular stop does not count.
      - alert: ReeveBrokerNotReady
        expr: reeve_broker_ready == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not ready"
          description: Its /readyz gives the reason.

  - name: reeve-broker-controllers
    rules:
      - alert: ReeveQuorumHasNoLeader
        expr: max by (job) (reeve_broker_quorum_leader) < 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: The controllers of {{ $labels.job }} have no leader
          description: No failed broker is replaced. Start a majority of the voters.
      - alert: ReeveQuorumLacksVoter
        expr: reeve_broker_quorum_live_voters < reeve_broker_quorum_voters
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A voter of {{ $labels.job }} does not follow the leader
          description: "`reeve kafka status` names it. Stop no other controller until it is back."
      - alert: ReeveControllerHasAnotherHistory
        expr: reeve_broker_quorum_excluded > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} stays out, because {{ $labels.job }} has another history"
          description: If the cluster's metadata are right, stop that node, move its reeve-quorum away and start it.
      - alert: ReeveQuorumElectsOften
        expr: max by (job) (changes(reeve_broker_quorum_epoch[15m])) > 5
        labels: {severity: warning}
        annotations:
          summary: The controllers of {{ $labels.job }} keep changing their leader
          description: Look for a slow disk, a lack of CPU time or packet loss on the controllers.
      - alert: ReeveNoController
        # A broker that is cut off still believes that it is the controller.
        expr: |
          sum by (job) (kafka_controller_kafkacontroller_activecontrollercount
            * reeve_broker_coordination_connected) != 1
            unless on (job) reeve_broker_kafka_controls * reeve_broker_coordination_connected == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} does not have exactly one active controller"
          description: Partitions get no new leaders. Check the controllers, or ZooKeeper.
      - alert: ReeveBrokerCutOff
        expr: |
          reeve_broker_coordination_connected == 0
            and on (job) reeve_broker_coordination_connected == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not reach the metadata, but other brokers do"
          description: Check its network and its log.

  - name: reeve-broker-partitions
    rules:
      - alert: ReevePartitionsWithoutLeader
        # A broker that is cut off reaches no leader, but it is not ready either.
        expr: max by (job) (reeve_broker_leaderless_partitions and reeve_broker_ready == 1) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.job }} have no leader"
          description: They cannot be written or read. `reeve kafka status` lists them.
      - alert: ReevePartitionsBelowMinIsr
        expr: sum by (job) (kafka_server_replicamanager_underminisrpartitioncount) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.job }} are below min.insync.replicas"
          description: They refuse acks=all. Bring back the brokers of the missing replicas.
      - alert: ReevePartitionsUnderReplicated
        # During a rolling restart some replica is always missing. A restart resets the counters.
        expr: |
          sum by (job) (kafka_server_replicamanager_underreplicatedpartitions) > 0
            unless on (job) resets(kafka_network_requestmetrics_requests_total[10m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.job }} lack a replica in their ISR"
          description: A broker is down or too slow.
      - alert: ReeveIsrKeepsShrinking
        expr: |
          sum by (job) (increase(kafka_server_replicamanager_isrshrinks_total[5m])) > 0
            unless on (job) resets(kafka_network_requestmetrics_requests_total[10m]) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: Replicas of {{ $labels.job }} keep leaving the ISR
          description: Look for a follower with a slow disk or network.
      - alert: ReeveReplicasUnusable
        expr: kafka_server_replicamanager_offlinereplicacount + reeve_broker_damaged_replicas > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has replicas that are offline or damaged"
          description: Its log names them, and says why.
      - alert: ReeveRecordsUnreadable
        expr: max by (job) (reeve_broker_unrepairable_replicas) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No replica in {{ $labels.job }} has an intact copy of some records
          description: Consumers stop there. `reeve kafka status` names the offsets and the way out.
      - alert: ReeveRecordsLost
        # A report ends by itself if a late replica brings the records back.
        expr: max by (job) (reeve_broker_unacknowledged_losses) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has or may have lost acknowledged records"
          description: See `reeve kafka loss list`. The alert lasts until you acknowledge the losses.

  - name: reeve-broker-disks
    rules:
      - alert: ReeveLogDirectoryUnusable
        expr: kafka_log_logmanager_offlinelogdirectorycount + reeve_broker_full_log_directories > 0
        labels: {severity: critical}
        annotations:
          summary: A log directory of {{ $labels.instance }} is full or has failed
          description: Free some space, or replace the disk and restart the broker.
      - alert: ReeveDiskAlmostFull
        expr: reeve_broker_disk_free_bytes / reeve_broker_disk_size_bytes < 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Less than 10 % are free in {{ $labels.dir }} on {{ $labels.instance }}
          description: Shorten the retention, add space, or move replicas with `reeve kafka balance`.
      - alert: ReeveDiskFillsUp
        expr: |
          predict_linear(reeve_broker_disk_free_bytes[1h], 4 * 3600) < 0
            and reeve_broker_disk_free_bytes / reeve_broker_disk_size_bytes < 0.3
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.dir }} on {{ $labels.instance }} will be full within four hours"
          description: Shorten the retention, add space, or move replicas with `reeve kafka balance`.

  - name: reeve-broker-store
    rules:
      - alert: ReeveStoreFails
        expr: max by (job) (reeve_broker_store_troubled or reeve_broker_store_failing_partitions) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The brokers of {{ $labels.job }} have trouble with their store
          description: "`reeve kafka tier status` names the cause. Meanwhile the disks keep all new segments."
      - alert: ReeveUploadsFallBehind
        expr: max by (job, topic) (reeve_broker_upload_lag_seconds) > 900
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The uploads of {{ $labels.topic }} have not caught up for over 15 minutes
          description: Look at the store, the network and remote.log.manager.copy.max.bytes.per.second.
      - alert: ReeveBackupFallsBehind
        expr: |
          max by (job) (reeve_broker_backup_lag_seconds or reeve_broker_metadata_backup_lag_seconds)
            > 2 * max by (job) (reeve_broker_backup_max_lag_seconds)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The backup of {{ $labels.job }} is older than remote.log.backup.max.lag.ms allows
          description: A restore would lose more than planned. `reeve kafka tier status` names the topics.

  - name: reeve-broker-links
    rules:
      - alert: ReeveLinkLags
        expr: |
          max by (job, link) (reeve_broker_link_lag_seconds) > 300
            unless max by (job, link) (reeve_broker_link_paused) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The link {{ $labels.link }} is over 5 minutes behind its source
          description: A failover would lose that much. `reeve kafka link status` names the mirrors and the cause.
      - alert: ReeveMirrorStopped
        expr: max by (job, link) (reeve_broker_link_mirrors{state="stopped"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: A mirror of the link {{ $labels.link }} has stopped
          description: It does not go on by itself. `reeve kafka link status` says why, and names the ways out.

  - name: reeve-broker-clients
    rules:
      - alert: ReeveRequestsFail
        # Other errors are a client's fault, or belong to a change of the leader.
        expr: |
          sum by (job, instance, request, error) (rate(kafka_network_requestmetrics_errors_total{
            error=~"UNKNOWN_SERVER_ERROR|KAFKA_STORAGE_ERROR|REQUEST_TIMED_OUT|NOT_ENOUGH_REPLICAS.*|COORDINATOR_NOT_AVAILABLE"
          }[5m])) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.request }} fails with {{ $labels.error }} on {{ $labels.instance }}"
          description: See the broker's log, and the alerts about partitions and disks.
      - alert: ReeveRequestsAreSlow
        expr: |
          histogram_quantile(0.99, sum by (job, instance, request, le) (rate(
            reeve_broker_request_duration_seconds_bucket{request=~"Produce|Fetch|ShareFetch|OffsetCommit"}[5m]
          ))) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Over 1 % of {{ $labels.request }} take more than a second on {{ $labels.instance }}
          description: Look at the disks and CPUs of this broker, and for Produce also of its followers.
      - alert: ReeveLoopAlmostFull
        expr: rate(reeve_broker_loop_busy_seconds_total[5m]) > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The event loop of {{ $labels.instance }} is busy for over 80 % of the time
          description: If it lacks CPU time, give it more. Otherwise let producers batch more records, or add brokers.
      - alert: ReeveGroupFallsBehind
        # After a change of the coordinator, two brokers report a group for a moment.
        expr: |
          max by (job, group, topic) (reeve_broker_group_lag) > 1000
            and max by (job, group, topic) (reeve_broker_group_lag)
              > max by (job, group, topic) (reeve_broker_group_lag offset 15m)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Group {{ $labels.group }} falls behind in {{ $labels.topic }}
          description: Its consumers are too slow or have stopped. Delete it if it is abandoned.
