# The same as the chart value failurePolicy=Fail. While etcd-guard is down, all evictions and PVC deletions in protected
# namespaces are denied, and no etcd pod can be deleted, even with break-glass (docs/operate/guard-down.md).
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  # All four are set, because the overlay fail-open changes the first two.
  - target:
      kind: ValidatingWebhookConfiguration
      name: etcd-guard
    patch: |
      - { op: test, path: /webhooks/0/name, value: pods.etcd-guard.io }
      - { op: replace, path: /webhooks/0/failurePolicy, value: Fail }
      - { op: test, path: /webhooks/2/name, value: claims.etcd-guard.io }
      - { op: replace, path: /webhooks/2/failurePolicy, value: Fail }
      - { op: test, path: /webhooks/4/name, value: other-pods.etcd-guard.io }
      - { op: replace, path: /webhooks/4/failurePolicy, value: Fail }
      - { op: test, path: /webhooks/5/name, value: other-claims.etcd-guard.io }
      - { op: replace, path: /webhooks/5/failurePolicy, value: Fail }
