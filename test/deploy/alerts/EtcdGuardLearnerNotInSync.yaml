rule_files: [../../../deploy/webhook/components/monitoring/etcd-guard.rules.yml]
evaluation_interval: 15s
tests:
  - name: 'A learner is behind for half an hour; then it has caught up.'
    interval: 1m
    input_series:
      - series: 'etcdguard_cluster_learner_in_sync{namespace="default",guard="etcd",member="etcd-3",instance="10.0.0.1:8080"}'
        values: '_x2 0+0x40 1+0x10'
    alert_rule_test:
      - alertname: EtcdGuardLearnerNotInSync
        eval_time: 31m
        exp_alerts: []
      - alertname: EtcdGuardLearnerNotInSync
        eval_time: 33m
        exp_alerts:
          - exp_labels: { severity: warning, namespace: default, guard: etcd, member: etcd-3 }
            exp_annotations:
              summary: 'Learner etcd-3 of etcd cluster default/etcd is not catching up.'
              description: "For 30 minutes the learner has been behind the leader or unreachable, so it can't be promoted. The cluster has one voter fewer than planned."
              runbook: docs/runbooks/EtcdGuardLearnerNotInSync.md
      - alertname: EtcdGuardLearnerNotInSync
        eval_time: 45m
        exp_alerts: []
  - name: 'Another replica takes over the status meanwhile.'
    interval: 1m
    input_series:
      - series: 'etcdguard_cluster_learner_in_sync{namespace="default",guard="etcd",member="8e9e05c52164694d",instance="10.0.0.1:8080"}'
        values: '0+0x20 stale'
      - series: 'etcdguard_cluster_learner_in_sync{namespace="default",guard="etcd",member="8e9e05c52164694d",instance="10.0.0.2:8080"}'
        values: '_x22 0+0x20'
    alert_rule_test:
      - alertname: EtcdGuardLearnerNotInSync
        eval_time: 29m
        exp_alerts: []
      - alertname: EtcdGuardLearnerNotInSync
        eval_time: 31m
        exp_alerts:
          - exp_labels: { severity: warning, namespace: default, guard: etcd, member: 8e9e05c52164694d }
            exp_annotations:
              summary: 'Learner 8e9e05c52164694d of etcd cluster default/etcd is not catching up.'
              description: "For 30 minutes the learner has been behind the leader or unreachable, so it can't be promoted. The cluster has one voter fewer than planned."
              runbook: docs/runbooks/EtcdGuardLearnerNotInSync.md
  - name: 'Near miss: promoted after 25 minutes, so that its series ends.'
    interval: 1m
    input_series:
      - series: 'etcdguard_cluster_learner_in_sync{namespace="default",guard="etcd",member="etcd-3",instance="10.0.0.1:8080"}'
        values: '0+0x25 stale'
    alert_rule_test:
      - alertname: EtcdGuardLearnerNotInSync
        eval_time: 24m
        exp_alerts: []
      - alertname: EtcdGuardLearnerNotInSync
        eval_time: 31m
        exp_alerts: []
      - alertname: EtcdGuardLearnerNotInSync
        eval_time: 40m
        exp_alerts: []
