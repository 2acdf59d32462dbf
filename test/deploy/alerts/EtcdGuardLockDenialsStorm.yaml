rule_files: [../../../deploy/webhook/components/monitoring/etcd-guard.rules.yml]
evaluation_interval: 15s
tests:
  - name: 'A controller that tries every five seconds, on two kinds of objects, at two replicas; then the lock ends.'
    interval: 1m
    input_series:
      - series: 'etcdguard_lock_denials_total{namespace="default",lock="lockred",instance="10.0.0.1:8080",operation="UPDATE",resource="statefulsets.apps"}'
        values: '_x5 1+6x20 121+0x20'
      - series: 'etcdguard_lock_denials_total{namespace="default",lock="lockred",instance="10.0.0.2:8080",operation="DELETE",resource="pods"}'
        values: '_x5 1+6x20 121+0x20'
    alert_rule_test:
      - alertname: EtcdGuardLockDenialsStorm
        eval_time: 15m
        exp_alerts: []
      - alertname: EtcdGuardLockDenialsStorm
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, namespace: default, lock: lockred }
            exp_annotations:
              summary: 'ExclusiveLock default/lockred denies changes repeatedly.'
              description: "The lock has denied 12 requests a minute for 10 minutes. A controller or a script keeps retrying. It can't succeed until the lock ends, or until spec.exclusive lists that caller."
              runbook: docs/runbooks/EtcdGuardLockDenialsStorm.md
      - alertname: EtcdGuardLockDenialsStorm
        eval_time: 36m
        exp_alerts: []
  - name: 'Near miss: two locks of one namespace, each less than six a minute, together more.'
    interval: 1m
    input_series:
      - series: 'etcdguard_lock_denials_total{namespace="default",lock="lockred",instance="10.0.0.1:8080",operation="UPDATE",resource="pods"}'
        values: '0+5x60'
      - series: 'etcdguard_lock_denials_total{namespace="default",lock="lockblue",instance="10.0.0.1:8080",operation="UPDATE",resource="pods"}'
        values: '0+5x60'
    alert_rule_test:
      - alertname: EtcdGuardLockDenialsStorm
        eval_time: 20m
        exp_alerts: []
      - alertname: EtcdGuardLockDenialsStorm
        eval_time: 60m
        exp_alerts: []
  - name: 'Near miss: a script that is refused every five seconds, for eight minutes only.'
    interval: 1m
    input_series:
      - series: 'etcdguard_lock_denials_total{namespace="default",lock="lockred",instance="10.0.0.1:8080",operation="DELETE",resource="pods"}'
        values: '0+0x5 0+12x7 84+0x30'
    alert_rule_test:
      - alertname: EtcdGuardLockDenialsStorm
        eval_time: 12m
        exp_alerts: []
      - alertname: EtcdGuardLockDenialsStorm
        eval_time: 15m
        exp_alerts: []
      - alertname: EtcdGuardLockDenialsStorm
        eval_time: 18m
        exp_alerts: []
      - alertname: EtcdGuardLockDenialsStorm
        eval_time: 30m
        exp_alerts: []
  - name: 'Near miss: many refusals long ago, whose series goes, and a replica that starts anew.'
    interval: 1m
    input_series:
      - series: 'etcdguard_lock_denials_total{namespace="default",lock="lockred",instance="10.0.0.1:8080",operation="UPDATE",resource="pods"}'
        values: '1000+0x10 _x30'
      - series: 'etcdguard_lock_denials_total{namespace="default",lock="lockred",instance="10.0.0.2:8080",operation="UPDATE",resource="pods"}'
        values: '1000+0x10 1+0x30'
    alert_rule_test:
      - alertname: EtcdGuardLockDenialsStorm
        eval_time: 12m
        exp_alerts: []
      - alertname: EtcdGuardLockDenialsStorm
        eval_time: 22m
        exp_alerts: []
