# etcd-guard's alerts, for the rule_files of a Prometheus without the operator. The scrape job must be named etcd-guard
# or quorum-guard, and must set honor_labels: true. docs/operate/metrics.md has an example. `npm run docs:metrics` generates
# prometheus-rule.yaml from this file.
#
# Only the replica that writes the status exports the series of an etcd cluster. When another replica takes over, those
# series have a gap of a few seconds. last_over_time bridges the gap, and `max by` merges the series of both replicas.
#
# Each `by` and `on` has the label `cluster`. Where one ruler evaluates these rules for several Kubernetes clusters, a
# healthy cluster would otherwise hide the fault of another.
groups:
  - name: etcd-guard
    rules:
      - alert: EtcdGuardDown
        expr: absent(etcdguard_ready == 1)
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: No replica of etcd-guard is ready.
          description: >-
            etcd pods can't be deleted, and evictions in protected namespaces can fail. With failurePolicy Ignore,
            etcd pods are not protected instead. etcd itself is not affected. This ends as soon as a replica is ready.
          runbook: docs/runbooks/EtcdGuardDown.md
      - alert: EtcdGuardReplicaDown
        expr: up{job=~"etcd-guard|quorum-guard"} == 0 or etcdguard_ready == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: etcd-guard at {{ $labels.instance }} is unreachable or not ready.
          description: >-
            The replica has been down for 10 minutes. If it is the last replica, EtcdGuardDown fires too. Otherwise
            the other replicas still respond, but one more failure could block deletions of etcd pods.
          runbook: docs/runbooks/EtcdGuardReplicaDown.md
      - alert: EtcdGuardStatusNotKept
        expr: max by (cluster) (etcdguard_keeps_status) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: No replica of etcd-guard monitors the etcd clusters.
          description: >-
            Deletions are still checked, but the status of EtcdGuards is stale. The etcdguard_cluster metrics are
            missing, so alerts about lost leaders and missing members can't fire.
          runbook: docs/runbooks/EtcdGuardStatusNotKept.md
      - alert: EtcdGuardNoLeader
        expr: |-
          max by (cluster, namespace, guard) (last_over_time(etcdguard_cluster_has_leader[3m])) == 0
            unless on (cluster, namespace, guard)
              max by (cluster, namespace, guard) (last_over_time(etcdguard_suspended[3m])) == 1
            unless on (cluster, namespace, guard)
              max by (cluster, namespace, guard) (last_over_time(etcdguard_auto_protect_idle[3m])) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: etcd cluster {{ $labels.namespace }}/{{ $labels.guard }} has no leader that a quorum confirms.
          description: >-
            Either etcd has lost its quorum and accepts no writes, or etcd-guard can't reach its members. Deletions
            and evictions of its pods are denied meanwhile.
          runbook: docs/runbooks/EtcdGuardNoLeader.md
      - alert: EtcdGuardVolumesOfAnotherCluster
        expr: |-
          max by (cluster, namespace, guard) (last_over_time(etcdguard_volumes_of_another_cluster[3m])) == 1
            unless on (cluster, namespace, guard)
              max by (cluster, namespace, guard) (last_over_time(etcdguard_suspended[3m])) == 1
            unless on (cluster, namespace, guard)
              max by (cluster, namespace, guard) (last_over_time(etcdguard_auto_protect_idle[3m])) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The pods of etcd cluster {{ $labels.namespace }}/{{ $labels.guard }} have the data of different clusters.
          description: >-
            A member may have bootstrapped an empty cluster, while the cluster with your data has no quorum. The other
            metrics describe only the cluster with a quorum. Check which cluster has your data before you replace a
            member.
          runbook: docs/runbooks/EtcdGuardVolumesOfAnotherCluster.md
      - alert: EtcdGuardAlarmRaised
        expr: max by (cluster, namespace, guard, alarm) (last_over_time(etcdguard_cluster_alarm[3m])) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: etcd cluster {{ $labels.namespace }}/{{ $labels.guard }} has a {{ $labels.alarm }} alarm.
          description: >-
            etcd rejects writes, although its members may look healthy. The alarm stays until you disarm it, even
            after its member is replaced.
          runbook: docs/runbooks/EtcdGuardAlarmRaised.md
      - alert: EtcdGuardNoDisruptionAllowed
        expr: |-
          max by (cluster, namespace, guard) (last_over_time(etcdguard_cluster_disruptions_allowed[3m])) == 0
            and on (cluster, namespace, guard)
              max by (cluster, namespace, guard) (last_over_time(etcdguard_cluster_has_leader[3m])) == 1
            and on (cluster, namespace, guard)
              sum by (cluster, namespace, guard) (
                max by (cluster, namespace, guard, health) (last_over_time(etcdguard_cluster_voters[3m]))
              ) > 2
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: etcd cluster {{ $labels.namespace }}/{{ $labels.guard }} can't tolerate the loss of another member.
          description: >-
            The cluster has a leader, but for 30 minutes it has had only as many healthy voters as the quorum
            requires. If one more member fails, etcd stops. Drains of its nodes are blocked.
          runbook: docs/runbooks/EtcdGuardNoDisruptionAllowed.md
      - alert: EtcdGuardLearnerNotInSync
        expr: |-
          max by (cluster, namespace, guard, member) (last_over_time(etcdguard_cluster_learner_in_sync[3m])) == 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: Learner {{ $labels.member }} of etcd cluster {{ $labels.namespace }}/{{ $labels.guard }} is not catching up.
          description: >-
            For 30 minutes the learner has been behind the leader or unreachable, so it can't be promoted. The cluster
            has one voter fewer than planned.
          runbook: docs/runbooks/EtcdGuardLearnerNotInSync.md
      - alert: EtcdGuardReservationStuck
        expr: |-
          sum_over_time(
            (max by (cluster, namespace, guard) (etcdguard_reservations) > bool 0)[20m:1m]
          ) >= 15
        labels:
          severity: warning
        annotations:
          summary: A pod of etcd cluster {{ $labels.namespace }}/{{ $labels.guard }} can't be deleted, although etcd-guard allows it.
          description: >-
            A deletion was reserved for {{ $value }} of the last 20 minutes. Another webhook or a PodDisruptionBudget
            denies that deletion. Until the reservation ends, deletions of the other members are denied.
          runbook: docs/runbooks/EtcdGuardReservationStuck.md
      - alert: EtcdGuardClaimTerminating
        expr: max by (cluster, namespace, guard) (last_over_time(etcdguard_members_losing_data[3m])) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: '{{ $value }} pods of etcd cluster {{ $labels.namespace }}/{{ $labels.guard }} will lose their data when they are deleted.'
          description: >-
            The PersistentVolumeClaims that hold their data are being deleted. The members keep working until their
            pods are replaced. Save a snapshot now, then replace the members one at a time.
          runbook: docs/runbooks/EtcdGuardClaimTerminating.md
      - alert: EtcdGuardSuspended
        expr: |-
          max by (cluster, namespace, guard) (last_over_time(etcdguard_guarded_pods[3m])) > 0
            and on (cluster, namespace, guard)
              max by (cluster, namespace, guard) (last_over_time(etcdguard_suspended[3m])) == 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: etcd cluster {{ $labels.namespace }}/{{ $labels.guard }} has {{ $value }} pods, and is not protected.
          description: >-
            Its EtcdGuard has been suspended for at least an hour, as for a shutdown, but the pods still exist. Any of
            them can be deleted.
          runbook: docs/runbooks/EtcdGuardSuspended.md
      # The alert has no label `reason`, so that a change from one reason to the other does not restart its delay. Neither
      # does a failed read of the pods, which counts as 0 pods.
      - alert: EtcdGuardWebhookNotCalled
        expr: |-
          max by (cluster, namespace, guard) (max_over_time(etcdguard_guarded_pods[3m])) > 0
            and on (cluster, namespace, guard)
              last_over_time(etcdguard_condition_not_true{reason=~"WebhookNotRegistered|NamespaceNotLabelled"}[3m])
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: etcd cluster {{ $labels.namespace }}/{{ $labels.guard }} has {{ $value }} pods, and their deletion is not checked.
          description: >-
            For at least an hour, etcd-guard's webhook has not been registered, or the namespace has lacked the label
            that the webhook selects. Any of the pods can be deleted.
          runbook: docs/runbooks/EtcdGuardWebhookNotCalled.md
      - alert: EtcdGuardRepairUnfinished
        expr: |-
          max by (cluster, namespace, guard, reason) (
            last_over_time(etcdguard_condition_not_true{reason=~"RestoreUnfinished|ReplacementUnfinished"}[3m])
          )
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: 'A repair of etcd cluster {{ $labels.namespace }}/{{ $labels.guard }} is unfinished: {{ $labels.reason }}.'
          description: >-
            A run of `etcd-guard restore` or `etcd-guard replace` began at least an hour ago. Until it is finished, etcd
            may be stopped or lack a member, and its rolling updates may be off.
          runbook: docs/runbooks/EtcdGuardRepairUnfinished.md
      - alert: EtcdGuardNotInForce
        expr: |-
          max by (cluster, namespace, guard) (last_over_time(etcdguard_guarded_pods[3m])) > 0
            and on (cluster, namespace, guard)
              max by (cluster, namespace, guard) (last_over_time(etcdguard_in_force[3m])) == 0
            unless on (cluster, namespace, guard)
              max by (cluster, namespace, guard) (last_over_time(etcdguard_suspended[3m])) == 1
            unless on (cluster, namespace, guard)
              max by (cluster, namespace, guard) (last_over_time(etcdguard_auto_protect_idle[3m])) == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: etcd cluster {{ $labels.namespace }}/{{ $labels.guard }} has {{ $value }} pods, and is not protected yet.
          description: >-
            etcd-guard has never seen a quorum of this cluster. Until it does, it allows the deletions that it can't
            check. The REASON column of `kubectl get etcdguards` says why it can't reach etcd.
          runbook: docs/runbooks/EtcdGuardNotInForce.md
      - alert: EtcdGuardUnguardedPods
        expr: |-
          max by (cluster, namespace) (last_over_time(etcdguard_unguarded_pods{reason=""}[3m])) > 0
            unless
              max by (cluster, namespace) (last_over_time(etcdguard_unguarded_pods{reason=""}[3m]))
                <= sum by (cluster, namespace) (
                  max by (cluster, namespace, reason) (last_over_time(etcdguard_unguarded_pods{reason!=""}[3m]))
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
          sum by (cluster, reason) (
            max by (cluster, namespace, reason) (last_over_time(etcdguard_unguarded_pods{reason!="", reason!="OptedOut"}[3m]))
              and on (cluster, namespace, reason) last_over_time(etcdguard_unguarded_pods[3m] offset 10m)
          ) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'Auto-protect leaves {{ $value }} etcd pods unprotected: {{ $labels.reason }}.'
          description: >-
            Deletions of these pods are usually allowed without a check. The metric etcdguard_unguarded_pods shows their
            namespaces. The runbook has the next step for each reason.
          runbook: docs/runbooks/EtcdGuardAutoProtectIncomplete.md
      - alert: EtcdGuardDenialsStorm
        expr: 60 * sum by (cluster, namespace, guard) (rate(etcdguard_denials_total[5m])) > 6
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Deletions of pods of etcd cluster {{ $labels.namespace }}/{{ $labels.guard }} are denied repeatedly.
          description: >-
            etcd-guard has denied {{ printf "%.0f" $value }} requests a minute for 10 minutes. A drain, an autoscaler
            or a controller keeps retrying. The denied requests do not affect etcd.
          runbook: docs/runbooks/EtcdGuardDenialsStorm.md
      - alert: EtcdGuardUnverifiable
        expr: |-
          sum by (cluster, namespace, guard) (
            increase(etcdguard_admission_requests_total{reason="Unverifiable", dry_run="false"}[15m])
          ) > 4
            unless on (cluster, namespace, guard)
              max by (cluster, namespace, guard) (last_over_time(etcdguard_auto_protect_idle[3m])) == 1
        labels:
          severity: warning
        annotations:
          summary: etcd-guard could not determine the state of etcd cluster {{ $labels.namespace }}/{{ $labels.guard }}.
          description: >-
            {{ printf "%.0f" $value }} requests in 15 minutes had the reason Unverifiable. They were denied or, if
            policy.unknown permits it, allowed without a check.
          runbook: docs/runbooks/EtcdGuardUnverifiable.md
      - alert: EtcdGuardBreakGlassUsed
        expr: |-
          sum by (cluster, namespace, guard) (increase(etcdguard_break_glass_total[15m])) > 0
            or
          sum by (cluster, namespace, guard) (increase(etcdguard_claim_reviews_total{reason="BreakGlass"}[15m])) > 0
            or
          sum by (cluster, namespace, guard) (
            (etcdguard_break_glass_total or etcdguard_claim_reviews_total{reason="BreakGlass"})
              and on (cluster, job, instance) (process_start_time_seconds > time() - 900)
          ) > 0
        labels:
          severity: warning
        annotations:
          summary: A pod or PVC of etcd cluster {{ $labels.namespace }}/{{ $labels.guard }} was deleted without a check, by break-glass.
          description: >-
            In the last 15 minutes, a deletion was allowed because of the annotation etcd-guard.io/break-glass.
            Check that the cluster has a leader, and that its members are back.
          runbook: docs/runbooks/EtcdGuardBreakGlassUsed.md
      # The API server creates this series at the first failure, with the value 1, so increase() misses that failure. A
      # series therefore also counts if it is new on a server that was scraped before, or if its server has just
      # started.
      - alert: EtcdGuardReviewSkipped
        expr: |-
          sum by (cluster, name) (
            increase(apiserver_admission_webhook_fail_open_count{name=~"(other-)?(pods|claims|statefulsets)[.]etcd-guard[.]io"}[15m]) > 0
              or
            apiserver_admission_webhook_fail_open_count{name=~"(other-)?(pods|claims|statefulsets)[.]etcd-guard[.]io"}
              and on (cluster, job, instance) (up offset 15m == 1)
              unless apiserver_admission_webhook_fail_open_count offset 15m
              or
            apiserver_admission_webhook_fail_open_count{name=~"(other-)?(pods|claims|statefulsets)[.]etcd-guard[.]io"}
              and on (cluster, job, instance) (process_start_time_seconds > time() - 900)
          )
        labels:
          severity: warning
        annotations:
          summary: The API server allowed a request without a check, because the webhook {{ $labels.name }} failed.
          description: >-
            In the last 15 minutes, etcd-guard timed out or was unreachable. The metric does not show whether the
            request concerned etcd. Check that each etcd cluster has a leader, its members and its PVCs.
          runbook: docs/runbooks/EtcdGuardReviewSkipped.md
      - alert: EtcdGuardHandOffsFail
        expr: sum by (cluster, namespace, guard) (increase(etcdguard_handoffs_total{outcome="failed"}[15m])) > 2
        labels:
          severity: warning
        annotations:
          summary: Leadership transfers in etcd cluster {{ $labels.namespace }}/{{ $labels.guard }} are failing.
          description: >-
            {{ printf "%.0f" $value }} leadership transfers failed in 15 minutes. Drains and rolling updates are
            blocked at the leader's pod.
          runbook: docs/runbooks/EtcdGuardHandOffsFail.md
      - alert: EtcdGuardInternalErrors
        expr: |-
          sum by (cluster, operation) (
            increase(etcdguard_admission_requests_total{reason="InternalError"}[10m])
          ) > 0
        labels:
          severity: warning
        annotations:
          summary: etcd-guard denied a request of kind {{ $labels.operation }} because of an internal error.
          description: >-
            Usually etcd-guard could not read EtcdGuards or pods from the API server. Until it can, deletions in
            protected namespaces are denied, even for pods that don't run etcd.
          runbook: docs/runbooks/EtcdGuardInternalErrors.md
      - alert: EtcdGuardReviewsSlow
        expr: |-
          histogram_quantile(0.99,
            sum by (cluster, le, operation) (rate(etcdguard_admission_duration_seconds_bucket[5m]))
          ) > 5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Reviews of kind {{ $labels.operation }} are close to the webhook's timeout.
          description: >-
            One review in a hundred takes more than {{ $value | humanizeDuration }}. The webhook's timeout is 10 s.
            Requests for etcd pods that time out are denied, or allowed without a check with failurePolicy Ignore.
          runbook: docs/runbooks/EtcdGuardReviewsSlow.md
      - alert: EtcdGuardEtcdCallsSlow
        expr: |-
          histogram_quantile(0.9,
            sum by (cluster, le, method) (
              rate(etcdguard_etcd_request_duration_seconds_bucket{outcome="ok", method!="MoveLeader"}[10m])
            )
          ) > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: etcd responds slowly to {{ $labels.method }}.
          description: >-
            One response in ten takes more than {{ $value | humanizeDuration }}. The usual causes are slow disks and
            distant members. Deletions may be denied as Unverifiable.
          runbook: docs/runbooks/EtcdGuardEtcdCallsSlow.md
      - alert: EtcdGuardEtcdCallsTimeOut
        expr: |-
          sum by (cluster, method) (rate(etcdguard_etcd_request_duration_seconds_count{outcome="timeout"}[10m]))
            /
          sum by (cluster, method) (rate(etcdguard_etcd_request_duration_seconds_count[10m]))
            > 0.4
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value | humanizePercentage }} of the {{ $labels.method }} requests to etcd time out.'
          description: >-
            That is more than one dead member out of three would cause. Check the network between etcd-guard and etcd,
            and etcd itself.
          runbook: docs/runbooks/EtcdGuardEtcdCallsTimeOut.md
      - alert: EtcdGuardCertificateExpiring
        expr: etcdguard_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: The certificate that etcd-guard serves at {{ $labels.instance }} expires in {{ $value | humanizeDuration }}.
          description: >-
            The certificate should have been renewed by now. When it expires, the API server rejects it, and pods in
            protected namespaces can no longer be deleted.
          runbook: docs/runbooks/EtcdGuardCertificateExpiring.md
      - alert: EtcdGuardCertificateExpiresToday
        expr: etcdguard_certificate_expiry_timestamp_seconds - time() < 86400
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: The certificate that etcd-guard serves at {{ $labels.instance }} has less than a day left, or has expired.
          description: >-
            Time left (negative if expired): {{ $value | humanizeDuration }}. With an expired certificate, etcd pods
            can't be deleted, or are not protected with failurePolicy Ignore.
          runbook: docs/runbooks/EtcdGuardCertificateExpiresToday.md
      - alert: EtcdGuardReloadFailed
        expr: sum by (cluster, job, instance, file) (increase(etcdguard_reload_failures_total[1h])) > 0
        labels:
          severity: warning
        annotations:
          summary: etcd-guard at {{ $labels.instance }} can't use the new version of its {{ $labels.file }}.
          description: >-
            The old version stays in use. etcd-guard's log says what is wrong with the new version.
          runbook: docs/runbooks/EtcdGuardReloadFailed.md
      - alert: EtcdGuardInjectionIncomplete
        expr: sum by (cluster, outcome) (increase(etcdguard_injections_total{outcome=~"incomplete|failed"}[1h])) > 0
        labels:
          severity: warning
        annotations:
          summary: 'New pods lack the files, readiness gate or grace period that their EtcdGuard injects (outcome: {{ $labels.outcome }}).'
          description: >-
            Pods affected in the last hour: {{ printf "%.0f" $value }}. With the outcome incomplete, a pod got only a
            part of the injection, or nothing. With failed, it got nothing because of an error in etcd-guard. The pods
            stay that way until they are replaced.
          runbook: docs/runbooks/EtcdGuardInjectionIncomplete.md
      - alert: EtcdGuardLockDenialsStorm
        expr: 60 * sum by (cluster, namespace, lock) (rate(etcdguard_lock_denials_total[5m])) > 6
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: ExclusiveLock {{ $labels.namespace }}/{{ $labels.lock }} denies changes repeatedly.
          description: >-
            The lock has denied {{ printf "%.0f" $value }} requests a minute for 10 minutes. A controller or a script
            keeps retrying. It can't succeed until the lock ends, or until spec.exclusive lists that caller.
          runbook: docs/runbooks/EtcdGuardLockDenialsStorm.md
