rule_files: [../../../deploy/webhook/components/monitoring/etcd-guard.rules.yml]
evaluation_interval: 15s
tests:
  - name: 'The quota is reached; another replica takes over the status; then the alarm is disarmed.'
    interval: 1m
    input_series:
      - series: 'etcdguard_cluster_alarm{namespace="default",guard="etcd",alarm="NOSPACE",instance="10.0.0.1:8080"}'
        values: '0+0x5 1+0x4 stale'
      - series: 'etcdguard_cluster_alarm{namespace="default",guard="etcd",alarm="NOSPACE",instance="10.0.0.2:8080"}'
        values: '_x12 1+0x8 0+0x10'
      - series: 'etcdguard_cluster_alarm{namespace="default",guard="etcd",alarm="CORRUPT",instance="10.0.0.2:8080"}'
        values: '_x12 0+0x19'
    alert_rule_test:
      - alertname: EtcdGuardAlarmRaised
        eval_time: 5m
        exp_alerts: []
      - alertname: EtcdGuardAlarmRaised
        eval_time: 8m
        exp_alerts: &firing
          - exp_labels: { severity: critical, namespace: default, guard: etcd, alarm: NOSPACE }
            exp_annotations:
              summary: 'etcd cluster default/etcd has a NOSPACE alarm.'
              description: 'etcd rejects writes, although its members may look healthy. The alarm stays until you disarm it, even after its member is replaced.'
              runbook: docs/runbooks/EtcdGuardAlarmRaised.md
      - alertname: EtcdGuardAlarmRaised
        eval_time: 11m30s
        exp_alerts: *firing
      - alertname: EtcdGuardAlarmRaised
        eval_time: 22m
        exp_alerts: []
  - name: 'Near miss: a job defragments and disarms the alarm within a minute.'
    interval: 15s
    input_series:
      - series: 'etcdguard_cluster_alarm{namespace="default",guard="etcd",alarm="NOSPACE",instance="10.0.0.1:8080"}'
        values: '0+0x7 1+0x2 0+0x20'
    alert_rule_test:
      - alertname: EtcdGuardAlarmRaised
        eval_time: 2m30s
        exp_alerts: []
      - alertname: EtcdGuardAlarmRaised
        eval_time: 4m
        exp_alerts: []
  - name: 'Near miss: etcd reports that it has no alarm.'
    interval: 1m
    input_series:
      - series: 'etcdguard_cluster_alarm{namespace="default",guard="etcd",alarm="NOSPACE",instance="10.0.0.1:8080"}'
        values: '0+0x20'
    alert_rule_test:
      - alertname: EtcdGuardAlarmRaised
        eval_time: 10m
        exp_alerts: []
