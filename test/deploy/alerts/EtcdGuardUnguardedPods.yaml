rule_files: [../../../deploy/webhook/components/monitoring/etcd-guard.rules.yml]
evaluation_interval: 15s
tests:
  - name: 'Three pods have no EtcdGuard for a quarter of an hour; then they have.'
    interval: 1m
    input_series:
      - series: 'etcdguard_unguarded_pods{namespace="default",instance="10.0.0.1:8080"}'
        values: '_x2 3+0x20 stale'
    alert_rule_test:
      - alertname: EtcdGuardUnguardedPods
        eval_time: 16m
        exp_alerts: []
      - alertname: EtcdGuardUnguardedPods
        eval_time: 18m
        exp_alerts:
          - exp_labels: { severity: warning, namespace: default }
            exp_annotations:
              summary: '3 pods in namespace default look like etcd, and no EtcdGuard selects them.'
              description: 'The namespace is protected, but deletions of these pods are allowed without a check. An EtcdGuard is missing, or its selector does not match.'
              runbook: docs/runbooks/EtcdGuardUnguardedPods.md
      - alertname: EtcdGuardUnguardedPods
        eval_time: 28m
        exp_alerts: []
  - name: 'Another replica takes over meanwhile.'
    interval: 1m
    input_series:
      - series: 'etcdguard_unguarded_pods{namespace="default",instance="10.0.0.1:8080"}'
        values: '3+0x8 stale'
      - series: 'etcdguard_unguarded_pods{namespace="default",instance="10.0.0.2:8080"}'
        values: '_x10 3+0x20'
    alert_rule_test:
      - alertname: EtcdGuardUnguardedPods
        eval_time: 14m
        exp_alerts: []
      - alertname: EtcdGuardUnguardedPods
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: warning, namespace: default }
            exp_annotations:
              summary: '3 pods in namespace default look like etcd, and no EtcdGuard selects them.'
              description: 'The namespace is protected, but deletions of these pods are allowed without a check. An EtcdGuard is missing, or its selector does not match.'
              runbook: docs/runbooks/EtcdGuardUnguardedPods.md
  - name: 'Near miss: the pods were applied ten minutes before their EtcdGuard.'
    interval: 1m
    input_series:
      - series: 'etcdguard_unguarded_pods{namespace="default",instance="10.0.0.1:8080"}'
        values: '3+0x10 stale'
    alert_rule_test:
      - alertname: EtcdGuardUnguardedPods
        eval_time: 9m
        exp_alerts: []
      - alertname: EtcdGuardUnguardedPods
        eval_time: 15m
        exp_alerts: []
      - alertname: EtcdGuardUnguardedPods
        eval_time: 20m
        exp_alerts: []
  - name: 'Near miss: auto-protect has a reason for all of them.'
    interval: 1m
    input_series:
      - series: 'etcdguard_unguarded_pods{namespace="default",instance="10.0.0.1:8080"}'
        values: '3+0x30'
      - series: 'etcdguard_unguarded_pods{namespace="default",reason="OptedOut",instance="10.0.0.1:8080"}'
        values: '3+0x30'
    alert_rule_test:
      - alertname: EtcdGuardUnguardedPods
        eval_time: 20m
        exp_alerts: []
