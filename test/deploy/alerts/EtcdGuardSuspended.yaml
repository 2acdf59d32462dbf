rule_files: [../../../deploy/webhook/components/monitoring/etcd-guard.rules.yml]
evaluation_interval: 15s
tests:
  - name: 'Suspended and forgotten: its pods run on; then it is protected again.'
    interval: 1m
    input_series:
      - series: 'etcdguard_suspended{namespace="default",guard="etcd",instance="10.0.0.1:8080"}'
        values: '0+0x5 1+0x80 0+0x20'
      - series: 'etcdguard_guarded_pods{namespace="default",guard="etcd",instance="10.0.0.1:8080"}'
        values: '3+0x110'
    alert_rule_test:
      - alertname: EtcdGuardSuspended
        eval_time: 65m
        exp_alerts: []
      - alertname: EtcdGuardSuspended
        eval_time: 67m
        exp_alerts:
          - exp_labels: { severity: warning, namespace: default, guard: etcd }
            exp_annotations:
              summary: 'etcd cluster default/etcd has 3 pods, and is not protected.'
              description: 'Its EtcdGuard has been suspended for at least an hour, as for a shutdown, but the pods still exist. Any of them can be deleted.'
              runbook: docs/runbooks/EtcdGuardSuspended.md
      - alertname: EtcdGuardSuspended
        eval_time: 92m
        exp_alerts: []
  - name: 'Near miss: it was suspended, and shut down for hours.'
    interval: 1m
    input_series:
      - series: 'etcdguard_suspended{namespace="default",guard="etcd",instance="10.0.0.1:8080"}'
        values: '0+0x5 1+0x200'
      - series: 'etcdguard_guarded_pods{namespace="default",guard="etcd",instance="10.0.0.1:8080"}'
        values: '3+0x10 0+0x200'
    alert_rule_test:
      - alertname: EtcdGuardSuspended
        eval_time: 70m
        exp_alerts: []
      - alertname: EtcdGuardSuspended
        eval_time: 3h
        exp_alerts: []
