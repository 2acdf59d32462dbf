apiVersion: v2
name: etcd-guard
description: An admission webhook that protects etcd clusters on Kubernetes from pod deletions and evictions that would cause an outage.
type: application
version: 0.13.0
appVersion: 0.13.0
kubeVersion: '>=1.30.0-0'
keywords: [etcd, admission, webhook, quorum]
