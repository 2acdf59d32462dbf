rule_files: [../../../deploy/webhook/components/monitoring/etcd-guard.rules.yml]
evaluation_interval: 15s
tests:
  - name: 'Six at two replicas; a quarter of an hour later it is over.'
    interval: 1m
    input_series:
      - series: 'etcdguard_admission_requests_total{namespace="default",guard="etcd",instance="10.0.0.1:8080",operation="delete",decision="deny",reason="Unverifiable",dry_run="false"}'
        values: '0+0x5 3+0x40'
      - series: 'etcdguard_admission_requests_total{namespace="default",guard="etcd",instance="10.0.0.2:8080",operation="delete",decision="allow",reason="Unverifiable",dry_run="false"}'
        values: '0+0x6 3+0x40'
    alert_rule_test:
      - alertname: EtcdGuardUnverifiable
        eval_time: 5m
        exp_alerts: []
      - alertname: EtcdGuardUnverifiable
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: warning, namespace: default, guard: etcd }
            exp_annotations:
              summary: 'etcd-guard could not determine the state of etcd cluster default/etcd.'
              description: '6 requests in 15 minutes had the reason Unverifiable. They were denied or, if policy.unknown permits it, allowed without a check.'
              runbook: docs/runbooks/EtcdGuardUnverifiable.md
      - alertname: EtcdGuardUnverifiable
        eval_time: 30m
        exp_alerts: []
  - name: 'Near miss: four, and ten of dry runs.'
    interval: 1m
    input_series:
      - series: 'etcdguard_admission_requests_total{namespace="default",guard="etcd",instance="10.0.0.1:8080",operation="delete",decision="deny",reason="Unverifiable",dry_run="false"}'
        values: '0+0x5 2+0x40'
      - series: 'etcdguard_admission_requests_total{namespace="default",guard="etcd",instance="10.0.0.2:8080",operation="delete",decision="deny",reason="Unverifiable",dry_run="false"}'
        values: '0+0x6 2+0x40'
      - series: 'etcdguard_admission_requests_total{namespace="default",guard="etcd",instance="10.0.0.1:8080",operation="delete",decision="deny",reason="Unverifiable",dry_run="true"}'
        values: '0+0x5 10+0x40'
    alert_rule_test:
      - alertname: EtcdGuardUnverifiable
        eval_time: 6m
        exp_alerts: []
      - alertname: EtcdGuardUnverifiable
        eval_time: 10m
        exp_alerts: []
      - alertname: EtcdGuardUnverifiable
        eval_time: 20m
        exp_alerts: []
  - name: 'Near miss: auto-protect has made the guard, and has one alert for all that it does not reach.'
    interval: 1m
    input_series:
      - series: 'etcdguard_admission_requests_total{namespace="default",guard="etcd",reason="Unverifiable",dry_run="false",instance="10.0.0.1:8080"}'
        values: '0+1x30'
      - series: 'etcdguard_auto_protect_idle{namespace="default",guard="etcd",instance="10.0.0.1:8080"}'
        values: '1+0x30'
    alert_rule_test:
      - alertname: EtcdGuardUnverifiable
        eval_time: 20m
        exp_alerts: []
