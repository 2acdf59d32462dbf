- op: add
  path: /spec/template/spec/containers/0/args/-
  value: --metrics-tls-cert=/etc/etcd-guard/metrics-tls/tls.crt
- op: add
  path: /spec/template/spec/containers/0/args/-
  value: --metrics-tls-key=/etc/etcd-guard/metrics-tls/tls.key
- op: add
  path: /spec/template/spec/containers/0/args/-
  value: --metrics-token-file=/etc/etcd-guard/metrics-token/token
# The kubelet does not check the certificate, and /healthz and /readyz want no token.
- op: add
  path: /spec/template/spec/containers/0/readinessProbe/httpGet/scheme
  value: HTTPS
- op: add
  path: /spec/template/spec/containers/0/livenessProbe/httpGet/scheme
  value: HTTPS
# Without the Secrets new pods can't start: the rollout fails instead of waiting.
- op: add
  path: /spec/progressDeadlineSeconds
  value: 120
