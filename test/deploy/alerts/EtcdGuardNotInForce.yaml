rule_files: [../../../deploy/webhook/components/monitoring/etcd-guard.rules.yml]
evaluation_interval: 15s
tests:
  - name: 'Its port is wrong; then it is corrected.'
    interval: 1m
    input_series:
      - series: 'etcdguard_in_force{namespace="default",guard="etcd",instance="10.0.0.1:8080"}'
        values: '0+0x30 1+0x30'
      - series: 'etcdguard_guarded_pods{namespace="default",guard="etcd",instance="10.0.0.1:8080"}'
        values: '3+0x60'
    alert_rule_test:
      - alertname: EtcdGuardNotInForce
        eval_time: 9m
        exp_alerts: []
      - alertname: EtcdGuardNotInForce
        eval_time: 11m
        exp_alerts:
          - exp_labels: { severity: warning, namespace: default, guard: etcd }
            exp_annotations:
              summary: 'etcd cluster default/etcd has 3 pods, and is not protected yet.'
              description: "etcd-guard has never seen a quorum of this cluster. Until it does, it allows the deletions that it can't check. The REASON column of `kubectl get etcdguards` says why it can't reach etcd."
              runbook: docs/runbooks/EtcdGuardNotInForce.md
      - alertname: EtcdGuardNotInForce
        eval_time: 35m
        exp_alerts: []
  - name: 'Near miss: no pod has been there yet, or it is being shut down.'
    interval: 1m
    input_series:
      - series: 'etcdguard_in_force{namespace="default",guard="etcd",instance="10.0.0.1:8080"}'
        values: '0+0x60'
      - series: 'etcdguard_guarded_pods{namespace="default",guard="etcd",instance="10.0.0.1:8080"}'
        values: '0+0x30 3+0x30'
      - series: 'etcdguard_suspended{namespace="default",guard="etcd",instance="10.0.0.1:8080"}'
        values: '0+0x30 1+0x30'
    alert_rule_test:
      - alertname: EtcdGuardNotInForce
        eval_time: 25m
        exp_alerts: []
      - alertname: EtcdGuardNotInForce
        eval_time: 55m
        exp_alerts: []
  - name: 'Near miss: auto-protect has made the guard, and has one alert for all that it does not reach.'
    interval: 1m
    input_series:
      - series: 'etcdguard_in_force{namespace="default",guard="etcd",instance="10.0.0.1:8080"}'
        values: '0+0x30'
      - series: 'etcdguard_guarded_pods{namespace="default",guard="etcd",instance="10.0.0.1:8080"}'
        values: '3+0x30'
      - series: 'etcdguard_auto_protect_idle{namespace="default",guard="etcd",instance="10.0.0.1:8080"}'
        values: '1+0x30'
    alert_rule_test:
      - alertname: EtcdGuardNotInForce
        eval_time: 20m
        exp_alerts: []
