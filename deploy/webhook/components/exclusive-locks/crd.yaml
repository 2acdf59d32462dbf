# An ExclusiveLock allows only the listed actors to change objects with certain labels. `kubectl explain
# exclusivelock.spec` shows the descriptions. `npm run crd` generates the fields, types and bounds from
# src/addons/locks/cluster/schema.ts.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: exclusivelocks.etcd-guard.io
spec:
  group: etcd-guard.io
  scope: Namespaced
  names:
    kind: ExclusiveLock
    listKind: ExclusiveLockList
    plural: exclusivelocks
    singular: exclusivelock
    shortNames: [xl]
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - name: Matched
          type: integer
          description: >-
            How many objects are locked now; the conditions name resources that are not counted.
          jsonPath: .status.matched
        - name: Exclusive
          type: string
          description: Who may make changes.
          jsonPath: .status.exclusive
        - name: Until
          type: string
          description: When the lock expires; empty if it does not.
          jsonPath: .spec.until
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
        # Add new columns at the end, because scripts may read the columns by position.
        - name: Reason
          type: string
          description: Why the lock is not fully in effect. Empty if there is no problem.
          jsonPath: .status.reason
        # The columns above are current only if the last check is recent.
        - name: Last Check
          type: date
          description: Time since the last check. More than ten minutes means that etcd-guard is down.
          jsonPath: .status.lastCheckTime
        - name: Denials
          type: integer
          priority: 1
          description: How many requests the lock has denied.
          jsonPath: .status.denials
      schema:
        openAPIV3Schema:
          type: object
          description: >-
            ExclusiveLock allows only the listed actors to change objects with certain labels in its
            namespace, for example during a maintenance window. The namespace requires the label
            etcd-guard.io/lock=enabled. To end the lock, delete it.
          required: [spec]
          properties:
            apiVersion:
              type: string
              description: etcd-guard.io/v1alpha1
            kind:
              type: string
              description: ExclusiveLock
            metadata:
              type: object
            spec:
              type: object
              description: What is locked, and who may make changes.
              required: [selector]
              properties:
                operations:
                  type: array
                  description: >-
                    The operations that are denied. UPDATE includes patches, scaling and ephemeral
                    containers. DELETE includes evictions. A label change that would move an object into or
                    out of the lock counts as an UPDATE of a locked object.
                  default: [UPDATE, DELETE]
                  minItems: 1
                  maxItems: 3
                  x-kubernetes-list-type: atomic
                  items:
                    type: string
                    enum: [CREATE, UPDATE, DELETE]
                selector:
                  type: object
                  description: >-
                    Selects the locked objects in this namespace by their labels. The selector must not be
                    empty.
                  x-kubernetes-map-type: atomic
                  minProperties: 1
                  properties:
                    matchLabels:
                      type: object
                      description: Labels that an object must have, with these values.
                      minProperties: 1
                      additionalProperties:
                        type: string
                        maxLength: 63
                        pattern: '^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$'
                    matchExpressions:
                      type: array
                      description: Requirements on labels; an object must meet all of them.
                      minItems: 1
                      maxItems: 64
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        required: [key, operator]
                        properties:
                          key:
                            type: string
                            description: The label's key.
                            minLength: 1
                            maxLength: 317
                            pattern: '^(([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$'
                          operator:
                            type: string
                            description: >-
                              How the label is compared with values. NotIn and DoesNotExist also select
                              objects without the label.
                            enum: [In, NotIn, Exists, DoesNotExist]
                          values:
                            type: array
                            description: At least one value for In and NotIn. No values for Exists and DoesNotExist.
                            x-kubernetes-list-type: atomic
                            items:
                              type: string
                              maxLength: 63
                              pattern: '^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$'
                        x-kubernetes-validations:
                          - rule: "!(self.operator in ['In', 'NotIn']) || (has(self.values) && size(self.values) > 0)"
                            message: values must not be empty for In and NotIn
                          - rule: "!(self.operator in ['Exists', 'DoesNotExist']) || !has(self.values) || size(self.values) == 0"
                            message: values must be empty for Exists and DoesNotExist
                resources:
                  type: array
                  description: >-
                    The resources to lock, as plural names with their API group if they have one, such as
                    pods or statefulsets.apps. The webhook configuration etcd-guard-locks must list them
                    too. It already lists the default resources, EtcdGuards and ExclusiveLocks.
                  default:
                    - pods
                    - configmaps
                    - secrets
                    - persistentvolumeclaims
                    - services
                    - statefulsets.apps
                    - deployments.apps
                  minItems: 1
                  maxItems: 64
                  x-kubernetes-list-type: atomic
                  items:
                    type: string
                    maxLength: 253
                    pattern: '^[a-z]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'
                exclusive:
                  type: array
                  description: Who may make changes; an empty list means nobody.
                  default: []
                  maxItems: 64
                  x-kubernetes-list-type: atomic
                  items:
                    type: object
                    required: [kind, name]
                    properties:
                      kind:
                        type: string
                        description: The kind of actor. Group allows every user in that group.
                        enum: [ServiceAccount, User, Group]
                      name:
                        type: string
                        description: >-
                          The full name as the API server knows it. For a ServiceAccount, only the name of
                          the ServiceAccount.
                        minLength: 1
                        maxLength: 512
                        pattern: '^\S(.*\S)?$'
                      namespace:
                        type: string
                        description: For a ServiceAccount only. Defaults to the lock's namespace.
                        maxLength: 253
                        pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'
                    x-kubernetes-validations:
                      - rule: "self.kind == 'ServiceAccount' || !has(self.__namespace__)"
                        message: only a ServiceAccount has a namespace
                      - rule: "self.kind != 'ServiceAccount' || self.name.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')"
                        message: must be the name of a ServiceAccount; its namespace is a field of its own
                reason:
                  type: string
                  description: Why the lock exists. Callers see this text when their request is denied.
                  maxLength: 1024
                until:
                  type: string
                  format: date-time
                  description: >-
                    When the lock expires, such as 2027-01-01T00:00:00Z. If unset, the lock applies until it
                    is deleted.
                enforcement:
                  type: string
                  description: >-
                    Deny denies changes by other callers. Warn allows them, with a warning that says what
                    would be denied.
                  enum: [Deny, Warn]
                  default: Deny
            status:
              type: object
              description: The lock as etcd-guard last saw it. Decisions don't rely on this status.
              properties:
                observedGeneration:
                  type: integer
                  format: int64
                  description: The metadata.generation of the spec that this status is based on.
                  minimum: 0
                reason:
                  type: string
                  description: >-
                    The reason of the condition Accepted if it is not True, otherwise that of InForce.
                    Absent if both are True.
                  minLength: 1
                  maxLength: 1024
                  pattern: '^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$'
                matched:
                  type: integer
                  format: int64
                  description: How many objects are locked, among the resources that are counted.
                  minimum: 0
                exclusive:
                  type: string
                  description: Who may make changes, as text.
                denials:
                  type: integer
                  format: int64
                  description: >-
                    How many requests the lock has denied, not counting dry runs. An API server may send one
                    request twice.
                  minimum: 0
                lastDenied:
                  type: object
                  description: The last request that the lock has denied.
                  required: [time, user, resource, name]
                  properties:
                    time:
                      type: string
                      format: date-time
                      description: When the request was denied.
                    user:
                      type: string
                      description: The user who sent the request.
                    resource:
                      type: string
                      description: Plural name and group, such as statefulsets.apps.
                    name:
                      type: string
                      description: The name of the object.
                lastCheckTime:
                  type: string
                  format: date-time
                  description: >-
                    When etcd-guard last checked the lock. If it is older than ten minutes, etcd-guard is
                    down, and the rest of the status is just as old.
                conditions:
                  type: array
                  description: >-
                    Accepted: the spec is valid, and the API server has the listed resources. InForce: the
                    lock is active. Counted: status.matched counts every locked object.
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  items:
                    type: object
                    required: [type, status, lastTransitionTime, reason, message]
                    properties:
                      type:
                        type: string
                        description: Accepted, InForce or Counted.
                        minLength: 1
                        maxLength: 316
                      status:
                        type: string
                        description: True, False, or Unknown if the condition can't be determined.
                        enum: ['True', 'False', Unknown]
                      observedGeneration:
                        type: integer
                        format: int64
                        description: >-
                          The metadata.generation of the spec that the condition is based on.
                        minimum: 0
                      lastTransitionTime:
                        type: string
                        format: date-time
                        description: When the status of the condition last changed.
                      reason:
                        type: string
                        description: The cause, as a machine-readable word. etcd-guard explain REASON describes it.
                        minLength: 1
                        maxLength: 1024
                        pattern: '^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$'
                      message:
                        type: string
                        description: The cause, as a human-readable sentence.
                        maxLength: 32768
