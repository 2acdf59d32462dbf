rule_files: [../../../deploy/webhook/components/monitoring/etcd-guard.rules.yml]
evaluation_interval: 15s
tests:
  - name: 'Somebody tries without end: two minutes reserved, then a moment not. Then they give up.'
    interval: 1m
    input_series:
      - series: 'etcdguard_reservations{namespace="default",guard="etcd",instance="10.0.0.1:8080"}'
        values: '0+0x10 1+0x1 0+0x0 1+0x4 0+0x0 1+0x4 0+0x0 1+0x12 0+0x30'
    alert_rule_test:
      - alertname: EtcdGuardReservationStuck
        eval_time: 20m
        exp_alerts: []
      - alertname: EtcdGuardReservationStuck
        eval_time: 29m
        exp_alerts:
          - exp_labels: { severity: warning, namespace: default, guard: etcd }
            exp_annotations:
              summary: "A pod of etcd cluster default/etcd can't be deleted, although etcd-guard allows it."
              description: 'A deletion was reserved for 16 of the last 20 minutes. Another webhook or a PodDisruptionBudget denies that deletion. Until the reservation ends, deletions of the other members are denied.'
              runbook: docs/runbooks/EtcdGuardReservationStuck.md
      - alertname: EtcdGuardReservationStuck
        eval_time: 45m
        exp_alerts: []
  - name: 'Also when another replica takes over the status.'
    interval: 1m
    input_series:
      - series: 'etcdguard_reservations{namespace="default",guard="etcd",instance="10.0.0.1:8080"}'
        values: '1+0x9 stale'
      - series: 'etcdguard_reservations{namespace="default",guard="etcd",instance="10.0.0.2:8080"}'
        values: '_x12 1+0x20'
    alert_rule_test:
      - alertname: EtcdGuardReservationStuck
        eval_time: 14m
        exp_alerts: []
      - alertname: EtcdGuardReservationStuck
        eval_time: 18m
        exp_alerts:
          - exp_labels: { severity: warning, namespace: default, guard: etcd }
            exp_annotations:
              summary: "A pod of etcd cluster default/etcd can't be deleted, although etcd-guard allows it."
              description: 'A deletion was reserved for 17 of the last 20 minutes. Another webhook or a PodDisruptionBudget denies that deletion. Until the reservation ends, deletions of the other members are denied.'
              runbook: docs/runbooks/EtcdGuardReservationStuck.md
  - name: 'Near miss: five members are replaced one after the other, two minutes each.'
    interval: 1m
    input_series:
      - series: 'etcdguard_reservations{namespace="default",guard="etcd",instance="10.0.0.1:8080"}'
        values: '0+0x4 1+0x1 0+0x1 1+0x1 0+0x1 1+0x1 0+0x1 1+0x1 0+0x1 1+0x1 0+0x20'
    alert_rule_test:
      - alertname: EtcdGuardReservationStuck
        eval_time: 10m
        exp_alerts: []
      - alertname: EtcdGuardReservationStuck
        eval_time: 20m
        exp_alerts: []
      - alertname: EtcdGuardReservationStuck
        eval_time: 25m
        exp_alerts: []
      - alertname: EtcdGuardReservationStuck
        eval_time: 30m
        exp_alerts: []
