# A test for promtool. TestMissingCopyAndFailedDiskShowInMetrics checks that a node exports these series.
rule_files: [../../../../docs/alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - {series: 'replicator_member_degraded{instance="a",member="restarted"}', values: 0 1 0x30}
      - {series: 'replicator_member_degraded{instance="a",member="lost"}', values: 0 1x30}
      - {series: 'replicator_disk_failed{instance="a"}', values: 0 1 0x30}
      - {series: 'replicator_members{instance="a"}', values: 3 2x30}
      - {series: 'replicator_damaged_extents{instance="a"}', values: 0 1x30}
    promql_expr_test:
      - expr: count by (alertname, member) (ALERTS{alertstate="firing"})
        eval_time: 0m
        exp_samples: []
      - expr: count by (alertname, member) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="ReplicatorCopyDegraded",member="lost"}', value: 1}
          - {labels: '{alertname="ReplicatorDiskFailed"}', value: 1}
      - expr: count by (alertname, member) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="ReplicatorCopyDegraded",member="lost"}', value: 1}
          - {labels: '{alertname="ReplicatorFewMembers"}', value: 1}
          - {labels: '{alertname="ReplicatorDamagedBlocks"}', value: 1}
