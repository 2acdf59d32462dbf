# Some requests are always allowed, whatever the locks say (docs/protect/locks.md#always-allowed). Each condition excludes one
# kind that would otherwise hang while etcd-guard is down. A test compares the conditions with etcd-guard's own list.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: etcd-guard-locks
webhooks:
  - name: locks.etcd-guard.io
    matchConditions:
      - name: last-delete
        expression: >-
          request.operation != 'DELETE' || !has(oldObject.metadata.deletionTimestamp) ||
          !(request.userInfo.username in ['system:serviceaccount:kube-system:pod-garbage-collector', 'system:kube-controller-manager'] ||
          (request.userInfo.username.startsWith('system:node:') && 'system:nodes' in request.userInfo.groups))
      - name: mirror
        expression: >-
          request.operation != 'CREATE' || request.resource.resource != 'pods' || has(request.subResource) ||
          !(request.userInfo.username.startsWith('system:node:') && 'system:nodes' in request.userInfo.groups)
      - name: garbage
        expression: >-
          request.operation != 'DELETE' || !has(oldObject.metadata.ownerReferences) ||
          !(request.userInfo.username in ['system:serviceaccount:kube-system:generic-garbage-collector', 'system:kube-controller-manager'])
      - name: namespace
        expression: >-
          request.operation != 'DELETE' ||
          !(request.userInfo.username in ['system:serviceaccount:kube-system:namespace-controller', 'system:kube-controller-manager'])
      - name: volume
        expression: >-
          request.operation != 'UPDATE' || request.resource.resource != 'persistentvolumeclaims' ||
          (has(object.metadata.labels) ? object.metadata.labels : {}) != (has(oldObject.metadata.labels) ? oldObject.metadata.labels : {}) ||
          !(request.userInfo.username in ['system:serviceaccount:kube-system:persistent-volume-binder', 'system:kube-controller-manager',
          'system:kube-scheduler'])
      - name: finalizers
        expression: >-
          request.operation != 'UPDATE' || has(request.subResource) || !has(oldObject.metadata.deletionTimestamp) ||
          (has(object.metadata.labels) ? object.metadata.labels : {}) != (has(oldObject.metadata.labels) ? oldObject.metadata.labels : {}) ||
          !(request.userInfo.username in ['system:kube-controller-manager', 'system:kube-scheduler'] ||
          request.userInfo.username.startsWith('system:serviceaccount:kube-system:'))
