rule_files: [../../../deploy/webhook/components/monitoring/etcd-guard.rules.yml]
evaluation_interval: 15s
tests:
  - name: 'No replica is ready for two minutes; then one is.'
    interval: 1m
    input_series:
      - series: 'etcdguard_ready{job="etcd-guard",instance="10.0.0.1:8080"}'
        values: '1+0x2 0+0x4 1+0x5'
      - series: 'etcdguard_ready{job="etcd-guard",instance="10.0.0.2:8080"}'
        values: '1+0x1 0+0x10'
    alert_rule_test:
      - alertname: EtcdGuardDown
        eval_time: 4m
        exp_alerts: []
      - alertname: EtcdGuardDown
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: 'No replica of etcd-guard is ready.'
              description: "etcd pods can't be deleted, and evictions in protected namespaces can fail. With failurePolicy Ignore, etcd pods are not protected instead. etcd itself is not affected. This ends as soon as a replica is ready."
              runbook: docs/runbooks/EtcdGuardDown.md
      - alertname: EtcdGuardDown
        eval_time: 8m
        exp_alerts: []
  - name: 'Both are gone for good: their series end.'
    interval: 1m
    input_series:
      - series: 'etcdguard_ready{job="etcd-guard",instance="10.0.0.1:8080"}'
        values: '1+0x2 stale'
      - series: 'etcdguard_ready{job="etcd-guard",instance="10.0.0.2:8080"}'
        values: '1+0x2 stale'
    alert_rule_test:
      - alertname: EtcdGuardDown
        eval_time: 4m
        exp_alerts: []
      - alertname: EtcdGuardDown
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: 'No replica of etcd-guard is ready.'
              description: "etcd pods can't be deleted, and evictions in protected namespaces can fail. With failurePolicy Ignore, etcd pods are not protected instead. etcd itself is not affected. This ends as soon as a replica is ready."
              runbook: docs/runbooks/EtcdGuardDown.md
  - name: 'Near miss: one after the other restarts, but never both at once for two minutes.'
    interval: 1m
    input_series:
      - series: 'etcdguard_ready{job="etcd-guard",instance="10.0.0.1:8080"}'
        values: '1+0x2 0+0x2 1+0x9'
      - series: 'etcdguard_ready{job="etcd-guard",instance="10.0.0.2:8080"}'
        values: '1+0x4 0+0x3 1+0x5'
    alert_rule_test:
      - alertname: EtcdGuardDown
        eval_time: 3m
        exp_alerts: []
      - alertname: EtcdGuardDown
        eval_time: 4m
        exp_alerts: []
      - alertname: EtcdGuardDown
        eval_time: 5m
        exp_alerts: []
      - alertname: EtcdGuardDown
        eval_time: 6m
        exp_alerts: []
      - alertname: EtcdGuardDown
        eval_time: 7m
        exp_alerts: []
      - alertname: EtcdGuardDown
        eval_time: 8m
        exp_alerts: []
      - alertname: EtcdGuardDown
        eval_time: 9m
        exp_alerts: []
      - alertname: EtcdGuardDown
        eval_time: 10m
        exp_alerts: []
      - alertname: EtcdGuardDown
        eval_time: 11m
        exp_alerts: []
