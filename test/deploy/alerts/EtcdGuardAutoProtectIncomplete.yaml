rule_files: [../../../deploy/webhook/components/monitoring/etcd-guard.rules.yml]
evaluation_interval: 15s
tests:
  - name: 'Two etcds are not reached for half an hour: one alert, and none for each.'
    interval: 1m
    input_series:
      - series: 'etcdguard_unguarded_pods{namespace="a",reason="NotReached",instance="10.0.0.1:8080"}'
        values: '3+0x30 stale'
      - series: 'etcdguard_unguarded_pods{namespace="b",reason="NotReached",instance="10.0.0.1:8080"}'
        values: '3+0x30 stale'
    alert_rule_test:
      - alertname: EtcdGuardAutoProtectIncomplete
        eval_time: 14m
        exp_alerts: []
      - alertname: EtcdGuardAutoProtectIncomplete
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: warning, reason: NotReached }
            exp_annotations:
              summary: 'Auto-protect leaves 6 etcd pods unprotected: NotReached.'
              description: 'Deletions of these pods are usually allowed without a check. The metric etcdguard_unguarded_pods shows their namespaces. The runbook has the next step for each reason.'
              runbook: docs/runbooks/EtcdGuardAutoProtectIncomplete.md
      - alertname: EtcdGuardAutoProtectIncomplete
        eval_time: 36m
        exp_alerts: []
  - name: 'Near miss: one has said no, and others start one after another.'
    interval: 1m
    input_series:
      - series: 'etcdguard_unguarded_pods{namespace="a",reason="OptedOut",instance="10.0.0.1:8080"}'
        values: '3+0x30'
      - series: 'etcdguard_unguarded_pods{namespace="b",reason="NotReady",instance="10.0.0.1:8080"}'
        values: '3+0x8 stale'
      - series: 'etcdguard_unguarded_pods{namespace="c",reason="NotReady",instance="10.0.0.1:8080"}'
        values: '_x8 3+0x8 stale'
    alert_rule_test:
      - alertname: EtcdGuardAutoProtectIncomplete
        eval_time: 17m
        exp_alerts: []
