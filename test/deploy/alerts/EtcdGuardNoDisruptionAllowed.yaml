rule_files: [../../../deploy/webhook/components/monitoring/etcd-guard.rules.yml]
evaluation_interval: 15s
tests:
  - name: 'One of three voters is away for 30 minutes; then it is back.'
    interval: 1m
    input_series:
      - series: 'etcdguard_cluster_disruptions_allowed{namespace="default",guard="etcd",instance="10.0.0.1:8080"}'
        values: '1+0x2 0+0x40 1+0x10'
      - series: 'etcdguard_cluster_has_leader{namespace="default",guard="etcd",instance="10.0.0.1:8080"}'
        values: '1+0x60'
      - series: 'etcdguard_cluster_voters{namespace="default",guard="etcd",instance="10.0.0.1:8080",health="healthy"}'
        values: '3+0x2 2+0x40 3+0x10'
      - series: 'etcdguard_cluster_voters{namespace="default",guard="etcd",instance="10.0.0.1:8080",health="unknown"}'
        values: '0+0x2 1+0x40 0+0x10'
    alert_rule_test:
      - alertname: EtcdGuardNoDisruptionAllowed
        eval_time: 32m
        exp_alerts: []
      - alertname: EtcdGuardNoDisruptionAllowed
        eval_time: 33m
        exp_alerts:
          - exp_labels: { severity: warning, namespace: default, guard: etcd }
            exp_annotations:
              summary: "etcd cluster default/etcd can't tolerate the loss of another member."
              description: 'The cluster has a leader, but for 30 minutes it has had only as many healthy voters as the quorum requires. If one more member fails, etcd stops. Drains of its nodes are blocked.'
              runbook: docs/runbooks/EtcdGuardNoDisruptionAllowed.md
      - alertname: EtcdGuardNoDisruptionAllowed
        eval_time: 44m
        exp_alerts: []
  - name: 'Another replica takes over the status meanwhile.'
    interval: 1m
    input_series:
      - series: 'etcdguard_cluster_disruptions_allowed{namespace="default",guard="etcd",instance="10.0.0.1:8080"}'
        values: '0+0x20 stale'
      - series: 'etcdguard_cluster_has_leader{namespace="default",guard="etcd",instance="10.0.0.1:8080"}'
        values: '1+0x20 stale'
      - series: 'etcdguard_cluster_voters{namespace="default",guard="etcd",instance="10.0.0.1:8080",health="healthy"}'
        values: '2+0x20 stale'
      - series: 'etcdguard_cluster_voters{namespace="default",guard="etcd",instance="10.0.0.1:8080",health="unhealthy"}'
        values: '1+0x20 stale'
      - series: 'etcdguard_cluster_disruptions_allowed{namespace="default",guard="etcd",instance="10.0.0.2:8080"}'
        values: '_x22 0+0x20'
      - series: 'etcdguard_cluster_has_leader{namespace="default",guard="etcd",instance="10.0.0.2:8080"}'
        values: '_x22 1+0x20'
      - series: 'etcdguard_cluster_voters{namespace="default",guard="etcd",instance="10.0.0.2:8080",health="healthy"}'
        values: '_x22 2+0x20'
      - series: 'etcdguard_cluster_voters{namespace="default",guard="etcd",instance="10.0.0.2:8080",health="unhealthy"}'
        values: '_x22 1+0x20'
    alert_rule_test:
      - alertname: EtcdGuardNoDisruptionAllowed
        eval_time: 29m
        exp_alerts: []
      - alertname: EtcdGuardNoDisruptionAllowed
        eval_time: 31m
        exp_alerts:
          - exp_labels: { severity: warning, namespace: default, guard: etcd }
            exp_annotations:
              summary: "etcd cluster default/etcd can't tolerate the loss of another member."
              description: 'The cluster has a leader, but for 30 minutes it has had only as many healthy voters as the quorum requires. If one more member fails, etcd stops. Drains of its nodes are blocked.'
              runbook: docs/runbooks/EtcdGuardNoDisruptionAllowed.md
  - name: 'Near miss: back after 29 minutes.'
    interval: 1m
    input_series:
      - series: 'etcdguard_cluster_disruptions_allowed{namespace="default",guard="etcd",instance="10.0.0.1:8080"}'
        values: '1+0x2 0+0x28 1+0x10'
      - series: 'etcdguard_cluster_has_leader{namespace="default",guard="etcd",instance="10.0.0.1:8080"}'
        values: '1+0x60'
      - series: 'etcdguard_cluster_voters{namespace="default",guard="etcd",instance="10.0.0.1:8080",health="healthy"}'
        values: '3+0x2 2+0x28 3+0x10'
      - series: 'etcdguard_cluster_voters{namespace="default",guard="etcd",instance="10.0.0.1:8080",health="unknown"}'
        values: '0+0x2 1+0x28 0+0x10'
    alert_rule_test:
      - alertname: EtcdGuardNoDisruptionAllowed
        eval_time: 31m
        exp_alerts: []
      - alertname: EtcdGuardNoDisruptionAllowed
        eval_time: 33m
        exp_alerts: []
  - name: 'Near miss: a cluster of two can never spare any.'
    interval: 1m
    input_series:
      - series: 'etcdguard_cluster_disruptions_allowed{namespace="default",guard="etcd",instance="10.0.0.1:8080"}'
        values: '0+0x90'
      - series: 'etcdguard_cluster_has_leader{namespace="default",guard="etcd",instance="10.0.0.1:8080"}'
        values: '1+0x90'
      - series: 'etcdguard_cluster_voters{namespace="default",guard="etcd",instance="10.0.0.1:8080",health="healthy"}'
        values: '2+0x90'
      - series: 'etcdguard_cluster_voters{namespace="default",guard="etcd",instance="10.0.0.1:8080",health="unhealthy"}'
        values: '0+0x90'
      - series: 'etcdguard_cluster_voters{namespace="default",guard="etcd",instance="10.0.0.1:8080",health="unknown"}'
        values: '0+0x90'
    alert_rule_test:
      - alertname: EtcdGuardNoDisruptionAllowed
        eval_time: 31m
        exp_alerts: []
      - alertname: EtcdGuardNoDisruptionAllowed
        eval_time: 80m
        exp_alerts: []
  - name: 'Near miss: without a leader it is another alert, and a worse one.'
    interval: 1m
    input_series:
      - series: 'etcdguard_cluster_disruptions_allowed{namespace="default",guard="etcd",instance="10.0.0.1:8080"}'
        values: '0+0x90'
      - series: 'etcdguard_cluster_has_leader{namespace="default",guard="etcd",instance="10.0.0.1:8080"}'
        values: '0+0x90'
      - series: 'etcdguard_cluster_voters{namespace="default",guard="etcd",instance="10.0.0.1:8080",health="healthy"}'
        values: '0+0x90'
      - series: 'etcdguard_cluster_voters{namespace="default",guard="etcd",instance="10.0.0.1:8080",health="unknown"}'
        values: '3+0x90'
    alert_rule_test:
      - alertname: EtcdGuardNoDisruptionAllowed
        eval_time: 31m
        exp_alerts: []
      - alertname: EtcdGuardNoDisruptionAllowed
        eval_time: 80m
        exp_alerts: []
