rule_files: [../../../deploy/webhook/components/monitoring/etcd-guard.rules.yml]
evaluation_interval: 15s
tests:
  - name: 'It has less than a fortnight left; then it is renewed.'
    interval: 5m
    input_series:
      - series: 'etcdguard_certificate_expiry_timestamp_seconds{job="etcd-guard",instance="10.0.0.1:8080"}'
        values: '1211400+0x24 7776000+0x20'
      - series: 'etcdguard_certificate_expiry_timestamp_seconds{job="etcd-guard",instance="10.0.0.2:8080"}'
        values: '7776000+0x50'
    alert_rule_test:
      - alertname: EtcdGuardCertificateExpiring
        eval_time: 1h
        exp_alerts: []
      - alertname: EtcdGuardCertificateExpiring
        eval_time: 1h40m
        exp_alerts:
          - exp_labels: { severity: warning, job: 'etcd-guard', instance: '10.0.0.1:8080' }
            exp_annotations:
              summary: 'The certificate that etcd-guard serves at 10.0.0.1:8080 expires in 13d 22h 50m 0s.'
              description: 'The certificate should have been renewed by now. When it expires, the API server rejects it, and pods in protected namespaces can no longer be deleted.'
              runbook: docs/runbooks/EtcdGuardCertificateExpiring.md
      - alertname: EtcdGuardCertificateExpiring
        eval_time: 2h10m
        exp_alerts: []
  - name: 'Near miss: it is renewed just in time.'
    interval: 5m
    input_series:
      - series: 'etcdguard_certificate_expiry_timestamp_seconds{job="etcd-guard",instance="10.0.0.1:8080"}'
        values: '1211400+0x16 7776000+0x20'
    alert_rule_test:
      - alertname: EtcdGuardCertificateExpiring
        eval_time: 1h
        exp_alerts: []
      - alertname: EtcdGuardCertificateExpiring
        eval_time: 1h25m
        exp_alerts: []
      - alertname: EtcdGuardCertificateExpiring
        eval_time: 2h
        exp_alerts: []
  - name: 'Near miss: a replica that has no certificate yet says nothing.'
    interval: 5m
    input_series:
      - series: 'etcdguard_ready{job="etcd-guard",instance="10.0.0.1:8080"}'
        values: '0+0x40'
    alert_rule_test:
      - alertname: EtcdGuardCertificateExpiring
        eval_time: 3h
        exp_alerts: []
