# SPDX-License-Identifier: Apache-2.0
#
# Prometheus' alert rules for reeved. They expect one job for each ensemble.
groups:
  - name: reeved-history
    rules:
      - alert: ReeveServerHasAnotherHistory
        expr: reeve_history_excluded > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} stays out, because {{ $labels.job }} has another history"
          description: If the ensemble's data is right, stop that server, move its version-2 away and start it.
      - alert: ReeveHistoriesDiffer
        expr: max by (job) (reeve_history_foreign_members) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Members of {{ $labels.job }} have different histories
          description: Their logs name the servers. Empty the one whose data is wrong.
  - name: reeved-memory
    rules:
      - alert: ReeveTreeNearlyFull
        expr: max by (job) (reeve_tree_memory_bytes / reeve_tree_memory_limit_bytes) > 0.8
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The tree of {{ $labels.job }} has more than 80 % of its memory
          description: Delete nodes, or give the servers more memory.
      - alert: ReeveTreeDoesNotFit
        expr: reeve_tree_memory_exceeded == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has left its ensemble, because the tree is too large for it"
          description: Give this server more memory, or delete nodes. It returns by itself.
      - alert: ReeveTreeFull
        expr: sum by (job) (increase(reeve_tree_memory_refusals_total[5m])) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} refuses writes that grow the tree"
          description: Delete nodes, or give more memory to the server that the leader's log names.
      - alert: ReeveLearnerFallsBehind
        expr: sum by (job) (increase(reeve_learner_evictions_total[30m])) > 2
        labels: {severity: warning}
        annotations:
          summary: A server of {{ $labels.job }} does not keep up with the writes
          description: Check the disk and the network of the server that the leader's log names.
