rule_files: [../../../deploy/webhook/components/monitoring/etcd-guard.rules.yml]
evaluation_interval: 15s
tests:
  - name: 'Half of all are not answered; then all are.'
    interval: 1m
    input_series:
      - series: 'etcdguard_etcd_request_duration_seconds_count{method="Status",outcome="ok",instance="10.0.0.1:8080"}'
        values: '0+0x5 0+6x60'
      - series: 'etcdguard_etcd_request_duration_seconds_count{method="Status",outcome="error",instance="10.0.0.1:8080"}'
        values: '0+0x65'
      - series: 'etcdguard_etcd_request_duration_seconds_count{method="Status",outcome="timeout",instance="10.0.0.1:8080"}'
        values: '0+0x5 0+6x20 126+0x40'
    alert_rule_test:
      - alertname: EtcdGuardEtcdCallsTimeOut
        eval_time: 14m
        exp_alerts: []
      - alertname: EtcdGuardEtcdCallsTimeOut
        eval_time: 17m
        exp_alerts:
          - exp_labels: { severity: warning, method: 'Status' }
            exp_annotations:
              summary: '50% of the Status requests to etcd time out.'
              description: 'That is more than one dead member out of three would cause. Check the network between etcd-guard and etcd, and etcd itself.'
              runbook: docs/runbooks/EtcdGuardEtcdCallsTimeOut.md
      - alertname: EtcdGuardEtcdCallsTimeOut
        eval_time: 40m
        exp_alerts: []
  - name: 'Near miss: one of three members is dead.'
    interval: 1m
    input_series:
      - series: 'etcdguard_etcd_request_duration_seconds_count{method="Status",outcome="ok",instance="10.0.0.1:8080"}'
        values: '0+8x60'
      - series: 'etcdguard_etcd_request_duration_seconds_count{method="Status",outcome="error",instance="10.0.0.1:8080"}'
        values: '0+0x60'
      - series: 'etcdguard_etcd_request_duration_seconds_count{method="Status",outcome="timeout",instance="10.0.0.1:8080"}'
        values: '0+4x60'
    alert_rule_test:
      - alertname: EtcdGuardEtcdCallsTimeOut
        eval_time: 17m
        exp_alerts: []
      - alertname: EtcdGuardEtcdCallsTimeOut
        eval_time: 50m
        exp_alerts: []
  - name: 'Near miss: nobody asks.'
    interval: 1m
    input_series:
      - series: 'etcdguard_etcd_request_duration_seconds_count{method="Status",outcome="ok",instance="10.0.0.1:8080"}'
        values: '0+0x60'
      - series: 'etcdguard_etcd_request_duration_seconds_count{method="Status",outcome="error",instance="10.0.0.1:8080"}'
        values: '0+0x60'
      - series: 'etcdguard_etcd_request_duration_seconds_count{method="Status",outcome="timeout",instance="10.0.0.1:8080"}'
        values: '0+0x60'
    alert_rule_test:
      - alertname: EtcdGuardEtcdCallsTimeOut
        eval_time: 17m
        exp_alerts: []
      - alertname: EtcdGuardEtcdCallsTimeOut
        eval_time: 50m
        exp_alerts: []
