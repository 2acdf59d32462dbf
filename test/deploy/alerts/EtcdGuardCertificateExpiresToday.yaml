rule_files: [../../../deploy/webhook/components/monitoring/etcd-guard.rules.yml]
evaluation_interval: 15s
tests:
  - name: 'It expires, and is renewed half an hour later.'
    interval: 1m
    input_series:
      - series: 'etcdguard_certificate_expiry_timestamp_seconds{job="etcd-guard",instance="10.0.0.1:8080"}'
        values: '87000+0x40 7776000+0x20'
    alert_rule_test:
      - alertname: EtcdGuardCertificateExpiresToday
        eval_time: 14m
        exp_alerts: []
      - alertname: EtcdGuardCertificateExpiresToday
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: critical, job: 'etcd-guard', instance: '10.0.0.1:8080' }
            exp_annotations:
              summary: 'The certificate that etcd-guard serves at 10.0.0.1:8080 has less than a day left, or has expired.'
              description: "Time left (negative if expired): 23h 54m 0s. With an expired certificate, etcd pods can't be deleted, or are not protected with failurePolicy Ignore."
              runbook: docs/runbooks/EtcdGuardCertificateExpiresToday.md
      - alertname: EtcdGuardCertificateExpiresToday
        eval_time: 42m
        exp_alerts: []
  - name: 'It has expired long ago.'
    interval: 1m
    input_series:
      - series: 'etcdguard_certificate_expiry_timestamp_seconds{job="etcd-guard",instance="10.0.0.1:8080"}'
        values: '-3600+0x40'
    alert_rule_test:
      - alertname: EtcdGuardCertificateExpiresToday
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: critical, job: 'etcd-guard', instance: '10.0.0.1:8080' }
            exp_annotations:
              summary: 'The certificate that etcd-guard serves at 10.0.0.1:8080 has less than a day left, or has expired.'
              description: "Time left (negative if expired): -1h 10m 0s. With an expired certificate, etcd pods can't be deleted, or are not protected with failurePolicy Ignore."
              runbook: docs/runbooks/EtcdGuardCertificateExpiresToday.md
  - name: 'Near miss: a day and an hour.'
    interval: 1m
    input_series:
      - series: 'etcdguard_certificate_expiry_timestamp_seconds{job="etcd-guard",instance="10.0.0.1:8080"}'
        values: '90000+0x40'
    alert_rule_test:
      - alertname: EtcdGuardCertificateExpiresToday
        eval_time: 40m
        exp_alerts: []
