rule_files: [../../../deploy/webhook/components/monitoring/etcd-guard.rules.yml]
evaluation_interval: 15s
tests:
  - name: 'Two pods lack something, one at each replica; an hour later it is over.'
    interval: 1m
    input_series:
      - series: 'etcdguard_injections_total{instance="10.0.0.1:8080",outcome="incomplete"}'
        values: '0+0x60 1+0x120'
      - series: 'etcdguard_injections_total{instance="10.0.0.2:8080",outcome="incomplete"}'
        values: '0+0x65 1+0x115'
      - series: 'etcdguard_injections_total{instance="10.0.0.1:8080",outcome="failed"}'
        values: '0+0x180'
    alert_rule_test:
      - alertname: EtcdGuardInjectionIncomplete
        eval_time: 60m
        exp_alerts: []
      - alertname: EtcdGuardInjectionIncomplete
        eval_time: 70m
        exp_alerts:
          - exp_labels: { severity: warning, outcome: incomplete }
            exp_annotations:
              summary: 'New pods lack the files, readiness gate or grace period that their EtcdGuard injects (outcome: incomplete).'
              description: 'Pods affected in the last hour: 2. With the outcome incomplete, a pod got only a part of the injection, or nothing. With failed, it got nothing because of an error in etcd-guard. The pods stay that way until they are replaced.'
              runbook: docs/runbooks/EtcdGuardInjectionIncomplete.md
      - alertname: EtcdGuardInjectionIncomplete
        eval_time: 130m
        exp_alerts: []
  - name: 'The guard fails once, while other pods get all.'
    interval: 1m
    input_series:
      - series: 'etcdguard_injections_total{instance="10.0.0.1:8080",outcome="failed"}'
        values: '3+0x60 4+0x120'
      - series: 'etcdguard_injections_total{instance="10.0.0.1:8080",outcome="injected"}'
        values: '0+1x180'
    alert_rule_test:
      - alertname: EtcdGuardInjectionIncomplete
        eval_time: 62m
        exp_alerts:
          - exp_labels: { severity: warning, outcome: failed }
            exp_annotations:
              summary: 'New pods lack the files, readiness gate or grace period that their EtcdGuard injects (outcome: failed).'
              description: 'Pods affected in the last hour: 1. With the outcome incomplete, a pod got only a part of the injection, or nothing. With failed, it got nothing because of an error in etcd-guard. The pods stay that way until they are replaced.'
              runbook: docs/runbooks/EtcdGuardInjectionIncomplete.md
      - alertname: EtcdGuardInjectionIncomplete
        eval_time: 130m
        exp_alerts: []
  - name: 'Near miss: pods get all, or are asked about twice; what went wrong was before, and a replica starts anew.'
    interval: 1m
    input_series:
      - series: 'etcdguard_injections_total{instance="10.0.0.1:8080",outcome="injected"}'
        values: '0+3x180'
      - series: 'etcdguard_injections_total{instance="10.0.0.1:8080",outcome="unchanged"}'
        values: '0+3x180'
      - series: 'etcdguard_injections_total{instance="10.0.0.1:8080",outcome="incomplete"}'
        values: '7+0x180'
      - series: 'etcdguard_injections_total{instance="10.0.0.1:8080",outcome="failed"}'
        values: '7+0x60 0+0x120'
    alert_rule_test:
      - alertname: EtcdGuardInjectionIncomplete
        eval_time: 30m
        exp_alerts: []
      - alertname: EtcdGuardInjectionIncomplete
        eval_time: 65m
        exp_alerts: []
      - alertname: EtcdGuardInjectionIncomplete
        eval_time: 180m
        exp_alerts: []
