# Neither "restricted" nor "baseline" allows hostPath volumes.
- op: replace
  path: /metadata/labels/pod-security.kubernetes.io~1enforce
  value: privileged
- op: replace
  path: /metadata/labels/pod-security.kubernetes.io~1warn
  value: privileged
