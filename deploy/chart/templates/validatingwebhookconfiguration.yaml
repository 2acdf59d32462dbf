{{- /* Made by `npm run chart` of deploy/webhook: change that. */}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: etcd-guard
  labels:
    app.kubernetes.io/name: etcd-guard
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- with include "etcd-guard.annotations" (list . "ValidatingWebhookConfiguration") }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
webhooks:
  - name: pods.etcd-guard.io
    admissionReviewVersions:
      - v1
    clientConfig:
      service:
        name: etcd-guard
        namespace: etcd-guard
        path: /validate
        port: 443
      {{- include "etcd-guard.caBundle" . | nindent 6 }}
    {{- if eq .Values.mode "audit" }}
    failurePolicy: Ignore
    {{- else }}
    failurePolicy: {{ .Values.webhook.failurePolicy }}
    {{- end }}
    {{- if or (include "etcd-guard.matchConditions" .) .Values.hibernation.enabled (include "etcd-guard.etcdOnly" .) (eq .Values.autoProtect.failurePolicy "FailForEtcd") }}
    matchConditions:
      - name: not-terminating-already
        expression: request.operation != 'DELETE' || !has(oldObject.metadata.deletionTimestamp)
      {{- if .Values.hibernation.enabled }}
      - name: not-ended-and-collected
        expression: request.operation != 'DELETE' || request.userInfo.username != 'system:serviceaccount:kube-system:pod-garbage-collector' || !has(oldObject.status.phase) || !(oldObject.status.phase in ['Failed', 'Succeeded'])
      {{- end }}
      {{- if include "etcd-guard.etcdOnly" . }}
      - name: looks-like-etcd
        expression: "request.operation != 'DELETE' || (has(oldObject.metadata.labels) && oldObject.metadata.labels.exists(key, oldObject.metadata.labels[key].contains('etcd'))) || (oldObject.spec.containers + (has(oldObject.spec.initContainers) ? oldObject.spec.initContainers.filter(one, has(one.restartPolicy) && one.restartPolicy == 'Always') : [])).exists(one, one.name.contains('etcd') || (has(one.image) && one.image.contains('etcd')) || ((has(one.command) ? one.command : []) + (has(one.args) ? one.args : [])).exists(word, word.endsWith('etcd') || ['etcd ', 'etcd\\n', 'ETCD_', 'client-url', 'peer-urls'].exists(part, word.contains(part))) || (has(one.env) && one.env.exists(variable, variable.name.startsWith('ETCD_'))) || (has(one.ports) && one.ports.exists(port, port.containerPort in [2379, 2380])))"
      - name: of-no-job
        expression: request.operation != 'DELETE' || !has(oldObject.metadata.ownerReferences) || !oldObject.metadata.ownerReferences.exists(owner, owner.kind == 'Job' && has(owner.controller) && owner.controller)
      {{- end }}
      {{- if eq .Values.autoProtect.failurePolicy "FailForEtcd" }}
      - name: not-healing
        expression: "!(request.operation == 'DELETE' && has(request.userInfo.username) && request.userInfo.username in ['system:serviceaccount:kube-system:node-controller', 'system:kube-scheduler'] && has(oldObject.spec.volumes) && oldObject.spec.volumes.exists(one, has(one.persistentVolumeClaim)))"
      {{- end }}
    {{- end }}
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        {{- include "etcd-guard.protected" . | nindent 8 }}
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values:
            - etcd-guard
    rules:
      - apiGroups:
          - ''
        apiVersions:
          - v1
        operations:
          - DELETE
        resources:
          - pods
        scope: Namespaced
      {{- if not (eq .Values.webhook.evictionFailurePolicy "Ignore") }}
      - apiGroups:
          - ''
        apiVersions:
          - v1
        operations:
          - CREATE
        resources:
          - pods/eviction
        scope: Namespaced
      {{- end }}
    sideEffects: NoneOnDryRun
    timeoutSeconds: {{ .Values.webhook.timeoutSeconds }}
  - name: statefulsets.etcd-guard.io
    admissionReviewVersions:
      - v1
    clientConfig:
      service:
        name: etcd-guard
        namespace: etcd-guard
        path: /statefulsets
        port: 443
      {{- include "etcd-guard.caBundle" . | nindent 6 }}
    {{- if eq .Values.mode "audit" }}
    failurePolicy: Ignore
    {{- else }}
    failurePolicy: Ignore
    {{- end }}
    {{- if or (include "etcd-guard.matchConditions" .) .Values.hibernation.enabled (include "etcd-guard.etcdOnly" .) (eq .Values.autoProtect.failurePolicy "FailForEtcd") }}
    matchConditions:
      - name: takes-pods
        expression: "request.operation == 'DELETE' || (has(object.spec.replicas) ? object.spec.replicas : 0) < (has(oldObject.spec.replicas) ? oldObject.spec.replicas : 0) || (has(object.spec.ordinals) ? object.spec.ordinals.start : 0) != (has(oldObject.spec.ordinals) ? oldObject.spec.ordinals.start : 0) || (has(object.spec.updateStrategy) && has(object.spec.updateStrategy.type) && object.spec.updateStrategy.type == 'Recreate')"
      {{- if include "etcd-guard.etcdOnly" . }}
      - name: looks-like-etcd
        expression: "!has(oldObject.spec.template) || (has(oldObject.spec.template.metadata.labels) && oldObject.spec.template.metadata.labels.exists(key, oldObject.spec.template.metadata.labels[key].contains('etcd'))) || (oldObject.spec.template.spec.containers + (has(oldObject.spec.template.spec.initContainers) ? oldObject.spec.template.spec.initContainers.filter(one, has(one.restartPolicy) && one.restartPolicy == 'Always') : [])).exists(one, one.name.contains('etcd') || (has(one.image) && one.image.contains('etcd')) || ((has(one.command) ? one.command : []) + (has(one.args) ? one.args : [])).exists(word, word.endsWith('etcd') || ['etcd ', 'etcd\\n', 'ETCD_', 'client-url', 'peer-urls'].exists(part, word.contains(part))) || (has(one.env) && one.env.exists(variable, variable.name.startsWith('ETCD_'))) || (has(one.ports) && one.ports.exists(port, port.containerPort in [2379, 2380])))"
      {{- end }}
    {{- end }}
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        {{- include "etcd-guard.protected" . | nindent 8 }}
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values:
            - etcd-guard
    rules:
      - apiGroups:
          - apps
        apiVersions:
          - v1
        operations:
          - UPDATE
          - DELETE
        resources:
          - statefulsets
        scope: Namespaced
      - apiGroups:
          - apps
        apiVersions:
          - v1
        operations:
          - UPDATE
        resources:
          - statefulsets/scale
        scope: Namespaced
    sideEffects: NoneOnDryRun
    timeoutSeconds: 5
  - name: claims.etcd-guard.io
    admissionReviewVersions:
      - v1
    clientConfig:
      service:
        name: etcd-guard
        namespace: etcd-guard
        path: /claims
        port: 443
      {{- include "etcd-guard.caBundle" . | nindent 6 }}
    {{- if eq .Values.mode "audit" }}
    failurePolicy: Ignore
    {{- else }}
    {{- if eq .Values.autoProtect.failurePolicy "FailForEtcd" }}
    failurePolicy: {{ .Values.webhook.failurePolicy }}
    {{- else }}
    failurePolicy: {{ eq .Values.autoProtect.failurePolicy "Fail" | ternary .Values.webhook.failurePolicy "Ignore" }}
    {{- end }}
    {{- end }}
    {{- if eq .Values.autoProtect.failurePolicy "FailForEtcd" }}
    matchConditions:
      - name: waits-for-guard
        expression: oldObject.metadata.name.contains('etcd') && !(has(oldObject.metadata.annotations) && 'etcd-guard.io/break-glass' in oldObject.metadata.annotations) && !(has(oldObject.metadata.labels) && 'etcd-guard.io/protect' in oldObject.metadata.labels && oldObject.metadata.labels['etcd-guard.io/protect'] == 'disabled') && !(has(request.userInfo.username) && request.userInfo.username == 'system:serviceaccount:kube-system:namespace-controller')
    {{- end }}
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        {{- include "etcd-guard.protected" . | nindent 8 }}
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values:
            - etcd-guard
    rules:
      - apiGroups:
          - ''
        apiVersions:
          - v1
        operations:
          - DELETE
        resources:
          - persistentvolumeclaims
        scope: Namespaced
    sideEffects: NoneOnDryRun
    timeoutSeconds: {{ .Values.webhook.timeoutSeconds }}
  - name: advice.etcd-guard.io
    admissionReviewVersions:
      - v1
    clientConfig:
      service:
        name: etcd-guard
        namespace: etcd-guard
        path: /advice
        port: 443
      {{- include "etcd-guard.caBundle" . | nindent 6 }}
    {{- if eq .Values.mode "audit" }}
    failurePolicy: Ignore
    {{- else }}
    failurePolicy: Ignore
    {{- end }}
    matchPolicy: Equivalent
    rules:
      - apiGroups:
          - etcd-guard.io
        apiVersions:
          - v1alpha1
        operations:
          - CREATE
          - UPDATE
        resources:
          - etcdguards
          - exclusivelocks
        scope: Namespaced
    sideEffects: None
    timeoutSeconds: 2
  - name: pods.auto.etcd-guard.io
    admissionReviewVersions:
      - v1
    clientConfig:
      service:
        name: etcd-guard
        namespace: etcd-guard
        path: /validate
        port: 443
      {{- include "etcd-guard.caBundle" . | nindent 6 }}
    {{- if eq .Values.mode "audit" }}
    failurePolicy: Ignore
    {{- else }}
    {{- if eq .Values.autoProtect.failurePolicy "FailForEtcd" }}
    failurePolicy: Fail
    {{- else }}
    failurePolicy: {{ eq .Values.autoProtect.failurePolicy "Fail" | ternary "Fail" "Ignore" }}
    {{- end }}
    {{- end }}
    {{- if or (include "etcd-guard.matchConditions" .) .Values.hibernation.enabled (include "etcd-guard.etcdOnly" .) (eq .Values.autoProtect.failurePolicy "FailForEtcd") }}
    matchConditions:
      - name: not-terminating-already
        expression: request.operation != 'DELETE' || !has(oldObject.metadata.deletionTimestamp)
      {{- if .Values.hibernation.enabled }}
      - name: not-ended-and-collected
        expression: request.operation != 'DELETE' || request.userInfo.username != 'system:serviceaccount:kube-system:pod-garbage-collector' || !has(oldObject.status.phase) || !(oldObject.status.phase in ['Failed', 'Succeeded'])
      {{- end }}
      {{- if include "etcd-guard.etcdOnly" . }}
      - name: looks-like-etcd
        expression: "request.operation != 'DELETE' || (has(oldObject.metadata.labels) && oldObject.metadata.labels.exists(key, oldObject.metadata.labels[key].contains('etcd'))) || (oldObject.spec.containers + (has(oldObject.spec.initContainers) ? oldObject.spec.initContainers.filter(one, has(one.restartPolicy) && one.restartPolicy == 'Always') : [])).exists(one, one.name.contains('etcd') || (has(one.image) && one.image.contains('etcd')) || ((has(one.command) ? one.command : []) + (has(one.args) ? one.args : [])).exists(word, word.endsWith('etcd') || ['etcd ', 'etcd\\n', 'ETCD_', 'client-url', 'peer-urls'].exists(part, word.contains(part))) || (has(one.env) && one.env.exists(variable, variable.name.startsWith('ETCD_'))) || (has(one.ports) && one.ports.exists(port, port.containerPort in [2379, 2380])))"
      - name: of-no-job
        expression: request.operation != 'DELETE' || !has(oldObject.metadata.ownerReferences) || !oldObject.metadata.ownerReferences.exists(owner, owner.kind == 'Job' && has(owner.controller) && owner.controller)
      {{- end }}
      {{- if eq .Values.autoProtect.failurePolicy "FailForEtcd" }}
      - name: waits-for-guard
        expression: "request.operation != 'DELETE' ? (has(request.name) && request.name.contains('etcd')) : !(has(oldObject.metadata.annotations) && 'etcd-guard.io/break-glass' in oldObject.metadata.annotations) && !(has(oldObject.metadata.labels) && 'etcd-guard.io/protect' in oldObject.metadata.labels && oldObject.metadata.labels['etcd-guard.io/protect'] == 'disabled') && !(has(request.userInfo.username) && request.userInfo.username in ['system:serviceaccount:kube-system:namespace-controller', 'system:serviceaccount:kube-system:pod-garbage-collector']) && !(has(request.userInfo.username) && request.userInfo.username in ['system:serviceaccount:kube-system:node-controller', 'system:kube-scheduler'] && has(oldObject.spec.volumes) && oldObject.spec.volumes.exists(one, has(one.persistentVolumeClaim))) && has(oldObject.status) && (!(has(request.userInfo.username) && request.userInfo.username in ['system:serviceaccount:kube-system:node-controller', 'system:kube-controller-manager']) || (has(oldObject.status.conditions) && oldObject.status.conditions.exists(one, has(one.type) && one.type == 'Ready' && has(one.status) && one.status == 'True'))) && ((has(oldObject.status.containerStatuses) ? oldObject.status.containerStatuses : []) + (has(oldObject.status.initContainerStatuses) ? oldObject.status.initContainerStatuses : [])).exists(one, has(one.state) && has(one.state.running)) && (!has(oldObject.metadata.ownerReferences) || !oldObject.metadata.ownerReferences.exists(owner, owner.kind == 'Job' && has(owner.controller) && owner.controller)) && ((has(oldObject.metadata.labels) && oldObject.metadata.labels.exists(key, oldObject.metadata.labels[key].contains('etcd'))) || (oldObject.spec.containers + (has(oldObject.spec.initContainers) ? oldObject.spec.initContainers.filter(one, has(one.restartPolicy) && one.restartPolicy == 'Always') : [])).exists(one, one.name.contains('etcd') || (has(one.image) && one.image.contains('etcd')) || ((has(one.command) ? one.command : []) + (has(one.args) ? one.args : [])).exists(word, word.endsWith('etcd') || ['etcd ', 'etcd\\n', 'ETCD_', 'client-url', 'peer-urls'].exists(part, word.contains(part))) || (has(one.env) && one.env.exists(variable, variable.name.startsWith('ETCD_'))) || (has(one.ports) && one.ports.exists(port, port.containerPort in [2379, 2380]))))"
      {{- end }}
    {{- end }}
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        - key: etcd-guard.io/protect
          operator: In
          values:
            - auto
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values:
            - etcd-guard
    rules:
      - apiGroups:
          - ''
        apiVersions:
          - v1
        operations:
          - DELETE
        resources:
          - pods
        scope: Namespaced
      - apiGroups:
          - ''
        apiVersions:
          - v1
        operations:
          - CREATE
        resources:
          - pods/eviction
        scope: Namespaced
    sideEffects: NoneOnDryRun
    timeoutSeconds: {{ .Values.webhook.timeoutSeconds }}
  - name: statefulsets.auto.etcd-guard.io
    admissionReviewVersions:
      - v1
    clientConfig:
      service:
        name: etcd-guard
        namespace: etcd-guard
        path: /statefulsets
        port: 443
      {{- include "etcd-guard.caBundle" . | nindent 6 }}
    {{- if eq .Values.mode "audit" }}
    failurePolicy: Ignore
    {{- else }}
    failurePolicy: Ignore
    {{- end }}
    {{- if or (include "etcd-guard.matchConditions" .) .Values.hibernation.enabled (include "etcd-guard.etcdOnly" .) (eq .Values.autoProtect.failurePolicy "FailForEtcd") }}
    matchConditions:
      - name: takes-pods
        expression: "request.operation == 'DELETE' || (has(object.spec.replicas) ? object.spec.replicas : 0) < (has(oldObject.spec.replicas) ? oldObject.spec.replicas : 0) || (has(object.spec.ordinals) ? object.spec.ordinals.start : 0) != (has(oldObject.spec.ordinals) ? oldObject.spec.ordinals.start : 0) || (has(object.spec.updateStrategy) && has(object.spec.updateStrategy.type) && object.spec.updateStrategy.type == 'Recreate')"
      {{- if include "etcd-guard.etcdOnly" . }}
      - name: looks-like-etcd
        expression: "!has(oldObject.spec.template) || (has(oldObject.spec.template.metadata.labels) && oldObject.spec.template.metadata.labels.exists(key, oldObject.spec.template.metadata.labels[key].contains('etcd'))) || (oldObject.spec.template.spec.containers + (has(oldObject.spec.template.spec.initContainers) ? oldObject.spec.template.spec.initContainers.filter(one, has(one.restartPolicy) && one.restartPolicy == 'Always') : [])).exists(one, one.name.contains('etcd') || (has(one.image) && one.image.contains('etcd')) || ((has(one.command) ? one.command : []) + (has(one.args) ? one.args : [])).exists(word, word.endsWith('etcd') || ['etcd ', 'etcd\\n', 'ETCD_', 'client-url', 'peer-urls'].exists(part, word.contains(part))) || (has(one.env) && one.env.exists(variable, variable.name.startsWith('ETCD_'))) || (has(one.ports) && one.ports.exists(port, port.containerPort in [2379, 2380])))"
      {{- end }}
    {{- end }}
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        - key: etcd-guard.io/protect
          operator: In
          values:
            - auto
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values:
            - etcd-guard
    rules:
      - apiGroups:
          - apps
        apiVersions:
          - v1
        operations:
          - UPDATE
          - DELETE
        resources:
          - statefulsets
        scope: Namespaced
      - apiGroups:
          - apps
        apiVersions:
          - v1
        operations:
          - UPDATE
        resources:
          - statefulsets/scale
        scope: Namespaced
    sideEffects: NoneOnDryRun
    timeoutSeconds: 5
  - name: claims.auto.etcd-guard.io
    admissionReviewVersions:
      - v1
    clientConfig:
      service:
        name: etcd-guard
        namespace: etcd-guard
        path: /claims
        port: 443
      {{- include "etcd-guard.caBundle" . | nindent 6 }}
    {{- if eq .Values.mode "audit" }}
    failurePolicy: Ignore
    {{- else }}
    {{- if eq .Values.autoProtect.failurePolicy "FailForEtcd" }}
    failurePolicy: Fail
    {{- else }}
    failurePolicy: {{ eq .Values.autoProtect.failurePolicy "Fail" | ternary "Fail" "Ignore" }}
    {{- end }}
    {{- end }}
    {{- if eq .Values.autoProtect.failurePolicy "FailForEtcd" }}
    matchConditions:
      - name: waits-for-guard
        expression: oldObject.metadata.name.contains('etcd') && !(has(oldObject.metadata.annotations) && 'etcd-guard.io/break-glass' in oldObject.metadata.annotations) && !(has(oldObject.metadata.labels) && 'etcd-guard.io/protect' in oldObject.metadata.labels && oldObject.metadata.labels['etcd-guard.io/protect'] == 'disabled') && !(has(request.userInfo.username) && request.userInfo.username == 'system:serviceaccount:kube-system:namespace-controller')
    {{- end }}
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        - key: etcd-guard.io/protect
          operator: In
          values:
            - auto
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values:
            - etcd-guard
    rules:
      - apiGroups:
          - ''
        apiVersions:
          - v1
        operations:
          - DELETE
        resources:
          - persistentvolumeclaims
        scope: Namespaced
    sideEffects: NoneOnDryRun
    timeoutSeconds: {{ .Values.webhook.timeoutSeconds }}
  {{- if eq .Values.webhook.evictionFailurePolicy "Ignore" }}
  - name: evictions.etcd-guard.io
    admissionReviewVersions:
      - v1
    clientConfig:
      service:
        name: etcd-guard
        namespace: etcd-guard
        path: /validate
        port: 443
      {{- include "etcd-guard.caBundle" . | nindent 6 }}
    {{- if eq .Values.mode "audit" }}
    failurePolicy: Ignore
    {{- else }}
    failurePolicy: Ignore
    {{- end }}
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        {{- include "etcd-guard.protected" . | nindent 8 }}
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values:
            - etcd-guard
    rules:
      - apiGroups:
          - ''
        apiVersions:
          - v1
        operations:
          - CREATE
        resources:
          - pods/eviction
        scope: Namespaced
    sideEffects: NoneOnDryRun
    timeoutSeconds: {{ .Values.webhook.timeoutSeconds }}
  {{- end }}
  {{- if .Values.restarts.enabled }}
  - name: restarts.etcd-guard.io
    admissionReviewVersions:
      - v1
    clientConfig:
      service:
        name: etcd-guard
        namespace: etcd-guard
        path: /validate
        port: 443
      {{- include "etcd-guard.caBundle" . | nindent 6 }}
    {{- if eq .Values.mode "audit" }}
    failurePolicy: Ignore
    {{- else }}
    failurePolicy: {{ .Values.webhook.failurePolicy }}
    {{- end }}
    matchConditions:
      - name: may-end-or-restart
        expression: "(has(request.subResource) && request.subResource == 'resize') || (has(object.spec.activeDeadlineSeconds) ? object.spec.activeDeadlineSeconds : -1) != (has(oldObject.spec.activeDeadlineSeconds) ? oldObject.spec.activeDeadlineSeconds : -1) || object.spec.containers.map(c, c.image) != oldObject.spec.containers.map(c, c.image) || (has(object.spec.initContainers) && has(oldObject.spec.initContainers) && object.spec.initContainers.map(c, c.image) != oldObject.spec.initContainers.map(c, c.image))"
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        {{- include "etcd-guard.protected" . | nindent 8 }}
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values:
            - etcd-guard
    rules:
      - apiGroups:
          - ''
        apiVersions:
          - v1
        operations:
          - UPDATE
        resources:
          - pods
          - pods/resize
        scope: Namespaced
    sideEffects: NoneOnDryRun
    timeoutSeconds: {{ .Values.webhook.timeoutSeconds }}
  - name: restarts.auto.etcd-guard.io
    admissionReviewVersions:
      - v1
    clientConfig:
      service:
        name: etcd-guard
        namespace: etcd-guard
        path: /validate
        port: 443
      {{- include "etcd-guard.caBundle" . | nindent 6 }}
    {{- if eq .Values.mode "audit" }}
    failurePolicy: Ignore
    {{- else }}
    failurePolicy: {{ eq .Values.autoProtect.failurePolicy "Fail" | ternary "Fail" "Ignore" }}
    {{- end }}
    matchConditions:
      - name: may-end-or-restart
        expression: "(has(request.subResource) && request.subResource == 'resize') || (has(object.spec.activeDeadlineSeconds) ? object.spec.activeDeadlineSeconds : -1) != (has(oldObject.spec.activeDeadlineSeconds) ? oldObject.spec.activeDeadlineSeconds : -1) || object.spec.containers.map(c, c.image) != oldObject.spec.containers.map(c, c.image) || (has(object.spec.initContainers) && has(oldObject.spec.initContainers) && object.spec.initContainers.map(c, c.image) != oldObject.spec.initContainers.map(c, c.image))"
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        - key: etcd-guard.io/protect
          operator: In
          values:
            - auto
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values:
            - etcd-guard
    rules:
      - apiGroups:
          - ''
        apiVersions:
          - v1
        operations:
          - UPDATE
        resources:
          - pods
          - pods/resize
        scope: Namespaced
    sideEffects: NoneOnDryRun
    timeoutSeconds: {{ .Values.webhook.timeoutSeconds }}
  {{- end }}
  {{- if eq .Values.autoProtect.failurePolicy "FailForEtcd" }}
  - name: other-pods.auto.etcd-guard.io
    admissionReviewVersions:
      - v1
    clientConfig:
      service:
        name: etcd-guard
        namespace: etcd-guard
        path: /validate
        port: 443
      {{- include "etcd-guard.caBundle" . | nindent 6 }}
    {{- if eq .Values.mode "audit" }}
    failurePolicy: Ignore
    {{- else }}
    failurePolicy: Ignore
    {{- end }}
    matchConditions:
      - name: not-terminating-already
        expression: request.operation != 'DELETE' || !has(oldObject.metadata.deletionTimestamp)
      {{- if .Values.hibernation.enabled }}
      - name: not-ended-and-collected
        expression: request.operation != 'DELETE' || request.userInfo.username != 'system:serviceaccount:kube-system:pod-garbage-collector' || !has(oldObject.status.phase) || !(oldObject.status.phase in ['Failed', 'Succeeded'])
      {{- end }}
      {{- if include "etcd-guard.etcdOnly" . }}
      - name: looks-like-etcd
        expression: "request.operation != 'DELETE' || (has(oldObject.metadata.labels) && oldObject.metadata.labels.exists(key, oldObject.metadata.labels[key].contains('etcd'))) || (oldObject.spec.containers + (has(oldObject.spec.initContainers) ? oldObject.spec.initContainers.filter(one, has(one.restartPolicy) && one.restartPolicy == 'Always') : [])).exists(one, one.name.contains('etcd') || (has(one.image) && one.image.contains('etcd')) || ((has(one.command) ? one.command : []) + (has(one.args) ? one.args : [])).exists(word, word.endsWith('etcd') || ['etcd ', 'etcd\\n', 'ETCD_', 'client-url', 'peer-urls'].exists(part, word.contains(part))) || (has(one.env) && one.env.exists(variable, variable.name.startsWith('ETCD_'))) || (has(one.ports) && one.ports.exists(port, port.containerPort in [2379, 2380])))"
      - name: of-no-job
        expression: request.operation != 'DELETE' || !has(oldObject.metadata.ownerReferences) || !oldObject.metadata.ownerReferences.exists(owner, owner.kind == 'Job' && has(owner.controller) && owner.controller)
      {{- end }}
      - name: need-not-wait-for-guard
        expression: "!(request.operation != 'DELETE' ? (has(request.name) && request.name.contains('etcd')) : !(has(oldObject.metadata.annotations) && 'etcd-guard.io/break-glass' in oldObject.metadata.annotations) && !(has(oldObject.metadata.labels) && 'etcd-guard.io/protect' in oldObject.metadata.labels && oldObject.metadata.labels['etcd-guard.io/protect'] == 'disabled') && !(has(request.userInfo.username) && request.userInfo.username in ['system:serviceaccount:kube-system:namespace-controller', 'system:serviceaccount:kube-system:pod-garbage-collector']) && !(has(request.userInfo.username) && request.userInfo.username in ['system:serviceaccount:kube-system:node-controller', 'system:kube-scheduler'] && has(oldObject.spec.volumes) && oldObject.spec.volumes.exists(one, has(one.persistentVolumeClaim))) && has(oldObject.status) && (!(has(request.userInfo.username) && request.userInfo.username in ['system:serviceaccount:kube-system:node-controller', 'system:kube-controller-manager']) || (has(oldObject.status.conditions) && oldObject.status.conditions.exists(one, has(one.type) && one.type == 'Ready' && has(one.status) && one.status == 'True'))) && ((has(oldObject.status.containerStatuses) ? oldObject.status.containerStatuses : []) + (has(oldObject.status.initContainerStatuses) ? oldObject.status.initContainerStatuses : [])).exists(one, has(one.state) && has(one.state.running)) && (!has(oldObject.metadata.ownerReferences) || !oldObject.metadata.ownerReferences.exists(owner, owner.kind == 'Job' && has(owner.controller) && owner.controller)) && ((has(oldObject.metadata.labels) && oldObject.metadata.labels.exists(key, oldObject.metadata.labels[key].contains('etcd'))) || (oldObject.spec.containers + (has(oldObject.spec.initContainers) ? oldObject.spec.initContainers.filter(one, has(one.restartPolicy) && one.restartPolicy == 'Always') : [])).exists(one, one.name.contains('etcd') || (has(one.image) && one.image.contains('etcd')) || ((has(one.command) ? one.command : []) + (has(one.args) ? one.args : [])).exists(word, word.endsWith('etcd') || ['etcd ', 'etcd\\n', 'ETCD_', 'client-url', 'peer-urls'].exists(part, word.contains(part))) || (has(one.env) && one.env.exists(variable, variable.name.startsWith('ETCD_'))) || (has(one.ports) && one.ports.exists(port, port.containerPort in [2379, 2380])))))"
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        - key: etcd-guard.io/protect
          operator: In
          values:
            - auto
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values:
            - etcd-guard
    rules:
      - apiGroups:
          - ''
        apiVersions:
          - v1
        operations:
          - DELETE
        resources:
          - pods
        scope: Namespaced
      - apiGroups:
          - ''
        apiVersions:
          - v1
        operations:
          - CREATE
        resources:
          - pods/eviction
        scope: Namespaced
    sideEffects: NoneOnDryRun
    timeoutSeconds: {{ .Values.webhook.timeoutSeconds }}
  - name: other-claims.auto.etcd-guard.io
    admissionReviewVersions:
      - v1
    clientConfig:
      service:
        name: etcd-guard
        namespace: etcd-guard
        path: /claims
        port: 443
      {{- include "etcd-guard.caBundle" . | nindent 6 }}
    {{- if eq .Values.mode "audit" }}
    failurePolicy: Ignore
    {{- else }}
    failurePolicy: Ignore
    {{- end }}
    matchConditions:
      - name: need-not-wait-for-guard
        expression: "!(oldObject.metadata.name.contains('etcd') && !(has(oldObject.metadata.annotations) && 'etcd-guard.io/break-glass' in oldObject.metadata.annotations) && !(has(oldObject.metadata.labels) && 'etcd-guard.io/protect' in oldObject.metadata.labels && oldObject.metadata.labels['etcd-guard.io/protect'] == 'disabled') && !(has(request.userInfo.username) && request.userInfo.username == 'system:serviceaccount:kube-system:namespace-controller'))"
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        - key: etcd-guard.io/protect
          operator: In
          values:
            - auto
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values:
            - etcd-guard
    rules:
      - apiGroups:
          - ''
        apiVersions:
          - v1
        operations:
          - DELETE
        resources:
          - persistentvolumeclaims
        scope: Namespaced
    sideEffects: NoneOnDryRun
    timeoutSeconds: {{ .Values.webhook.timeoutSeconds }}
  - name: other-pods.etcd-guard.io
    admissionReviewVersions:
      - v1
    clientConfig:
      service:
        name: etcd-guard
        namespace: etcd-guard
        path: /validate
        port: 443
      {{- include "etcd-guard.caBundle" . | nindent 6 }}
    {{- if eq .Values.mode "audit" }}
    failurePolicy: Ignore
    {{- else }}
    failurePolicy: Ignore
    {{- end }}
    matchConditions:
      - name: not-terminating-already
        expression: request.operation != 'DELETE' || !has(oldObject.metadata.deletionTimestamp)
      {{- if .Values.hibernation.enabled }}
      - name: not-ended-and-collected
        expression: request.operation != 'DELETE' || request.userInfo.username != 'system:serviceaccount:kube-system:pod-garbage-collector' || !has(oldObject.status.phase) || !(oldObject.status.phase in ['Failed', 'Succeeded'])
      {{- end }}
      {{- if include "etcd-guard.etcdOnly" . }}
      - name: looks-like-etcd
        expression: "request.operation != 'DELETE' || (has(oldObject.metadata.labels) && oldObject.metadata.labels.exists(key, oldObject.metadata.labels[key].contains('etcd'))) || (oldObject.spec.containers + (has(oldObject.spec.initContainers) ? oldObject.spec.initContainers.filter(one, has(one.restartPolicy) && one.restartPolicy == 'Always') : [])).exists(one, one.name.contains('etcd') || (has(one.image) && one.image.contains('etcd')) || ((has(one.command) ? one.command : []) + (has(one.args) ? one.args : [])).exists(word, word.endsWith('etcd') || ['etcd ', 'etcd\\n', 'ETCD_', 'client-url', 'peer-urls'].exists(part, word.contains(part))) || (has(one.env) && one.env.exists(variable, variable.name.startsWith('ETCD_'))) || (has(one.ports) && one.ports.exists(port, port.containerPort in [2379, 2380])))"
      - name: of-no-job
        expression: request.operation != 'DELETE' || !has(oldObject.metadata.ownerReferences) || !oldObject.metadata.ownerReferences.exists(owner, owner.kind == 'Job' && has(owner.controller) && owner.controller)
      {{- end }}
      - name: healing
        expression: request.operation == 'DELETE' && has(request.userInfo.username) && request.userInfo.username in ['system:serviceaccount:kube-system:node-controller', 'system:kube-scheduler'] && has(oldObject.spec.volumes) && oldObject.spec.volumes.exists(one, has(one.persistentVolumeClaim))
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        {{- include "etcd-guard.protected" . | nindent 8 }}
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values:
            - etcd-guard
    rules:
      - apiGroups:
          - ''
        apiVersions:
          - v1
        operations:
          - DELETE
        resources:
          - pods
        scope: Namespaced
      {{- if not (eq .Values.webhook.evictionFailurePolicy "Ignore") }}
      - apiGroups:
          - ''
        apiVersions:
          - v1
        operations:
          - CREATE
        resources:
          - pods/eviction
        scope: Namespaced
      {{- end }}
    sideEffects: NoneOnDryRun
    timeoutSeconds: {{ .Values.webhook.timeoutSeconds }}
  - name: other-claims.etcd-guard.io
    admissionReviewVersions:
      - v1
    clientConfig:
      service:
        name: etcd-guard
        namespace: etcd-guard
        path: /claims
        port: 443
      {{- include "etcd-guard.caBundle" . | nindent 6 }}
    {{- if eq .Values.mode "audit" }}
    failurePolicy: Ignore
    {{- else }}
    failurePolicy: Ignore
    {{- end }}
    matchConditions:
      - name: need-not-wait-for-guard
        expression: "!(oldObject.metadata.name.contains('etcd') && !(has(oldObject.metadata.annotations) && 'etcd-guard.io/break-glass' in oldObject.metadata.annotations) && !(has(oldObject.metadata.labels) && 'etcd-guard.io/protect' in oldObject.metadata.labels && oldObject.metadata.labels['etcd-guard.io/protect'] == 'disabled') && !(has(request.userInfo.username) && request.userInfo.username == 'system:serviceaccount:kube-system:namespace-controller'))"
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        {{- include "etcd-guard.protected" . | nindent 8 }}
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values:
            - etcd-guard
    rules:
      - apiGroups:
          - ''
        apiVersions:
          - v1
        operations:
          - DELETE
        resources:
          - persistentvolumeclaims
        scope: Namespaced
    sideEffects: NoneOnDryRun
    timeoutSeconds: {{ .Values.webhook.timeoutSeconds }}
  {{- end }}
{{- if .Values.exclusiveLocks.enabled }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: etcd-guard-locks
  labels:
    app.kubernetes.io/name: etcd-guard
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- with include "etcd-guard.annotations" (list . "ValidatingWebhookConfiguration") }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
webhooks:
  - name: locks.etcd-guard.io
    admissionReviewVersions:
      - v1
    clientConfig:
      service:
        name: etcd-guard
        namespace: etcd-guard
        path: /lock
        port: 443
      {{- include "etcd-guard.caBundle" . | nindent 6 }}
    {{- if eq .Values.mode "audit" }}
    failurePolicy: Ignore
    {{- else }}
    failurePolicy: Fail
    {{- end }}
    {{- if or (include "etcd-guard.matchConditions" .) (include "etcd-guard.etcdOnly" .) }}
    matchConditions:
      - name: last-delete
        expression: request.operation != 'DELETE' || !has(oldObject.metadata.deletionTimestamp) || !(request.userInfo.username in ['system:serviceaccount:kube-system:pod-garbage-collector', 'system:kube-controller-manager'] || (request.userInfo.username.startsWith('system:node:') && 'system:nodes' in request.userInfo.groups))
      - name: mirror
        expression: request.operation != 'CREATE' || request.resource.resource != 'pods' || has(request.subResource) || !(request.userInfo.username.startsWith('system:node:') && 'system:nodes' in request.userInfo.groups)
      - name: garbage
        expression: request.operation != 'DELETE' || !has(oldObject.metadata.ownerReferences) || !(request.userInfo.username in ['system:serviceaccount:kube-system:generic-garbage-collector', 'system:kube-controller-manager'])
      - name: namespace
        expression: request.operation != 'DELETE' || !(request.userInfo.username in ['system:serviceaccount:kube-system:namespace-controller', 'system:kube-controller-manager'])
      - name: volume
        expression: "request.operation != 'UPDATE' || request.resource.resource != 'persistentvolumeclaims' || (has(object.metadata.labels) ? object.metadata.labels : {}) != (has(oldObject.metadata.labels) ? oldObject.metadata.labels : {}) || !(request.userInfo.username in ['system:serviceaccount:kube-system:persistent-volume-binder', 'system:kube-controller-manager', 'system:kube-scheduler'])"
      - name: finalizers
        expression: "request.operation != 'UPDATE' || has(request.subResource) || !has(oldObject.metadata.deletionTimestamp) || (has(object.metadata.labels) ? object.metadata.labels : {}) != (has(oldObject.metadata.labels) ? oldObject.metadata.labels : {}) || !(request.userInfo.username in ['system:kube-controller-manager', 'system:kube-scheduler'] || request.userInfo.username.startsWith('system:serviceaccount:kube-system:'))"
    {{- end }}
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        - key: etcd-guard.io/lock
          operator: In
          values:
            - enabled
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values:
            - etcd-guard
    rules:
      - apiGroups:
          - ''
        apiVersions:
          - v1
        operations:
          - CREATE
          - UPDATE
          - DELETE
        resources:
          - pods
          - pods/ephemeralcontainers
          - pods/resize
          - configmaps
          - secrets
          - persistentvolumeclaims
          - services
        scope: Namespaced
      - apiGroups:
          - ''
        apiVersions:
          - v1
        operations:
          - CREATE
        resources:
          - pods/eviction
        scope: Namespaced
      - apiGroups:
          - apps
        apiVersions:
          - v1
        operations:
          - CREATE
          - UPDATE
          - DELETE
        resources:
          - deployments
          - deployments/scale
          - statefulsets
          - statefulsets/scale
        scope: Namespaced
      - apiGroups:
          - etcd-guard.io
        apiVersions:
          - v1alpha1
        operations:
          - CREATE
          - UPDATE
          - DELETE
        resources:
          - etcdguards
          - exclusivelocks
        scope: Namespaced
      {{- with include "etcd-guard.lockRules" . | fromYamlArray }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
    sideEffects: NoneOnDryRun
    timeoutSeconds: 10
  - name: status.locks.etcd-guard.io
    admissionReviewVersions:
      - v1
    clientConfig:
      service:
        name: etcd-guard
        namespace: etcd-guard
        path: /lock
        port: 443
      {{- include "etcd-guard.caBundle" . | nindent 6 }}
    {{- if eq .Values.mode "audit" }}
    failurePolicy: Ignore
    {{- else }}
    failurePolicy: Ignore
    {{- end }}
    matchPolicy: Equivalent
    namespaceSelector:
      matchExpressions:
        - key: etcd-guard.io/lock
          operator: In
          values:
            - enabled
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values:
            - etcd-guard
    rules:
      - apiGroups:
          - ''
        apiVersions:
          - v1
        operations:
          - UPDATE
        resources:
          - pods/status
          - persistentvolumeclaims/status
          - services/status
        scope: Namespaced
      - apiGroups:
          - apps
        apiVersions:
          - v1
        operations:
          - UPDATE
        resources:
          - deployments/status
          - statefulsets/status
        scope: Namespaced
    sideEffects: NoneOnDryRun
    timeoutSeconds: 2
{{- end }}
