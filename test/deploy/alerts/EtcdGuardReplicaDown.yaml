rule_files: [../../../deploy/webhook/components/monitoring/etcd-guard.rules.yml]
evaluation_interval: 15s
tests:
  - name: "It can't be scraped; then it can."
    interval: 1m
    input_series:
      - series: 'up{job="etcd-guard",instance="10.0.0.1:8080"}'
        values: '1+0x30'
      - series: 'up{job="etcd-guard",instance="10.0.0.2:8080"}'
        values: '1+0x2 0+0x12 1+0x10'
    alert_rule_test:
      - alertname: EtcdGuardReplicaDown
        eval_time: 12m
        exp_alerts: []
      - alertname: EtcdGuardReplicaDown
        eval_time: 13m
        exp_alerts:
          - exp_labels: { severity: warning, job: 'etcd-guard', instance: '10.0.0.2:8080' }
            exp_annotations:
              summary: 'etcd-guard at 10.0.0.2:8080 is unreachable or not ready.'
              description: 'The replica has been down for 10 minutes. If it is the last replica, EtcdGuardDown fires too. Otherwise the other replicas still respond, but one more failure could block deletions of etcd pods.'
              runbook: docs/runbooks/EtcdGuardReplicaDown.md
      - alertname: EtcdGuardReplicaDown
        eval_time: 16m
        exp_alerts: []
  - name: 'It answers, but takes no reviews; then it does.'
    interval: 1m
    input_series:
      - series: 'up{job="etcd-guard",instance="10.0.0.1:8080"}'
        values: '1+0x30'
      - series: 'etcdguard_ready{job="etcd-guard",instance="10.0.0.1:8080"}'
        values: '1+0x2 0+0x12 1+0x10'
    alert_rule_test:
      - alertname: EtcdGuardReplicaDown
        eval_time: 12m
        exp_alerts: []
      - alertname: EtcdGuardReplicaDown
        eval_time: 13m
        exp_alerts:
          - exp_labels: { severity: warning, job: 'etcd-guard', instance: '10.0.0.1:8080' }
            exp_annotations:
              summary: 'etcd-guard at 10.0.0.1:8080 is unreachable or not ready.'
              description: 'The replica has been down for 10 minutes. If it is the last replica, EtcdGuardDown fires too. Otherwise the other replicas still respond, but one more failure could block deletions of etcd pods.'
              runbook: docs/runbooks/EtcdGuardReplicaDown.md
      - alertname: EtcdGuardReplicaDown
        eval_time: 16m
        exp_alerts: []
  - name: 'Near miss: a restart of nine minutes, and another job that is down.'
    interval: 1m
    input_series:
      - series: 'up{job="etcd-guard",instance="10.0.0.1:8080"}'
        values: '1+0x2 0+0x8 1+0x9'
      - series: 'up{job="other",instance="10.0.0.2:8080"}'
        values: '0+0x30'
    alert_rule_test:
      - alertname: EtcdGuardReplicaDown
        eval_time: 11m
        exp_alerts: []
      - alertname: EtcdGuardReplicaDown
        eval_time: 12m
        exp_alerts: []
      - alertname: EtcdGuardReplicaDown
        eval_time: 20m
        exp_alerts: []
