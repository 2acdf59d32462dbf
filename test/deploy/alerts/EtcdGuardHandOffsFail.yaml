rule_files: [../../../deploy/webhook/components/monitoring/etcd-guard.rules.yml]
evaluation_interval: 15s
tests:
  - name: 'Four fail at two replicas; then it is over.'
    interval: 1m
    input_series:
      - series: 'etcdguard_handoffs_total{namespace="default",guard="etcd",instance="10.0.0.1:8080",outcome="failed"}'
        values: '0+0x5 2+0x40'
      - series: 'etcdguard_handoffs_total{namespace="default",guard="etcd",instance="10.0.0.2:8080",outcome="failed"}'
        values: '0+0x6 2+0x40'
    alert_rule_test:
      - alertname: EtcdGuardHandOffsFail
        eval_time: 5m
        exp_alerts: []
      - alertname: EtcdGuardHandOffsFail
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: warning, namespace: default, guard: etcd }
            exp_annotations:
              summary: 'Leadership transfers in etcd cluster default/etcd are failing.'
              description: "4 leadership transfers failed in 15 minutes. Drains and rolling updates are blocked at the leader's pod."
              runbook: docs/runbooks/EtcdGuardHandOffsFail.md
      - alertname: EtcdGuardHandOffsFail
        eval_time: 30m
        exp_alerts: []
  - name: 'Near miss: two fail, and ten are refused or succeed.'
    interval: 1m
    input_series:
      - series: 'etcdguard_handoffs_total{namespace="default",guard="etcd",instance="10.0.0.1:8080",outcome="failed"}'
        values: '0+0x5 2+0x40'
      - series: 'etcdguard_handoffs_total{namespace="default",guard="etcd",instance="10.0.0.1:8080",outcome="refused"}'
        values: '0+0x5 10+0x40'
      - series: 'etcdguard_handoffs_total{namespace="default",guard="etcd",instance="10.0.0.1:8080",outcome="moved"}'
        values: '0+0x5 10+0x40'
    alert_rule_test:
      - alertname: EtcdGuardHandOffsFail
        eval_time: 10m
        exp_alerts: []
      - alertname: EtcdGuardHandOffsFail
        eval_time: 15m
        exp_alerts: []
