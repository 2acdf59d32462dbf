rule_files: [../../../deploy/webhook/components/monitoring/etcd-guard.rules.yml]
evaluation_interval: 15s
tests:
  - name: 'A broken version of the guard files; an hour later it is over.'
    interval: 1m
    input_series:
      - series: 'etcdguard_reload_failures_total{job="etcd-guard",instance="10.0.0.1:8080",file="guards"}'
        values: '0+0x5 1+0x90'
      - series: 'etcdguard_reload_failures_total{job="etcd-guard",instance="10.0.0.1:8080",file="certificate"}'
        values: '0+0x95'
    alert_rule_test:
      - alertname: EtcdGuardReloadFailed
        eval_time: 5m
        exp_alerts: []
      - alertname: EtcdGuardReloadFailed
        eval_time: 7m
        exp_alerts:
          - exp_labels: { severity: warning, job: 'etcd-guard', instance: '10.0.0.1:8080', file: guards }
            exp_annotations:
              summary: "etcd-guard at 10.0.0.1:8080 can't use the new version of its guards."
              description: "The old version stays in use. etcd-guard's log says what is wrong with the new version."
              runbook: docs/runbooks/EtcdGuardReloadFailed.md
      - alertname: EtcdGuardReloadFailed
        eval_time: 67m
        exp_alerts: []
  - name: 'Near miss: failures of long ago, and a replica that starts anew.'
    interval: 1m
    input_series:
      - series: 'etcdguard_reload_failures_total{job="etcd-guard",instance="10.0.0.1:8080",file="guards"}'
        values: '7+0x45'
      - series: 'etcdguard_reload_failures_total{job="etcd-guard",instance="10.0.0.2:8080",file="guards"}'
        values: '7+0x10 0+0x40'
    alert_rule_test:
      - alertname: EtcdGuardReloadFailed
        eval_time: 7m
        exp_alerts: []
      - alertname: EtcdGuardReloadFailed
        eval_time: 20m
        exp_alerts: []
      - alertname: EtcdGuardReloadFailed
        eval_time: 44m
        exp_alerts: []
