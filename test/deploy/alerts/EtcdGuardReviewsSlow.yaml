rule_files: [../../../deploy/webhook/components/monitoring/etcd-guard.rules.yml]
evaluation_interval: 15s
tests:
  - name: 'All reviews take between five and ten seconds for ten minutes; then they are quick.'
    interval: 1m
    input_series:
      - series: 'etcdguard_admission_duration_seconds_bucket{operation="delete",decision="deny",instance="10.0.0.1:8080",le="2.5"}'
        values: '0+0x5 0+0x20 0+6x20'
      - series: 'etcdguard_admission_duration_seconds_bucket{operation="delete",decision="deny",instance="10.0.0.1:8080",le="5"}'
        values: '0+0x5 0+0x20 0+6x20'
      - series: 'etcdguard_admission_duration_seconds_bucket{operation="delete",decision="deny",instance="10.0.0.1:8080",le="10"}'
        values: '0+0x5 0+6x20 126+6x20'
      - series: 'etcdguard_admission_duration_seconds_bucket{operation="delete",decision="deny",instance="10.0.0.1:8080",le="+Inf"}'
        values: '0+0x5 0+6x20 126+6x20'
    alert_rule_test:
      - alertname: EtcdGuardReviewsSlow
        eval_time: 15m
        exp_alerts: []
      - alertname: EtcdGuardReviewsSlow
        eval_time: 17m
        exp_alerts:
          - exp_labels: { severity: warning, operation: delete }
            exp_annotations:
              summary: "Reviews of kind delete are close to the webhook's timeout."
              description: "One review in a hundred takes more than 9.95s. The webhook's timeout is 10 s. Requests for etcd pods that time out are denied, or allowed without a check with failurePolicy Ignore."
              runbook: docs/runbooks/EtcdGuardReviewsSlow.md
      - alertname: EtcdGuardReviewsSlow
        eval_time: 35m
        exp_alerts: []
  - name: 'Near miss: one review of eight seconds, alone.'
    interval: 1m
    input_series:
      - series: 'etcdguard_admission_duration_seconds_bucket{operation="delete",decision="deny",instance="10.0.0.1:8080",le="2.5"}'
        values: '0+0x45'
      - series: 'etcdguard_admission_duration_seconds_bucket{operation="delete",decision="deny",instance="10.0.0.1:8080",le="5"}'
        values: '0+0x45'
      - series: 'etcdguard_admission_duration_seconds_bucket{operation="delete",decision="deny",instance="10.0.0.1:8080",le="10"}'
        values: '0+0x5 1+0x40'
      - series: 'etcdguard_admission_duration_seconds_bucket{operation="delete",decision="deny",instance="10.0.0.1:8080",le="+Inf"}'
        values: '0+0x5 1+0x40'
    alert_rule_test:
      - alertname: EtcdGuardReviewsSlow
        eval_time: 7m
        exp_alerts: []
      - alertname: EtcdGuardReviewsSlow
        eval_time: 10m
        exp_alerts: []
      - alertname: EtcdGuardReviewsSlow
        eval_time: 16m
        exp_alerts: []
  - name: 'Near miss: all take between two and a half and five seconds.'
    interval: 1m
    input_series:
      - series: 'etcdguard_admission_duration_seconds_bucket{operation="delete",decision="deny",instance="10.0.0.1:8080",le="2.5"}'
        values: '0+0x45'
      - series: 'etcdguard_admission_duration_seconds_bucket{operation="delete",decision="deny",instance="10.0.0.1:8080",le="5"}'
        values: '0+6x45'
      - series: 'etcdguard_admission_duration_seconds_bucket{operation="delete",decision="deny",instance="10.0.0.1:8080",le="10"}'
        values: '0+6x45'
      - series: 'etcdguard_admission_duration_seconds_bucket{operation="delete",decision="deny",instance="10.0.0.1:8080",le="+Inf"}'
        values: '0+6x45'
    alert_rule_test:
      - alertname: EtcdGuardReviewsSlow
        eval_time: 20m
        exp_alerts: []
      - alertname: EtcdGuardReviewsSlow
        eval_time: 40m
        exp_alerts: []
