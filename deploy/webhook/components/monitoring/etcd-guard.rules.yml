# Alerts of etcd-guard, for rule_files of a Prometheus without the operator; prometheus-rule.yaml is made of
# this file by `npm run docs:metrics`. The scrape job is to be called etcd-guard, and honor_labels to be true:
# docs/metrics.md has a configuration.
#
# Series of a cluster come from the one replica that keeps the status. When another takes over, they end on one
# and begin on the other some seconds later: last_over_time bridges that, and max by leaves one of the two.
groups:
  - name: etcd-guard
    rules:
      - alert: EtcdGuardDown
        expr: absent(etcdguard_ready == 1)
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: No replica of etcd-guard takes reviews.
          description: >-
            Pods of etcd can't be deleted, and none in protected namespaces drained (failurePolicy Fail),
            or are not guarded (Ignore). etcd itself is not affected. It heals by itself once a replica is ready.
          runbook: docs/runbooks/EtcdGuardDown.md
      - alert: EtcdGuardReplicaDown
        expr: up{job="etcd-guard"} == 0 or etcdguard_ready == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: etcd-guard at {{ $labels.instance }} does not answer or is not ready.
          description: >-
            It has been so for 10 minutes. If it is the last replica, EtcdGuardDown fires, too; otherwise the others
            answer, and one more failure would block deletions of etcd pods.
          runbook: docs/runbooks/EtcdGuardReplicaDown.md
      - alert: EtcdGuardStatusNotKept
        expr: max(etcdguard_keeps_status) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: No replica of etcd-guard monitors the etcd clusters.
          description: >-
            Reviews are answered, but the status of EtcdGuards is stale and there are no etcdguard_cluster metrics, so
            alerts about lost leaders and missing members can't fire.
          runbook: docs/runbooks/EtcdGuardStatusNotKept.md
      - alert: EtcdGuardNoLeader
        expr: |-
          max by (namespace, guard) (last_over_time(etcdguard_cluster_has_leader[3m])) == 0
            unless on (namespace, guard)
              max by (namespace, guard) (last_over_time(etcdguard_suspended[3m])) == 1
            unless on (namespace, guard)
              max by (namespace, guard) (last_over_time(etcdguard_auto_protect_idle[3m])) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: etcd cluster {{ $labels.namespace }}/{{ $labels.guard }} has no leader that a quorum confirms.
          description: >-
            Either etcd has lost its quorum and takes no writes, or etcd-guard can't reach its members. Deletions and
            evictions of its pods are refused meanwhile.
          runbook: docs/runbooks/EtcdGuardNoLeader.md
      - alert: EtcdGuardAlarmRaised
        expr: max by (namespace, guard, alarm) (last_over_time(etcdguard_cluster_alarm[3m])) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: etcd cluster {{ $labels.namespace }}/{{ $labels.guard }} has a {{ $labels.alarm }} alarm.
          description: >-
            etcd refuses writes, although its members may look healthy. The alarm stays until it is disarmed, also
            after its member was replaced.
          runbook: docs/runbooks/EtcdGuardAlarmRaised.md
      - alert: EtcdGuardNoDisruptionAllowed
        expr: |-
          max by (namespace, guard) (last_over_time(etcdguard_cluster_disruptions_allowed[3m])) == 0
            and on (namespace, guard)
              max by (namespace, guard) (last_over_time(etcdguard_cluster_has_leader[3m])) == 1
            and on (namespace, guard)
              sum by (namespace, guard) (
                max by (namespace, guard, health) (last_over_time(etcdguard_cluster_voters[3m]))
              ) > 2
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: etcd cluster {{ $labels.namespace }}/{{ $labels.guard }} can spare no member.
          description: >-
            It has a leader, but for 30 minutes there was no healthy voter beyond the quorum: the loss of one more
            member stops etcd. Drains of its nodes wait.
          runbook: docs/runbooks/EtcdGuardNoDisruptionAllowed.md
      - alert: EtcdGuardLearnerNotInSync
        expr: |-
          max by (namespace, guard, member) (last_over_time(etcdguard_cluster_learner_in_sync[3m])) == 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: Learner {{ $labels.member }} of etcd cluster {{ $labels.namespace }}/{{ $labels.guard }} does not catch up.
          description: >-
            For 30 minutes it has been behind the leader or has not answered, so it can't be promoted: the cluster has
            one voter less than planned.
          runbook: docs/runbooks/EtcdGuardLearnerNotInSync.md
      - alert: EtcdGuardReservationStuck
        expr: |-
          sum_over_time(
            (max by (namespace, guard) (etcdguard_reservations) > bool 0)[20m:1m]
          ) >= 15
        labels:
          severity: warning
        annotations:
          summary: A pod of etcd cluster {{ $labels.namespace }}/{{ $labels.guard }} can't be deleted, although etcd-guard allows it.
          description: >-
            A reservation stood for {{ $value }} of the last 20 minutes. Another webhook or a PodDisruptionBudget
            refuses the deletion, and until it ends the other members are refused.
          runbook: docs/runbooks/EtcdGuardReservationStuck.md
      - alert: EtcdGuardClaimTerminating
        expr: max by (namespace, guard) (last_over_time(etcdguard_members_losing_data[3m])) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: '{{ $value }} pods of etcd cluster {{ $labels.namespace }}/{{ $labels.guard }} lose their data when they end.'
          description: >-
            Somebody has deleted the PersistentVolumeClaims that they keep it on. All goes on answering until the
            pods restart elsewhere. Save a snapshot now, then replace the members one by one.
          runbook: docs/runbooks/EtcdGuardClaimTerminating.md
      - alert: EtcdGuardSuspended
        expr: |-
          max by (namespace, guard) (last_over_time(etcdguard_guarded_pods[3m])) > 0
            and on (namespace, guard)
              max by (namespace, guard) (last_over_time(etcdguard_suspended[3m])) == 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: etcd cluster {{ $labels.namespace }}/{{ $labels.guard }} has {{ $value }} pods, and is not protected.
          description: >-
            Its EtcdGuard was suspended an hour ago or earlier, as for a shutdown, but the pods are there: each of
            them can be deleted.
          runbook: docs/runbooks/EtcdGuardSuspended.md
      - alert: EtcdGuardNotInForce
        expr: |-
          max by (namespace, guard) (last_over_time(etcdguard_guarded_pods[3m])) > 0
            and on (namespace, guard)
              max by (namespace, guard) (last_over_time(etcdguard_in_force[3m])) == 0
            unless on (namespace, guard)
              max by (namespace, guard) (last_over_time(etcdguard_suspended[3m])) == 1
            unless on (namespace, guard)
              max by (namespace, guard) (last_over_time(etcdguard_auto_protect_idle[3m])) == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: etcd cluster {{ $labels.namespace }}/{{ $labels.guard }} has {{ $value }} pods, and is not protected yet.
          description: >-
            etcd-guard has never seen a quorum of this etcd. Until it has, it lets go the pods that it can't judge.
            The reason in `kubectl get etcdguards` says why it does not reach etcd.
          runbook: docs/runbooks/EtcdGuardNotInForce.md
      - alert: EtcdGuardUnguardedPods
        expr: |-
          max by (namespace) (last_over_time(etcdguard_unguarded_pods{reason=""}[3m])) > 0
            unless
              max by (namespace) (last_over_time(etcdguard_unguarded_pods{reason=""}[3m]))
                <= sum by (namespace) (
                  max by (namespace, reason) (last_over_time(etcdguard_unguarded_pods{reason!=""}[3m]))
                )
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} pods in namespace {{ $labels.namespace }} look like etcd, and no EtcdGuard selects them.'
          description: >-
            The namespace is protected, but deletions of these pods are allowed without a check. An EtcdGuard is
            missing, or its selector does not match.
          runbook: docs/runbooks/EtcdGuardUnguardedPods.md
      - alert: EtcdGuardAutoProtectIncomplete
        expr: |-
          sum by (reason) (
            max by (namespace, reason) (last_over_time(etcdguard_unguarded_pods{reason!="", reason!="OptedOut"}[3m]))
              and on (namespace, reason) last_over_time(etcdguard_unguarded_pods[3m] offset 10m)
          ) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'Auto-protect leaves {{ $value }} pods of etcd unprotected: {{ $labels.reason }}.'
          description: >-
            Deletions of these pods are allowed without a check. The metric etcdguard_unguarded_pods has their
            namespaces, and the runbook the next step for each reason.
          runbook: docs/runbooks/EtcdGuardAutoProtectIncomplete.md
      - alert: EtcdGuardDenialsStorm
        expr: 60 * sum by (namespace, guard) (rate(etcdguard_denials_total[5m])) > 6
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Deletions of pods of etcd cluster {{ $labels.namespace }}/{{ $labels.guard }} are refused repeatedly.
          description: >-
            {{ printf "%.0f" $value }} refusals a minute, for 10 minutes: a drain, an autoscaler or a controller keeps
            retrying. etcd is safe.
          runbook: docs/runbooks/EtcdGuardDenialsStorm.md
      - alert: EtcdGuardUnverifiable
        expr: |-
          sum by (namespace, guard) (
            increase(etcdguard_admission_requests_total{reason="Unverifiable", dry_run="false"}[15m])
          ) > 4
            unless on (namespace, guard)
              max by (namespace, guard) (last_over_time(etcdguard_auto_protect_idle[3m])) == 1
        labels:
          severity: warning
        annotations:
          summary: etcd-guard could not judge etcd cluster {{ $labels.namespace }}/{{ $labels.guard }}.
          description: >-
            {{ printf "%.0f" $value }} answers in 15 minutes were Unverifiable: refused without a verdict, or, with
            unknown Allow, allowed without one.
          runbook: docs/runbooks/EtcdGuardUnverifiable.md
      - alert: EtcdGuardBreakGlassUsed
        expr: |-
          sum by (namespace, guard) (increase(etcdguard_break_glass_total[15m])) > 0
            or
          sum by (namespace, guard) (
            etcdguard_break_glass_total
              and on (job, instance) (process_start_time_seconds > time() - 900)
          ) > 0
        labels:
          severity: warning
        annotations:
          summary: A pod of etcd cluster {{ $labels.namespace }}/{{ $labels.guard }} was deleted without a check, by break-glass.
          description: >-
            It had the annotation etcd-guard.io/break-glass in the last 15 minutes. etcd was not asked: check that it
            has a leader, and that its members are back.
          runbook: docs/runbooks/EtcdGuardBreakGlassUsed.md
      # The API server makes a series at the first failure, with the value 1, which increase() does not see. So a series
      # also counts if it is new on a server that was scraped before, or if its server has just started.
      - alert: EtcdGuardReviewSkipped
        expr: |-
          sum by (name) (
            increase(apiserver_admission_webhook_fail_open_count{name=~"(other-)?(pods|evictions|restarts|claims|statefulsets)([.]auto)?[.]etcd-guard[.]io"}[15m]) > 0
              or
            apiserver_admission_webhook_fail_open_count{name=~"(other-)?(pods|evictions|restarts|claims|statefulsets)([.]auto)?[.]etcd-guard[.]io"}
              and on (job, instance) (up offset 15m == 1)
              unless apiserver_admission_webhook_fail_open_count offset 15m
              or
            apiserver_admission_webhook_fail_open_count{name=~"(other-)?(pods|evictions|restarts|claims|statefulsets)([.]auto)?[.]etcd-guard[.]io"}
              and on (job, instance) (process_start_time_seconds > time() - 900)
          )
        labels:
          severity: warning
        annotations:
          summary: The API server let a request pass unreviewed, since the webhook {{ $labels.name }} failed.
          description: >-
            etcd-guard was late or could not be called in the last 15 minutes. The API server does not count whether
            the request was about etcd: check that each etcd has a leader, its members and its PVCs.
          runbook: docs/runbooks/EtcdGuardReviewSkipped.md
      - alert: EtcdGuardHandOffsFail
        expr: sum by (namespace, guard) (increase(etcdguard_handoffs_total{outcome="failed"}[15m])) > 2
        labels:
          severity: warning
        annotations:
          summary: Leadership of etcd cluster {{ $labels.namespace }}/{{ $labels.guard }} can't be moved.
          description: >-
            {{ printf "%.0f" $value }} hand-offs failed in 15 minutes. Drains and rolling updates wait at the leader's
            pod.
          runbook: docs/runbooks/EtcdGuardHandOffsFail.md
      - alert: EtcdGuardInternalErrors
        expr: |-
          sum by (operation) (
            increase(etcdguard_admission_requests_total{reason="InternalError"}[10m])
          ) > 0
        labels:
          severity: warning
        annotations:
          summary: etcd-guard refused a request of kind {{ $labels.operation }} because of its own failure.
          description: >-
            Mostly it could not read EtcdGuards or pods from the API server. Until it can, all deletions in protected
            namespaces are refused, also of pods that are no etcd.
          runbook: docs/runbooks/EtcdGuardInternalErrors.md
      - alert: EtcdGuardReviewsSlow
        expr: |-
          histogram_quantile(0.99,
            sum by (le, operation) (rate(etcdguard_admission_duration_seconds_bucket[5m]))
          ) > 5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Reviews of kind {{ $labels.operation }} take nearly as long as the API server waits.
          description: >-
            One in a hundred takes more than {{ $value | humanizeDuration }}; the webhook's timeout is 10 s, and
            slower reviews are refused (failurePolicy Fail), or pass unchecked (Ignore).
          runbook: docs/runbooks/EtcdGuardReviewsSlow.md
      - alert: EtcdGuardEtcdCallsSlow
        expr: |-
          histogram_quantile(0.9,
            sum by (le, method) (
              rate(etcdguard_etcd_request_duration_seconds_bucket{outcome="ok", method!="MoveLeader"}[10m])
            )
          ) > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: etcd answers {{ $labels.method }} slowly.
          description: >-
            One answer in ten takes more than {{ $value | humanizeDuration }}. Usual causes are slow disks and distant
            members. Reviews may become Unverifiable.
          runbook: docs/runbooks/EtcdGuardEtcdCallsSlow.md
      - alert: EtcdGuardEtcdCallsTimeOut
        expr: |-
          sum by (method) (rate(etcdguard_etcd_request_duration_seconds_count{outcome="timeout"}[10m]))
            /
          sum by (method) (rate(etcdguard_etcd_request_duration_seconds_count[10m]))
            > 0.4
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value | humanizePercentage }} of the {{ $labels.method }} requests to etcd get no answer in time.'
          description: >-
            One dead member of three would be fewer. Check the network between etcd-guard and etcd, and etcd itself.
          runbook: docs/runbooks/EtcdGuardEtcdCallsTimeOut.md
      - alert: EtcdGuardCertificateExpiring
        expr: etcdguard_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: The certificate that etcd-guard serves at {{ $labels.instance }} expires in {{ $value | humanizeDuration }}.
          description: >-
            It should have been renewed by now. When it expires the API server rejects it, and pods in protected
            namespaces can't be deleted any more.
          runbook: docs/runbooks/EtcdGuardCertificateExpiring.md
      - alert: EtcdGuardCertificateExpiresToday
        expr: etcdguard_certificate_expiry_timestamp_seconds - time() < 86400
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: The certificate that etcd-guard serves at {{ $labels.instance }} has less than a day left, or has expired.
          description: >-
            Time left (below zero: expired): {{ $value | humanizeDuration }}. With an expired certificate pods in
            protected namespaces can't be deleted (failurePolicy Fail), or are not guarded (Ignore).
          runbook: docs/runbooks/EtcdGuardCertificateExpiresToday.md
      - alert: EtcdGuardReloadFailed
        expr: sum by (job, instance, file) (increase(etcdguard_reload_failures_total[1h])) > 0
        labels:
          severity: warning
        annotations:
          summary: etcd-guard at {{ $labels.instance }} can't use the new version of its {{ $labels.file }}.
          description: >-
            The old version stays in use. The log has the fault of the new one.
          runbook: docs/runbooks/EtcdGuardReloadFailed.md
      - alert: EtcdGuardInjectionIncomplete
        expr: sum by (outcome) (increase(etcdguard_injections_total{outcome=~"incomplete|failed"}[1h])) > 0
        labels:
          severity: warning
        annotations:
          summary: 'New pods lack files, the gate or the grace period that their EtcdGuard injects (outcome: {{ $labels.outcome }}).'
          description: >-
            Counted in the last hour: {{ printf "%.0f" $value }}. Incomplete: they got a part, or nothing. Failed:
            they got nothing, because etcd-guard failed. They stay like that until they are replaced.
          runbook: docs/runbooks/EtcdGuardInjectionIncomplete.md
      - alert: EtcdGuardLockDenialsStorm
        expr: 60 * sum by (namespace, lock) (rate(etcdguard_lock_denials_total[5m])) > 6
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: ExclusiveLock {{ $labels.namespace }}/{{ $labels.lock }} refuses changes repeatedly.
          description: >-
            {{ printf "%.0f" $value }} refusals a minute, for 10 minutes: a controller or a script keeps retrying. It
            can't succeed until the lock ends, or allows it in spec.exclusive.
          runbook: docs/runbooks/EtcdGuardLockDenialsStorm.md
