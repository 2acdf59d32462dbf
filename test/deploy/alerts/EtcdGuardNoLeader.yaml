rule_files: [../../../deploy/webhook/components/monitoring/etcd-guard.rules.yml]
evaluation_interval: 15s
tests:
  - name: 'Nobody leads for a minute; then somebody does.'
    interval: 15s
    input_series:
      - series: 'etcdguard_cluster_has_leader{namespace="default",guard="etcd",instance="10.0.0.1:8080"}'
        values: '1+0x4 0+0x8 1+0x10'
    alert_rule_test:
      - alertname: EtcdGuardNoLeader
        eval_time: 1m15s
        exp_alerts: []
      - alertname: EtcdGuardNoLeader
        eval_time: 2m
        exp_alerts: []
      - alertname: EtcdGuardNoLeader
        eval_time: 2m30s
        exp_alerts:
          - exp_labels: { severity: critical, namespace: default, guard: etcd }
            exp_annotations:
              summary: 'etcd cluster default/etcd has no leader that a quorum confirms.'
              description: "Either etcd has lost its quorum and accepts no writes, or etcd-guard can't reach its members. Deletions and evictions of its pods are denied meanwhile."
              runbook: docs/runbooks/EtcdGuardNoLeader.md
      - alertname: EtcdGuardNoLeader
        eval_time: 3m30s
        exp_alerts: []
  - name: 'It goes on firing while another replica takes over the status, and there is nothing for 45 seconds.'
    interval: 15s
    input_series:
      - series: 'etcdguard_cluster_has_leader{namespace="default",guard="etcd",instance="10.0.0.1:8080"}'
        values: '1+0x4 0+0x8 stale'
      - series: 'etcdguard_cluster_has_leader{namespace="default",guard="etcd",instance="10.0.0.2:8080"}'
        values: '_x16 0+0x20'
    alert_rule_test:
      - alertname: EtcdGuardNoLeader
        eval_time: 2m30s
        exp_alerts:
          - exp_labels: { severity: critical, namespace: default, guard: etcd }
            exp_annotations:
              summary: 'etcd cluster default/etcd has no leader that a quorum confirms.'
              description: "Either etcd has lost its quorum and accepts no writes, or etcd-guard can't reach its members. Deletions and evictions of its pods are denied meanwhile."
              runbook: docs/runbooks/EtcdGuardNoLeader.md
      - alertname: EtcdGuardNoLeader
        eval_time: 3m30s
        exp_alerts:
          - exp_labels: { severity: critical, namespace: default, guard: etcd }
            exp_annotations:
              summary: 'etcd cluster default/etcd has no leader that a quorum confirms.'
              description: "Either etcd has lost its quorum and accepts no writes, or etcd-guard can't reach its members. Deletions and evictions of its pods are denied meanwhile."
              runbook: docs/runbooks/EtcdGuardNoLeader.md
      - alertname: EtcdGuardNoLeader
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: critical, namespace: default, guard: etcd }
            exp_annotations:
              summary: 'etcd cluster default/etcd has no leader that a quorum confirms.'
              description: "Either etcd has lost its quorum and accepts no writes, or etcd-guard can't reach its members. Deletions and evictions of its pods are denied meanwhile."
              runbook: docs/runbooks/EtcdGuardNoLeader.md
  - name: 'It ends when the replica that takes over sees a leader, though the last word of the other was that there is none.'
    interval: 15s
    input_series:
      - series: 'etcdguard_cluster_has_leader{namespace="default",guard="etcd",instance="10.0.0.1:8080"}'
        values: '1+0x4 0+0x12 stale'
      - series: 'etcdguard_cluster_has_leader{namespace="default",guard="etcd",instance="10.0.0.2:8080"}'
        values: '_x16 1+0x20'
    alert_rule_test:
      - alertname: EtcdGuardNoLeader
        eval_time: 2m30s
        exp_alerts:
          - exp_labels: { severity: critical, namespace: default, guard: etcd }
            exp_annotations:
              summary: 'etcd cluster default/etcd has no leader that a quorum confirms.'
              description: "Either etcd has lost its quorum and accepts no writes, or etcd-guard can't reach its members. Deletions and evictions of its pods are denied meanwhile."
              runbook: docs/runbooks/EtcdGuardNoLeader.md
      - alertname: EtcdGuardNoLeader
        eval_time: 4m30s
        exp_alerts: []
  - name: 'Near miss: elections of 45 seconds, a change of the replica, and an EtcdGuard that is deleted.'
    interval: 15s
    input_series:
      - series: 'etcdguard_cluster_has_leader{namespace="default",guard="etcd",instance="10.0.0.1:8080"}'
        values: '1+0x4 0+0x2 1+0x4 0+0x2 1+0x3 stale'
      - series: 'etcdguard_cluster_has_leader{namespace="default",guard="etcd",instance="10.0.0.2:8080"}'
        values: '_x20 1+0x4 stale'
    alert_rule_test:
      - alertname: EtcdGuardNoLeader
        eval_time: 2m
        exp_alerts: []
      - alertname: EtcdGuardNoLeader
        eval_time: 3m
        exp_alerts: []
      - alertname: EtcdGuardNoLeader
        eval_time: 4m30s
        exp_alerts: []
      - alertname: EtcdGuardNoLeader
        eval_time: 6m
        exp_alerts: []
      - alertname: EtcdGuardNoLeader
        eval_time: 15m
        exp_alerts: []
  - name: 'Near miss: it is being shut down on purpose.'
    interval: 15s
    input_series:
      - series: 'etcdguard_cluster_has_leader{namespace="default",guard="etcd",instance="10.0.0.1:8080"}'
        values: '1+0x4 0+0x40'
      - series: 'etcdguard_suspended{namespace="default",guard="etcd",instance="10.0.0.1:8080"}'
        values: '0 1+0x44'
    alert_rule_test:
      - alertname: EtcdGuardNoLeader
        eval_time: 8m
        exp_alerts: []
  - name: 'Near miss: auto-protect has made the guard, and has one alert for all that it does not reach.'
    interval: 1m
    input_series:
      - series: 'etcdguard_cluster_has_leader{namespace="default",guard="etcd",instance="10.0.0.1:8080"}'
        values: '0+0x30'
      - series: 'etcdguard_auto_protect_idle{namespace="default",guard="etcd",instance="10.0.0.1:8080"}'
        values: '1+0x30'
    alert_rule_test:
      - alertname: EtcdGuardNoLeader
        eval_time: 20m
        exp_alerts: []
