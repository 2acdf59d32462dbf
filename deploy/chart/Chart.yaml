apiVersion: v2
name: etcd-guard
description: Keeps etcd on Kubernetes from losing the wrong pod. An admission webhook that asks etcd before a pod is deleted or evicted.
type: application
version: 0.4.1
appVersion: 0.4.1
kubeVersion: '>=1.20.0-0'
keywords: [etcd, admission, webhook, quorum]
