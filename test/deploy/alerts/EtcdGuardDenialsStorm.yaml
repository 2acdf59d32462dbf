rule_files: [../../../deploy/webhook/components/monitoring/etcd-guard.rules.yml]
evaluation_interval: 15s
tests:
  - name: 'A drain that tries every five seconds, at two replicas; then it ends.'
    interval: 1m
    input_series:
      - series: 'etcdguard_denials_total{namespace="default",guard="etcd",instance="10.0.0.1:8080",operation="eviction",reason="QuorumAtRisk"}'
        values: '0+0x5 0+6x20 120+0x20'
      - series: 'etcdguard_denials_total{namespace="default",guard="etcd",instance="10.0.0.2:8080",operation="eviction",reason="QuorumAtRisk"}'
        values: '0+0x5 0+6x20 120+0x20'
    alert_rule_test:
      - alertname: EtcdGuardDenialsStorm
        eval_time: 15m
        exp_alerts: []
      - alertname: EtcdGuardDenialsStorm
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, namespace: default, guard: etcd }
            exp_annotations:
              summary: 'Deletions of pods of etcd cluster default/etcd are denied repeatedly.'
              description: 'etcd-guard has denied 12 requests a minute for 10 minutes. A drain, an autoscaler or a controller keeps retrying. The denied requests do not affect etcd.'
              runbook: docs/runbooks/EtcdGuardDenialsStorm.md
      - alertname: EtcdGuardDenialsStorm
        eval_time: 36m
        exp_alerts: []
  - name: 'Near miss: five a minute.'
    interval: 1m
    input_series:
      - series: 'etcdguard_denials_total{namespace="default",guard="etcd",instance="10.0.0.1:8080",operation="eviction",reason="QuorumAtRisk"}'
        values: '0+3x60'
      - series: 'etcdguard_denials_total{namespace="default",guard="etcd",instance="10.0.0.2:8080",operation="eviction",reason="QuorumAtRisk"}'
        values: '0+2x60'
    alert_rule_test:
      - alertname: EtcdGuardDenialsStorm
        eval_time: 20m
        exp_alerts: []
      - alertname: EtcdGuardDenialsStorm
        eval_time: 60m
        exp_alerts: []
  - name: 'Near miss: the same, for eight minutes only.'
    interval: 1m
    input_series:
      - series: 'etcdguard_denials_total{namespace="default",guard="etcd",instance="10.0.0.1:8080",operation="eviction",reason="QuorumAtRisk"}'
        values: '0+0x5 0+12x7 84+0x30'
    alert_rule_test:
      - alertname: EtcdGuardDenialsStorm
        eval_time: 12m
        exp_alerts: []
      - alertname: EtcdGuardDenialsStorm
        eval_time: 15m
        exp_alerts: []
      - alertname: EtcdGuardDenialsStorm
        eval_time: 18m
        exp_alerts: []
      - alertname: EtcdGuardDenialsStorm
        eval_time: 20m
        exp_alerts: []
      - alertname: EtcdGuardDenialsStorm
        eval_time: 30m
        exp_alerts: []
  - name: 'Near miss: a replica starts anew, and counts from zero.'
    interval: 1m
    input_series:
      - series: 'etcdguard_denials_total{namespace="default",guard="etcd",instance="10.0.0.1:8080",operation="eviction",reason="QuorumAtRisk"}'
        values: '1000+0x10 0+0x30'
    alert_rule_test:
      - alertname: EtcdGuardDenialsStorm
        eval_time: 12m
        exp_alerts: []
      - alertname: EtcdGuardDenialsStorm
        eval_time: 22m
        exp_alerts: []
