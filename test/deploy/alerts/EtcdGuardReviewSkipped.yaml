rule_files: [../../../deploy/webhook/components/monitoring/etcd-guard.rules.yml]
evaluation_interval: 15s
tests:
  - name: 'For the first time: the series begins at 1.'
    interval: 1m
    input_series:
      - series: 'apiserver_admission_webhook_fail_open_count{name="pods.etcd-guard.io",type="validating",job="apiserver",instance="10.0.0.1:6443"}'
        values: '_x20 1+0x40'
      - series: 'up{job="apiserver",instance="10.0.0.1:6443"}'
        values: '1+0x60'
      - series: 'process_start_time_seconds{job="apiserver",instance="10.0.0.1:6443"}'
        values: '-9000+0x60'
    alert_rule_test:
      - alertname: EtcdGuardReviewSkipped
        eval_time: 19m
        exp_alerts: []
      - alertname: EtcdGuardReviewSkipped
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, name: pods.etcd-guard.io }
            exp_annotations:
              summary: 'The API server allowed a request without a check, because the webhook pods.etcd-guard.io failed.'
              description: 'In the last 15 minutes, etcd-guard timed out or was unreachable. The metric does not show whether the request concerned etcd. Check that each etcd cluster has a leader, its members and its PVCs.'
              runbook: docs/runbooks/EtcdGuardReviewSkipped.md
      - alertname: EtcdGuardReviewSkipped
        eval_time: 34m
        exp_alerts:
          - exp_labels: { severity: warning, name: pods.etcd-guard.io }
            exp_annotations:
              summary: 'The API server allowed a request without a check, because the webhook pods.etcd-guard.io failed.'
              description: 'In the last 15 minutes, etcd-guard timed out or was unreachable. The metric does not show whether the request concerned etcd. Check that each etcd cluster has a leader, its members and its PVCs.'
              runbook: docs/runbooks/EtcdGuardReviewSkipped.md
      - alertname: EtcdGuardReviewSkipped
        eval_time: 36m
        exp_alerts: []
  - name: 'Once more.'
    interval: 1m
    input_series:
      - series: 'apiserver_admission_webhook_fail_open_count{name="claims.etcd-guard.io",type="validating",job="apiserver",instance="10.0.0.1:6443"}'
        values: '3+0x20 4+0x39'
      - series: 'up{job="apiserver",instance="10.0.0.1:6443"}'
        values: '1+0x60'
      - series: 'process_start_time_seconds{job="apiserver",instance="10.0.0.1:6443"}'
        values: '-9000+0x60'
    alert_rule_test:
      - alertname: EtcdGuardReviewSkipped
        eval_time: 20m
        exp_alerts: []
      - alertname: EtcdGuardReviewSkipped
        eval_time: 21m
        exp_alerts:
          - exp_labels: { severity: warning, name: claims.etcd-guard.io }
            exp_annotations:
              summary: 'The API server allowed a request without a check, because the webhook claims.etcd-guard.io failed.'
              description: 'In the last 15 minutes, etcd-guard timed out or was unreachable. The metric does not show whether the request concerned etcd. Check that each etcd cluster has a leader, its members and its PVCs.'
              runbook: docs/runbooks/EtcdGuardReviewSkipped.md
      - alertname: EtcdGuardReviewSkipped
        eval_time: 37m
        exp_alerts: []
  - name: 'On an API server that has just restarted, and counts to where it was before.'
    interval: 1m
    input_series:
      - series: 'apiserver_admission_webhook_fail_open_count{name="other-pods.etcd-guard.io",type="validating",job="apiserver",instance="10.0.0.1:6443"}'
        values: '1+0x20 stale 1+0x38'
      - series: 'up{job="apiserver",instance="10.0.0.1:6443"}'
        values: '1+0x60'
      - series: 'process_start_time_seconds{job="apiserver",instance="10.0.0.1:6443"}'
        values: '-9000+0x20 1250+0x39'
    alert_rule_test:
      - alertname: EtcdGuardReviewSkipped
        eval_time: 20m
        exp_alerts: []
      - alertname: EtcdGuardReviewSkipped
        eval_time: 22m
        exp_alerts:
          - exp_labels: { severity: warning, name: other-pods.etcd-guard.io }
            exp_annotations:
              summary: 'The API server allowed a request without a check, because the webhook other-pods.etcd-guard.io failed.'
              description: 'In the last 15 minutes, etcd-guard timed out or was unreachable. The metric does not show whether the request concerned etcd. Check that each etcd cluster has a leader, its members and its PVCs.'
              runbook: docs/runbooks/EtcdGuardReviewSkipped.md
      - alertname: EtcdGuardReviewSkipped
        eval_time: 42m
        exp_alerts: []
  - name: 'Near miss: long ago, and Prometheus begins to scrape.'
    interval: 1m
    input_series:
      - series: 'apiserver_admission_webhook_fail_open_count{name="pods.etcd-guard.io",type="validating",job="apiserver",instance="10.0.0.1:6443"}'
        values: '_x20 3+0x40'
      - series: 'up{job="apiserver",instance="10.0.0.1:6443"}'
        values: '_x20 1+0x40'
      - series: 'process_start_time_seconds{job="apiserver",instance="10.0.0.1:6443"}'
        values: '_x20 -9000+0x40'
    alert_rule_test:
      - alertname: EtcdGuardReviewSkipped
        eval_time: 21m
        exp_alerts: []
      - alertname: EtcdGuardReviewSkipped
        eval_time: 36m
        exp_alerts: []
  - name: 'Near miss: webhooks that protect no etcd.'
    interval: 1m
    input_series:
      - series: 'apiserver_admission_webhook_fail_open_count{name="advice.etcd-guard.io",type="validating",job="apiserver",instance="10.0.0.1:6443"}'
        values: '_x20 1+1x40'
      - series: 'apiserver_admission_webhook_fail_open_count{name="inject.etcd-guard.io",type="validating",job="apiserver",instance="10.0.0.1:6443"}'
        values: '_x20 1+1x40'
      - series: 'apiserver_admission_webhook_fail_open_count{name="status.locks.etcd-guard.io",type="validating",job="apiserver",instance="10.0.0.1:6443"}'
        values: '_x20 1+1x40'
      - series: 'apiserver_admission_webhook_fail_open_count{name="pods.example.com",type="validating",job="apiserver",instance="10.0.0.1:6443"}'
        values: '_x20 1+1x40'
      - series: 'up{job="apiserver",instance="10.0.0.1:6443"}'
        values: '1+0x60'
      - series: 'process_start_time_seconds{job="apiserver",instance="10.0.0.1:6443"}'
        values: '-9000+0x60'
    alert_rule_test:
      - alertname: EtcdGuardReviewSkipped
        eval_time: 21m
        exp_alerts: []
      - alertname: EtcdGuardReviewSkipped
        eval_time: 40m
        exp_alerts: []
