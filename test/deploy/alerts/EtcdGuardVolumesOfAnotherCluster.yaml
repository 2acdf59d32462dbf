rule_files: [../../../deploy/webhook/components/monitoring/etcd-guard.rules.yml]
evaluation_interval: 15s
tests:
  - name: 'Only an empty cluster has a quorum; then the members are restored.'
    interval: 1m
    input_series:
      - series: 'etcdguard_volumes_of_another_cluster{namespace="default",guard="etcd",instance="10.0.0.1:8080",job="etcd-guard"}'
        values: '0+0x4 1+0x9 0+0x10'
    alert_rule_test:
      - alertname: EtcdGuardVolumesOfAnotherCluster
        eval_time: 5m30s
        exp_alerts: []
      - alertname: EtcdGuardVolumesOfAnotherCluster
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: critical, namespace: default, guard: etcd }
            exp_annotations:
              summary: 'The pods of etcd cluster default/etcd have the data of different clusters.'
              description: 'A member may have bootstrapped an empty cluster, while the cluster with your data has no quorum. The other metrics describe only the cluster with a quorum. Check which cluster has your data before you replace a member.'
              runbook: docs/runbooks/EtcdGuardVolumesOfAnotherCluster.md
      - alertname: EtcdGuardVolumesOfAnotherCluster
        eval_time: 16m
        exp_alerts: []
  - name: 'Near miss: the EtcdGuard is suspended.'
    interval: 1m
    input_series:
      - series: 'etcdguard_volumes_of_another_cluster{namespace="default",guard="etcd",instance="10.0.0.1:8080",job="etcd-guard"}'
        values: '1+0x10'
      - series: 'etcdguard_suspended{namespace="default",guard="etcd",instance="10.0.0.1:8080",job="etcd-guard"}'
        values: '1+0x10'
    alert_rule_test:
      - alertname: EtcdGuardVolumesOfAnotherCluster
        eval_time: 8m
        exp_alerts: []
  - name: 'Near miss: the EtcdGuard is idle.'
    interval: 1m
    input_series:
      - series: 'etcdguard_volumes_of_another_cluster{namespace="default",guard="etcd",instance="10.0.0.1:8080",job="etcd-guard"}'
        values: '1+0x10'
      - series: 'etcdguard_auto_protect_idle{namespace="default",guard="etcd",instance="10.0.0.1:8080",job="etcd-guard"}'
        values: '1+0x10'
    alert_rule_test:
      - alertname: EtcdGuardVolumesOfAnotherCluster
        eval_time: 8m
        exp_alerts: []
