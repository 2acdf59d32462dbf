rule_files: [../../../deploy/webhook/components/monitoring/etcd-guard.rules.yml]
evaluation_interval: 15s
tests:
  - name: 'All answers take more than half a second for ten minutes; then they are quick.'
    interval: 1m
    input_series:
      - series: 'etcdguard_etcd_request_duration_seconds_bucket{method="Status",outcome="ok",instance="10.0.0.1:8080",le="0.5"}'
        values: '0+0x5 0+0x30 0+60x40'
      - series: 'etcdguard_etcd_request_duration_seconds_bucket{method="Status",outcome="ok",instance="10.0.0.1:8080",le="1"}'
        values: '0+0x5 0+60x30 1860+60x40'
      - series: 'etcdguard_etcd_request_duration_seconds_bucket{method="Status",outcome="ok",instance="10.0.0.1:8080",le="+Inf"}'
        values: '0+0x5 0+60x30 1860+60x40'
    alert_rule_test:
      - alertname: EtcdGuardEtcdCallsSlow
        eval_time: 14m
        exp_alerts: []
      - alertname: EtcdGuardEtcdCallsSlow
        eval_time: 17m
        exp_alerts:
          - exp_labels: { severity: warning, method: 'Status' }
            exp_annotations:
              summary: 'etcd responds slowly to Status.'
              description: 'One response in ten takes more than 950ms. The usual causes are slow disks and distant members. Deletions may be denied as Unverifiable.'
              runbook: docs/runbooks/EtcdGuardEtcdCallsSlow.md
      - alertname: EtcdGuardEtcdCallsSlow
        eval_time: 50m
        exp_alerts: []
  - name: 'Near miss: hand-overs of leadership, and requests that get no answer, may take that long.'
    interval: 1m
    input_series:
      - series: 'etcdguard_etcd_request_duration_seconds_bucket{method="MoveLeader",outcome="ok",instance="10.0.0.1:8080",le="0.5"}'
        values: '0+0x5 0+0x30 0+60x40'
      - series: 'etcdguard_etcd_request_duration_seconds_bucket{method="MoveLeader",outcome="ok",instance="10.0.0.1:8080",le="1"}'
        values: '0+0x5 0+60x30 1860+60x40'
      - series: 'etcdguard_etcd_request_duration_seconds_bucket{method="MoveLeader",outcome="ok",instance="10.0.0.1:8080",le="+Inf"}'
        values: '0+0x5 0+60x30 1860+60x40'
      - series: 'etcdguard_etcd_request_duration_seconds_bucket{method="Range",outcome="timeout",instance="10.0.0.1:8080",le="0.5"}'
        values: '0+0x5 0+0x30 0+60x40'
      - series: 'etcdguard_etcd_request_duration_seconds_bucket{method="Range",outcome="timeout",instance="10.0.0.1:8080",le="1"}'
        values: '0+0x5 0+60x30 1860+60x40'
      - series: 'etcdguard_etcd_request_duration_seconds_bucket{method="Range",outcome="timeout",instance="10.0.0.1:8080",le="+Inf"}'
        values: '0+0x5 0+60x30 1860+60x40'
      - series: 'etcdguard_etcd_request_duration_seconds_bucket{method="Status",outcome="ok",instance="10.0.0.1:8080",le="0.5"}'
        values: '0+60x75'
      - series: 'etcdguard_etcd_request_duration_seconds_bucket{method="Status",outcome="ok",instance="10.0.0.1:8080",le="1"}'
        values: '0+60x75'
      - series: 'etcdguard_etcd_request_duration_seconds_bucket{method="Status",outcome="ok",instance="10.0.0.1:8080",le="+Inf"}'
        values: '0+60x75'
    alert_rule_test:
      - alertname: EtcdGuardEtcdCallsSlow
        eval_time: 17m
        exp_alerts: []
      - alertname: EtcdGuardEtcdCallsSlow
        eval_time: 30m
        exp_alerts: []
  - name: 'Near miss: one answer in twenty.'
    interval: 1m
    input_series:
      - series: 'etcdguard_etcd_request_duration_seconds_bucket{method="Status",outcome="ok",instance="10.0.0.1:8080",le="0.5"}'
        values: '0+57x40'
      - series: 'etcdguard_etcd_request_duration_seconds_bucket{method="Status",outcome="ok",instance="10.0.0.1:8080",le="1"}'
        values: '0+60x40'
      - series: 'etcdguard_etcd_request_duration_seconds_bucket{method="Status",outcome="ok",instance="10.0.0.1:8080",le="+Inf"}'
        values: '0+60x40'
    alert_rule_test:
      - alertname: EtcdGuardEtcdCallsSlow
        eval_time: 17m
        exp_alerts: []
      - alertname: EtcdGuardEtcdCallsSlow
        eval_time: 30m
        exp_alerts: []
