rule_files: [../../../deploy/webhook/components/monitoring/etcd-guard.rules.yml]
evaluation_interval: 15s
tests:
  - name: 'Once; a quarter of an hour later it is over.'
    interval: 1m
    input_series:
      - series: 'etcdguard_break_glass_total{namespace="default",guard="etcd",instance="10.0.0.1:8080",job="etcd-guard"}'
        values: '0+0x5 1+0x40'
      - series: 'etcdguard_break_glass_total{namespace="default",guard="etcd",instance="10.0.0.2:8080",job="etcd-guard"}'
        values: '0+0x45'
      - series: 'process_start_time_seconds{job="etcd-guard",instance="10.0.0.1:8080"}'
        values: '-9000+0x45'
      - series: 'process_start_time_seconds{job="etcd-guard",instance="10.0.0.2:8080"}'
        values: '-9000+0x45'
    alert_rule_test:
      - alertname: EtcdGuardBreakGlassUsed
        eval_time: 5m
        exp_alerts: []
      - alertname: EtcdGuardBreakGlassUsed
        eval_time: 7m
        exp_alerts:
          - exp_labels: { severity: warning, namespace: default, guard: etcd }
            exp_annotations:
              summary: 'A pod or PVC of etcd cluster default/etcd was deleted without a check, by break-glass.'
              description: 'In the last 15 minutes, a deletion was allowed because of the annotation etcd-guard.io/break-glass. Check that the cluster has a leader, and that its members are back.'
              runbook: docs/runbooks/EtcdGuardBreakGlassUsed.md
      - alertname: EtcdGuardBreakGlassUsed
        eval_time: 22m
        exp_alerts: []
  - name: 'Once, by a replica that had just started, before it was scraped for the first time.'
    interval: 1m
    input_series:
      - series: 'etcdguard_break_glass_total{namespace="default",guard="etcd",instance="10.0.0.1:8080",job="etcd-guard"}'
        values: '_x20 1+0x40'
      - series: 'process_start_time_seconds{job="etcd-guard",instance="10.0.0.1:8080"}'
        values: '_x20 1190+0x40'
    alert_rule_test:
      - alertname: EtcdGuardBreakGlassUsed
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, namespace: default, guard: etcd }
            exp_annotations:
              summary: 'A pod or PVC of etcd cluster default/etcd was deleted without a check, by break-glass.'
              description: 'In the last 15 minutes, a deletion was allowed because of the annotation etcd-guard.io/break-glass. Check that the cluster has a leader, and that its members are back.'
              runbook: docs/runbooks/EtcdGuardBreakGlassUsed.md
      - alertname: EtcdGuardBreakGlassUsed
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, namespace: default, guard: etcd }
            exp_annotations:
              summary: 'A pod or PVC of etcd cluster default/etcd was deleted without a check, by break-glass.'
              description: 'In the last 15 minutes, a deletion was allowed because of the annotation etcd-guard.io/break-glass. Check that the cluster has a leader, and that its members are back.'
              runbook: docs/runbooks/EtcdGuardBreakGlassUsed.md
      - alertname: EtcdGuardBreakGlassUsed
        eval_time: 36m
        exp_alerts: []
  - name: 'Near miss: used a day ago, and Prometheus was away for an hour.'
    interval: 1m
    input_series:
      - series: 'etcdguard_break_glass_total{namespace="default",guard="etcd",instance="10.0.0.1:8080",job="etcd-guard"}'
        values: '3+0x10 _x60 3+0x40'
      - series: 'process_start_time_seconds{job="etcd-guard",instance="10.0.0.1:8080"}'
        values: '-90000+0x10 _x60 -90000+0x40'
    alert_rule_test:
      - alertname: EtcdGuardBreakGlassUsed
        eval_time: 5m
        exp_alerts: []
      - alertname: EtcdGuardBreakGlassUsed
        eval_time: 72m
        exp_alerts: []
      - alertname: EtcdGuardBreakGlassUsed
        eval_time: 90m
        exp_alerts: []
  - name: 'Near miss: never used, and a replica starts.'
    interval: 1m
    input_series:
      - series: 'etcdguard_break_glass_total{namespace="default",guard="etcd",instance="10.0.0.1:8080",job="etcd-guard"}'
        values: '_x20 0+0x40'
      - series: 'process_start_time_seconds{job="etcd-guard",instance="10.0.0.1:8080"}'
        values: '_x20 1190+0x40'
    alert_rule_test:
      - alertname: EtcdGuardBreakGlassUsed
        eval_time: 20m
        exp_alerts: []
      - alertname: EtcdGuardBreakGlassUsed
        eval_time: 25m
        exp_alerts: []
  - name: 'On a PVC.'
    interval: 1m
    input_series:
      - series: 'etcdguard_break_glass_total{namespace="default",guard="etcd",instance="10.0.0.1:8080",job="etcd-guard"}'
        values: '0+0x45'
      - series: 'etcdguard_claim_reviews_total{decision="allow",reason="BreakGlass",namespace="default",guard="etcd",instance="10.0.0.1:8080",job="etcd-guard"}'
        values: '0+0x5 1+0x40'
    alert_rule_test:
      - alertname: EtcdGuardBreakGlassUsed
        eval_time: 5m
        exp_alerts: []
      - alertname: EtcdGuardBreakGlassUsed
        eval_time: 7m
        exp_alerts:
          - exp_labels: { severity: warning, namespace: default, guard: etcd }
            exp_annotations:
              summary: 'A pod or PVC of etcd cluster default/etcd was deleted without a check, by break-glass.'
              description: 'In the last 15 minutes, a deletion was allowed because of the annotation etcd-guard.io/break-glass. Check that the cluster has a leader, and that its members are back.'
              runbook: docs/runbooks/EtcdGuardBreakGlassUsed.md
      - alertname: EtcdGuardBreakGlassUsed
        eval_time: 22m
        exp_alerts: []
  - name: 'On a PVC, by a replica that had not been scraped yet.'
    interval: 1m
    input_series:
      - series: 'etcdguard_break_glass_total{namespace="default",guard="etcd",instance="10.0.0.1:8080",job="etcd-guard"}'
        values: '_x20 0+0x40'
      - series: 'etcdguard_claim_reviews_total{decision="allow",reason="BreakGlass",namespace="default",guard="etcd",instance="10.0.0.1:8080",job="etcd-guard"}'
        values: '_x20 1+0x40'
      - series: 'process_start_time_seconds{job="etcd-guard",instance="10.0.0.1:8080"}'
        values: '_x20 1190+0x40'
    alert_rule_test:
      - alertname: EtcdGuardBreakGlassUsed
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, namespace: default, guard: etcd }
            exp_annotations:
              summary: 'A pod or PVC of etcd cluster default/etcd was deleted without a check, by break-glass.'
              description: 'In the last 15 minutes, a deletion was allowed because of the annotation etcd-guard.io/break-glass. Check that the cluster has a leader, and that its members are back.'
              runbook: docs/runbooks/EtcdGuardBreakGlassUsed.md
      - alertname: EtcdGuardBreakGlassUsed
        eval_time: 36m
        exp_alerts: []
  - name: 'Near miss: a PVC is deleted after a check.'
    interval: 1m
    input_series:
      - series: 'etcdguard_claim_reviews_total{decision="allow",reason="BreakGlass",namespace="default",guard="etcd",instance="10.0.0.1:8080",job="etcd-guard"}'
        values: '0+0x20'
      - series: 'etcdguard_claim_reviews_total{decision="allow",reason="NotAMember",namespace="default",guard="etcd",instance="10.0.0.1:8080",job="etcd-guard"}'
        values: '0+0x5 1+0x15'
      - series: 'process_start_time_seconds{job="etcd-guard",instance="10.0.0.1:8080"}'
        values: '0+0x20'
    alert_rule_test:
      - alertname: EtcdGuardBreakGlassUsed
        eval_time: 7m
        exp_alerts: []
