# Neither "restricted" nor "baseline" allows hostNetwork. The Deployment's own security context does not change.
- op: replace
  path: /metadata/labels/pod-security.kubernetes.io~1enforce
  value: privileged
- op: replace
  path: /metadata/labels/pod-security.kubernetes.io~1warn
  value: privileged
