rule_files: [../../../deploy/webhook/components/monitoring/etcd-guard.rules.yml]
evaluation_interval: 15s
tests:
  - name: 'One; ten minutes later it is over.'
    interval: 1m
    input_series:
      - series: 'etcdguard_admission_requests_total{operation="delete",decision="error",reason="InternalError",dry_run="false",instance="10.0.0.1:8080"}'
        values: '0+0x5 1+0x40'
      - series: 'etcdguard_admission_requests_total{operation="delete",decision="error",reason="InternalError",dry_run="false",instance="10.0.0.2:8080"}'
        values: '0+0x45'
    alert_rule_test:
      - alertname: EtcdGuardInternalErrors
        eval_time: 5m
        exp_alerts: []
      - alertname: EtcdGuardInternalErrors
        eval_time: 7m
        exp_alerts:
          - exp_labels: { severity: warning, operation: delete }
            exp_annotations:
              summary: 'etcd-guard denied a request of kind delete because of an internal error.'
              description: "Usually etcd-guard could not read EtcdGuards or pods from the API server. Until it can, deletions in protected namespaces are denied, even for pods that don't run etcd."
              runbook: docs/runbooks/EtcdGuardInternalErrors.md
      - alertname: EtcdGuardInternalErrors
        eval_time: 17m
        exp_alerts: []
  - name: 'Near miss: what is refused for good reasons, or is no review, is none.'
    interval: 1m
    input_series:
      - series: 'etcdguard_admission_requests_total{operation="delete",decision="error",reason="InternalError",dry_run="false",instance="10.0.0.1:8080"}'
        values: '3+0x45'
      - series: 'etcdguard_admission_requests_total{operation="delete",decision="error",reason="BadRequest",dry_run="false",instance="10.0.0.1:8080"}'
        values: '0+5x45'
      - series: 'etcdguard_admission_requests_total{operation="eviction",decision="error",reason="Busy",dry_run="false",instance="10.0.0.1:8080"}'
        values: '0+5x45'
      - series: 'etcdguard_admission_requests_total{operation="delete",decision="deny",reason="QuorumAtRisk",dry_run="false",instance="10.0.0.1:8080"}'
        values: '0+5x45'
    alert_rule_test:
      - alertname: EtcdGuardInternalErrors
        eval_time: 7m
        exp_alerts: []
      - alertname: EtcdGuardInternalErrors
        eval_time: 30m
        exp_alerts: []
