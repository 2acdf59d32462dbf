rule_files: [../../../deploy/webhook/components/monitoring/etcd-guard.rules.yml]
evaluation_interval: 15s
tests:
  - name: 'All claims are deleted by slip; then the members are replaced one by one.'
    interval: 1m
    input_series:
      - series: 'etcdguard_members_losing_data{namespace="default",guard="etcd",instance="10.0.0.1:8080"}'
        values: '0+0x5 3+0x20 0+0x20'
    alert_rule_test:
      - alertname: EtcdGuardClaimTerminating
        eval_time: 10m
        exp_alerts: []
      - alertname: EtcdGuardClaimTerminating
        eval_time: 12m
        exp_alerts:
          - exp_labels: { severity: critical, namespace: default, guard: etcd }
            exp_annotations:
              summary: '3 pods of etcd cluster default/etcd will lose their data when they are deleted.'
              description: 'The PersistentVolumeClaims that hold their data are being deleted. The members keep working until their pods are replaced. Save a snapshot now, then replace the members one at a time.'
              runbook: docs/runbooks/EtcdGuardClaimTerminating.md
      - alertname: EtcdGuardClaimTerminating
        eval_time: 30m
        exp_alerts: []
  - name: 'Near miss: a broken member is replaced, and its claim waits for its pod for a minute.'
    interval: 1m
    input_series:
      - series: 'etcdguard_members_losing_data{namespace="default",guard="etcd",instance="10.0.0.1:8080"}'
        values: '0+0x5 1 0+0x20'
    alert_rule_test:
      - alertname: EtcdGuardClaimTerminating
        eval_time: 8m
        exp_alerts: []
      - alertname: EtcdGuardClaimTerminating
        eval_time: 15m
        exp_alerts: []
