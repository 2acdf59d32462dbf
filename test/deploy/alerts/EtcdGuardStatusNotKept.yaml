rule_files: [../../../deploy/webhook/components/monitoring/etcd-guard.rules.yml]
evaluation_interval: 15s
tests:
  - name: "The Lease is nobody's for five minutes; then the other has it."
    interval: 1m
    input_series:
      - series: 'etcdguard_keeps_status{job="etcd-guard",instance="10.0.0.1:8080"}'
        values: '1+0x2 0+0x20'
      - series: 'etcdguard_keeps_status{job="etcd-guard",instance="10.0.0.2:8080"}'
        values: '0+0x12 1+0x10'
    alert_rule_test:
      - alertname: EtcdGuardStatusNotKept
        eval_time: 7m
        exp_alerts: []
      - alertname: EtcdGuardStatusNotKept
        eval_time: 8m
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: 'No replica of etcd-guard monitors the etcd clusters.'
              description: "Deletions are still checked, but the status of EtcdGuards is stale. The etcdguard_cluster metrics are missing, so alerts about lost leaders and missing members can't fire."
              runbook: docs/runbooks/EtcdGuardStatusNotKept.md
      - alertname: EtcdGuardStatusNotKept
        eval_time: 13m
        exp_alerts: []
  - name: 'Near miss: it changes hands, with four minutes between.'
    interval: 1m
    input_series:
      - series: 'etcdguard_keeps_status{job="etcd-guard",instance="10.0.0.1:8080"}'
        values: '1+0x2 0+0x20'
      - series: 'etcdguard_keeps_status{job="etcd-guard",instance="10.0.0.2:8080"}'
        values: '0+0x6 1+0x10'
    alert_rule_test:
      - alertname: EtcdGuardStatusNotKept
        eval_time: 3m
        exp_alerts: []
      - alertname: EtcdGuardStatusNotKept
        eval_time: 6m
        exp_alerts: []
      - alertname: EtcdGuardStatusNotKept
        eval_time: 7m
        exp_alerts: []
      - alertname: EtcdGuardStatusNotKept
        eval_time: 8m
        exp_alerts: []
      - alertname: EtcdGuardStatusNotKept
        eval_time: 9m
        exp_alerts: []
      - alertname: EtcdGuardStatusNotKept
        eval_time: 15m
        exp_alerts: []
  - name: 'Near miss: no replica is there at all, which is another alert.'
    interval: 1m
    input_series:
      - series: 'etcdguard_keeps_status{job="etcd-guard",instance="10.0.0.1:8080"}'
        values: '1+0x2 stale'
    alert_rule_test:
      - alertname: EtcdGuardStatusNotKept
        eval_time: 20m
        exp_alerts: []
