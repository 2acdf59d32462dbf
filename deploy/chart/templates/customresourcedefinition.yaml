{{- /* Made by `npm run chart` of deploy/webhook: change that. */}}
{{- if .Values.crds.enabled }}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: etcdguards.etcd-guard.io
  labels:
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- with include "etcd-guard.annotations" (list . "CustomResourceDefinition") }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
spec:
  group: etcd-guard.io
  names:
    kind: EtcdGuard
    listKind: EtcdGuardList
    plural: etcdguards
    shortNames:
      - eg
    singular: etcdguard
  scope: Namespaced
  versions:
    - name: v1alpha1
      additionalPrinterColumns:
        - name: Leader
          description: The pod whose member leads.
          jsonPath: .status.leader
          type: string
        - name: Healthy
          description: Healthy voters out of all voters.
          jsonPath: .status.health
          type: string
        - name: Quorum
          description: How many healthy voters the cluster needs.
          jsonPath: .status.quorum
          type: integer
        - name: Disruptions Allowed
          description: How many voters could be lost now without losing the quorum.
          jsonPath: .status.disruptionsAllowed
          type: integer
        - name: Age
          jsonPath: .metadata.creationTimestamp
          type: date
        - name: Reason
          description: The most severe problem. Empty if there is no problem.
          jsonPath: .status.reason
          type: string
        - name: Last Check
          description: Time since the last check. More than ten minutes means that etcd-guard is down.
          jsonPath: .status.lastCheckTime
          type: date
        - name: Deletion Protection
          description: Whether the PVCs are kept even if etcd is stopped or deleted.
          jsonPath: .spec.policy.deletionProtection
          priority: 1
          type: boolean
        - name: Mode
          description: Enforce, or Audit if etcd-guard denies nothing and only reports.
          jsonPath: .status.mode
          type: string
      schema:
        openAPIV3Schema:
          description: EtcdGuard protects the pods of one etcd cluster. It denies deletions and evictions that would remove the leader or break the quorum. To shut down the whole cluster, set spec.suspend first.
          properties:
            apiVersion:
              description: etcd-guard.io/v1alpha1
              type: string
            kind:
              description: EtcdGuard
              type: string
            metadata:
              type: object
            spec:
              description: Which pods are protected, how etcd-guard connects to their etcd members, and which requests are denied.
              properties:
                inject:
                  description: 'What etcd-guard injects into new pods. It applies to selected pods that have the label etcd-guard.io/inject: enabled, and requires the component injection. Existing pods are not changed.'
                  properties:
                    files:
                      default: []
                      description: ConfigMaps that are mounted, read-only, into every container.
                      items:
                        properties:
                          configMap:
                            description: A ConfigMap in this namespace. Pods start even if the ConfigMap does not exist, and get its files once it does.
                            maxLength: 253
                            pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                            type: string
                          inInitContainers:
                            default: false
                            description: Whether the ConfigMap is also mounted into init containers.
                            type: boolean
                          mountPath:
                            description: The directory where the ConfigMap's files are mounted. The path must be absolute, without colons and without a trailing slash. A container that already has a mount there keeps its own mount.
                            maxLength: 512
                            pattern: ^(/([^/:.][^/:]*|\.[^/:.][^/:]*|\.\.[^/:]+))+$
                            type: string
                        required:
                          - configMap
                          - mountPath
                        type: object
                      maxItems: 16
                      type: array
                      x-kubernetes-list-map-keys:
                        - mountPath
                      x-kubernetes-list-type: map
                    readinessGate:
                      default: false
                      description: Adds the readiness gate etcd-guard.io/InSync. A pod is then Ready only when its member is a healthy voter that has caught up with the leader, so a rolling update waits for each member. Requires podManagementPolicy Parallel, and peers that can find each other before they are Ready. While etcd-guard is down, no new pod becomes Ready.
                      type: boolean
                    terminationGracePeriodSeconds:
                      description: The minimum grace period of new pods, so that etcd can transfer leadership before it exits. A longer period is kept. If unset, the period is not changed.
                      format: int64
                      maximum: 86400
                      minimum: 1
                      type: integer
                  type: object
                members:
                  default: {}
                  description: How etcd-guard connects to the members' client API.
                  properties:
                    addresses:
                      additionalProperties:
                        maxLength: 262
                        pattern: ^(\[[0-9a-fA-F:.]+\]|[^\s:/\[\]]+)(:[1-9][0-9]{0,4})?$
                        type: string
                      description: "Addresses for members that can't be reached at their pod's IP. Maps a pod name (with runOn: Nodes, also a node name) to host or host:port. Write IPv6 addresses in brackets. Pods that are not listed are reached at their IP."
                      maxProperties: 1000
                      type: object
                      {{- if not (include "etcd-guard.legacy" .) }}
                      x-kubernetes-validations:
                        - message: 'keys must be pod names: lower-case letters, digits, - and .'
                          rule: self.all(pod, size(pod) <= 253 && pod.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'))
                      {{- end }}
                    auth:
                      description: The user and password with which etcd-guard authenticates to etcd. Leave it unset if etcd's authentication is off, or if the client certificate names the user.
                      properties:
                        password:
                          description: The user's password, in a Secret in this namespace.
                          properties:
                            name:
                              description: The Secret's name.
                              maxLength: 253
                              pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                              type: string
                            key:
                              description: The key in the Secret's data.
                              maxLength: 253
                              pattern: ^[-._a-zA-Z0-9]+$
                              type: string
                          required:
                            - name
                            - key
                          type: object
                        secretName:
                          description: A Secret in this namespace with the keys username and password. The Secret is read again when it changes. Can't be combined with username, user or password.
                          maxLength: 253
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                          type: string
                        user:
                          description: The name of the user, if no Secret contains it. If neither username nor user is set, the user is root.
                          maxLength: 512
                          minLength: 1
                          pattern: ^\S(.*\S)?$
                          type: string
                        username:
                          description: The name of the user, in a Secret in this namespace.
                          properties:
                            name:
                              description: The Secret's name.
                              maxLength: 253
                              pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                              type: string
                            key:
                              description: The key in the Secret's data.
                              maxLength: 253
                              pattern: ^[-._a-zA-Z0-9]+$
                              type: string
                          required:
                            - name
                            - key
                          type: object
                      type: object
                      {{- if not (include "etcd-guard.legacy" .) }}
                      x-kubernetes-validations:
                        - message: 'secretName stands for a Secret with username and password: leave it out, or leave out username, user and password'
                          rule: '!has(self.secretName) || !(has(self.username) || has(self.user) || has(self.password))'
                        - message: 'a password is missing: name its Secret and key in password'
                          rule: has(self.secretName) || has(self.password)
                        - message: 'username and user both name the user: leave one out'
                          rule: '!has(self.username) || !has(self.user)'
                      {{- end }}
                    port:
                      description: "The port of etcd's client API in the pods. The field has no fixed default. If it is unset, etcd-guard detects the port in each pod: the port of --listen-client-urls, otherwise the container port named client, otherwise 2379."
                      format: int32
                      maximum: 65535
                      minimum: 1
                      type: integer
                    runOn:
                      description: Where the members run. With Pods, the default, they run in the selected pods. With Nodes, the pods are stand-ins for members that run directly on the same nodes, as in a control plane, and that stop when their node stops. Container state then says nothing about the members, and a member without a running stand-in is not healthy.
                      enum:
                        - Pods
                        - Nodes
                      type: string
                    tls:
                      description: Connect to the members with TLS. If unset, plain HTTP is used. The certificates and the key come either from one Secret with the usual keys (secretName), or from ca, cert and keySecret. Each Secret or ConfigMap is read again when it changes.
                      properties:
                        ca:
                          description: The CAs that sign the members' certificates, in PEM. If unset, the system's CAs are used.
                          properties:
                            configMap:
                              description: A key of a ConfigMap in this namespace.
                              properties:
                                name:
                                  description: The ConfigMap's name.
                                  maxLength: 253
                                  pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                                  type: string
                                key:
                                  description: The key in the ConfigMap's data.
                                  maxLength: 253
                                  pattern: ^[-._a-zA-Z0-9]+$
                                  type: string
                              required:
                                - name
                                - key
                              type: object
                            secret:
                              description: A key of a Secret in this namespace.
                              properties:
                                name:
                                  description: The Secret's name.
                                  maxLength: 253
                                  pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                                  type: string
                                key:
                                  description: The key in the Secret's data.
                                  maxLength: 253
                                  pattern: ^[-._a-zA-Z0-9]+$
                                  type: string
                              required:
                                - name
                                - key
                              type: object
                          type: object
                          {{- if not (include "etcd-guard.legacy" .) }}
                          x-kubernetes-validations:
                            - message: name either secret or configMap
                              rule: has(self.secret) != has(self.configMap)
                          {{- end }}
                        cert:
                          description: The client certificate in PEM format, if etcd requires one. keySecret names its private key.
                          properties:
                            configMap:
                              description: A key of a ConfigMap in this namespace.
                              properties:
                                name:
                                  description: The ConfigMap's name.
                                  maxLength: 253
                                  pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                                  type: string
                                key:
                                  description: The key in the ConfigMap's data.
                                  maxLength: 253
                                  pattern: ^[-._a-zA-Z0-9]+$
                                  type: string
                              required:
                                - name
                                - key
                              type: object
                            secret:
                              description: A key of a Secret in this namespace.
                              properties:
                                name:
                                  description: The Secret's name.
                                  maxLength: 253
                                  pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                                  type: string
                                key:
                                  description: The key in the Secret's data.
                                  maxLength: 253
                                  pattern: ^[-._a-zA-Z0-9]+$
                                  type: string
                              required:
                                - name
                                - key
                              type: object
                          type: object
                          {{- if not (include "etcd-guard.legacy" .) }}
                          x-kubernetes-validations:
                            - message: name either secret or configMap
                              rule: has(self.secret) != has(self.configMap)
                          {{- end }}
                        fromNode:
                          description: Read the CA and the client certificate from files on the node where etcd-guard runs (serve --control-plane-cert). Allowed only for EtcdGuards in the namespace etcd-control-plane.
                          type: boolean
                        insecureSkipVerify:
                          description: Accept any server certificate. Use this with etcd's --auto-tls, where the certificates are self-signed. etcd-guard then trusts any server that responds at a member's address.
                          type: boolean
                        keySecret:
                          description: The client certificate's private key in PEM, in a Secret in this namespace.
                          properties:
                            name:
                              description: The Secret's name.
                              maxLength: 253
                              pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                              type: string
                            key:
                              description: The key in the Secret's data.
                              maxLength: 253
                              pattern: ^[-._a-zA-Z0-9]+$
                              type: string
                          required:
                            - name
                            - key
                          type: object
                        secretName:
                          description: A Secret in this namespace with the key ca.crt and, if etcd requires a client certificate, the keys tls.crt and tls.key. Can't be combined with ca, cert or keySecret.
                          maxLength: 253
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                          type: string
                        serverName:
                          description: The name that the members' certificates must contain. {pod} stands for the pod's name, as in {pod}.etcd.default.svc. If unset, a certificate must contain either the address at which the pod is reached, or the pod's DNS name (HOSTNAME.SUBDOMAIN.NAMESPACE.svc, a shorter form, or that name with the cluster domain).
                          maxLength: 253
                          pattern: ^([-.a-zA-Z0-9]|\{pod\})+$
                          type: string
                      type: object
                      {{- if not (include "etcd-guard.legacy" .) }}
                      x-kubernetes-validations:
                        - message: 'secretName stands for a Secret with ca.crt, tls.crt and tls.key: leave it out, or leave out ca, cert and keySecret'
                          rule: '!has(self.secretName) || !(has(self.ca) || has(self.cert) || has(self.keySecret))'
                        - message: 'fromNode stands for the CA and the client certificate of the node: leave it out, or leave out secretName, ca, cert, keySecret and insecureSkipVerify'
                          rule: '!has(self.fromNode) || !self.fromNode || !(has(self.secretName) || has(self.ca) || has(self.cert) || has(self.insecureSkipVerify))'
                        - message: 'a client certificate needs both cert and keySecret: add the one that is missing'
                          rule: has(self.cert) == has(self.keySecret)
                        - message: 'with insecureSkipVerify no CA is used: remove insecureSkipVerify, or remove ca and name a client certificate by cert and keySecret, not by secretName'
                          rule: '!has(self.insecureSkipVerify) || !self.insecureSkipVerify || !(has(self.secretName) || has(self.ca))'
                      {{- end }}
                    voters:
                      description: How many voters the cluster should have. While it has fewer, a healthy voter can be deleted only if a quorum of this number remains. Defaults to the number of voters that the cluster had earlier, capped at the replicas of the pods' StatefulSet.
                      format: int32
                      maximum: 1000
                      minimum: 1
                      type: integer
                  type: object
                policy:
                  default: {}
                  description: Which requests are denied, and for which callers. Every field has a default.
                  properties:
                    deletionProtection:
                      description: Denies the deletion of the PVCs in status.volumes, even if etcd is stopped or deleted, or this EtcdGuard is suspended. From Kubernetes 1.30 on, neither this EtcdGuard nor its namespace can be deleted while it has such PVCs. Set it to false before you delete the data. If unset, deletion protection is off.
                      type: boolean
                    exempt:
                      description: Callers that can delete and evict every pod, without a check and with a warning, such as an operator that protects the quorum itself. An entry is a user name or group:NAME. Their deletions are taken into account when other deletions are checked.
                      items:
                        maxLength: 512
                        minLength: 1
                        pattern: ^\S(.*\S)?$
                        type: string
                        {{- if not (include "etcd-guard.legacy" .) }}
                        x-kubernetes-validations:
                          - message: 'group: needs the name of a group right after it'
                            rule: "!self.startsWith('group:') || self.matches('^group:\\\\S')"
                          - message: 'is not a user: exempt callers by user name, or by group:NAME'
                            rule: "!(self.lowerAscii() in ['eviction', 'evictions', 'controller', 'controllers'])"
                        {{- end }}
                      maxItems: 64
                      type: array
                      x-kubernetes-list-type: atomic
                    handOff:
                      default:
                        - Evictions
                        - Controllers
                      description: Callers for whom etcd-guard transfers leadership, instead of denying the deletion of the leader. An entry is a user name, group:NAME, or one of two keywords. Evictions means every eviction, such as those of kubectl drain and autoscalers. Controllers means the Kubernetes controllers that delete a pod to replace it, so that rollouts proceed and pods leave tainted nodes. An empty list means nobody. Other spellings of the keywords are rejected, because they would be read as user names.
                      items:
                        maxLength: 512
                        minLength: 1
                        pattern: ^\S(.*\S)?$
                        type: string
                        {{- if not (include "etcd-guard.legacy" .) }}
                        x-kubernetes-validations:
                          - message: 'group: needs the name of a group right after it'
                            rule: "!self.startsWith('group:') || self.matches('^group:\\\\S')"
                          - message: 'looks like a misspelled keyword: write Evictions or Controllers'
                            rule: self in ['Evictions', 'Controllers'] || !(self.lowerAscii() in ['eviction', 'evictions', 'controller', 'controllers'])
                        {{- end }}
                      maxItems: 64
                      type: array
                      x-kubernetes-list-type: atomic
                    leader:
                      default: Deny
                      description: What happens when a caller that is not listed in handOff deletes the leader. Deny denies the request. HandOff first transfers leadership to a healthy follower, for every caller.
                      enum:
                        - Deny
                        - HandOff
                      type: string
                    maxRaftLag:
                      default: 1000
                      description: A follower that is this many raft entries behind no longer counts as healthy.
                      format: int64
                      maximum: 9007199254740991
                      minimum: 1
                      type: integer
                    quorum:
                      default: Enforce
                      description: What happens when a deletion would leave too few healthy voters for a quorum. Enforce denies the deletion. Warn allows it with a warning, even for the only member, and the cluster then stops serving.
                      enum:
                        - Enforce
                        - Warn
                      type: string
                    shutdown:
                      description: What happens when a StatefulSet of this cluster is deleted, scaled to 0, or updated with the strategy Recreate. Deny, the default, denies changes that would break the quorum. Allow allows the change and the deletion of all of the StatefulSet's pods, without a check and with a warning. With Allow, the operator of the custom resource that owns a pod or a PVC also gets a warning instead of a denial.
                      enum:
                        - Deny
                        - Allow
                      type: string
                    unknown:
                      default: Deny
                      description: What happens when etcd-guard can't determine the state of etcd, because etcd does not respond in time or its members disagree. Deny denies the deletion. Allow allows it with a warning, even for the leader. AllowUntilSeen acts like Allow until etcd-guard first sees a quorum of this cluster, and like Deny from then on.
                      enum:
                        - Deny
                        - Allow
                        - AllowUntilSeen
                      type: string
                  type: object
                selector:
                  description: 'Selects the pods of one etcd cluster in this namespace. The selector must not be empty. A pod must not be selected by two EtcdGuards: every deletion of such a pod is denied.'
                  minProperties: 1
                  properties:
                    matchExpressions:
                      description: Requirements on labels; a pod must meet all of them.
                      items:
                        properties:
                          key:
                            description: The label's key.
                            maxLength: 317
                            minLength: 1
                            pattern: ^(([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$
                            type: string
                          operator:
                            description: How the label is compared with values. NotIn and DoesNotExist also select pods without the label.
                            enum:
                              - In
                              - NotIn
                              - Exists
                              - DoesNotExist
                            type: string
                          values:
                            description: At least one value for In and NotIn. No values for Exists and DoesNotExist.
                            items:
                              maxLength: 63
                              pattern: ^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$
                              type: string
                            type: array
                            x-kubernetes-list-type: atomic
                        required:
                          - key
                          - operator
                        type: object
                        {{- if not (include "etcd-guard.legacy" .) }}
                        x-kubernetes-validations:
                          - message: values must not be empty for In and NotIn
                            rule: "!(self.operator in ['In', 'NotIn']) || (has(self.values) && size(self.values) > 0)"
                          - message: values must be empty for Exists and DoesNotExist
                            rule: "!(self.operator in ['Exists', 'DoesNotExist']) || !has(self.values) || size(self.values) == 0"
                        {{- end }}
                      maxItems: 64
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: atomic
                    matchLabels:
                      additionalProperties:
                        maxLength: 63
                        pattern: ^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$
                        type: string
                      description: Labels that a pod must have, with these values.
                      minProperties: 1
                      type: object
                  type: object
                  x-kubernetes-map-type: atomic
                suspend:
                  description: Set to true to shut down this etcd cluster on purpose. Every pod can then be deleted, with a warning. Set it to false before you start etcd again.
                  type: boolean
              required:
                - selector
              type: object
            status:
              description: The cluster as etcd-guard last saw it. To decide on a deletion, etcd-guard queries etcd directly and does not rely on this status, except for disruptedPods.
              properties:
                conditions:
                  description: "Reachable: enough members respond to determine the cluster's state. Healthy: there is a leader, and all voters are healthy. Accepted: the spec is valid, no other EtcdGuard selects the pods, and the API server calls the webhook for them. Resilient: the cluster can lose a voter, no learner is behind, the quorum is not known to depend on a single node, and no data is known to be deleted with its pod. Two conditions depend on the policy. InForce (with policy.unknown AllowUntilSeen): a quorum has been seen, so deletions that can't be checked are denied. DeletionProtected (with policy.deletionProtection): at least one PVC is protected. The others are present only when False. Injects: spec.inject has no effect, because the component injection is not installed. DataKept: some members will lose their data with their pods, because their PVCs, or the owner of their PVCs, are being deleted. Writable: etcd has an alarm. Progressing: etcd-guard is blocking a rollout. ServiceFound: the pods' headless Service does not exist. Authenticated: etcd has authentication on, and spec.members.auth is not set. Auditing is present only in audit mode, and is then True. In that mode, the other conditions describe what would be protected."
                  items:
                    properties:
                      lastTransitionTime:
                        description: When the status of the condition last changed.
                        format: date-time
                        type: string
                      message:
                        description: The cause, as a human-readable sentence.
                        maxLength: 32768
                        type: string
                      observedGeneration:
                        description: The metadata.generation of the spec that the condition is based on.
                        format: int64
                        minimum: 0
                        type: integer
                      reason:
                        description: The cause, as a machine-readable word. etcd-guard explain REASON describes it.
                        maxLength: 1024
                        minLength: 1
                        pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                        type: string
                      status:
                        description: True, False, or Unknown if the condition can't be determined.
                        enum:
                          - 'True'
                          - 'False'
                          - Unknown
                        type: string
                      type:
                        description: Reachable, Healthy, Accepted, Resilient, InForce, DeletionProtected, Injects, DataKept, Writable, Progressing, ServiceFound, Authenticated or Auditing.
                        maxLength: 316
                        minLength: 1
                        type: string
                    required:
                      - type
                      - status
                      - lastTransitionTime
                      - reason
                      - message
                    type: object
                  type: array
                  x-kubernetes-list-map-keys:
                    - type
                  x-kubernetes-list-type: map
                disruptedPods:
                  additionalProperties:
                    properties:
                      by:
                        description: The user whose request was allowed.
                        type: string
                      claim:
                        description: The PVC that holds the pod's data. Set if the allowed request deletes this PVC instead of the pod. The key of the entry is then the PVC's uid.
                        maxLength: 253
                        pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                        type: string
                      handOffTo:
                        description: The hexadecimal id of the member to which leadership is transferred first. That member is protected like the leader while this entry exists.
                        pattern: ^[1-9a-f][0-9a-f]{0,15}$
                        type: string
                      pod:
                        description: The pod's name.
                        type: string
                      reason:
                        description: Why the deletion was allowed, such as Spared. If the same request is repeated, any replica allows it again for the same reason.
                        maxLength: 64
                        pattern: ^[A-Z][A-Za-z]*$
                        type: string
                      time:
                        description: When the entry was written, with fractions of a second.
                        format: date-time
                        type: string
                    required:
                      - pod
                      - time
                      - by
                      - reason
                    type: object
                  description: 'Reservations, by pod uid: pods whose deletion was allowed, and that may still exist. Each pod counts as not healthy until etcd-guard sees it terminating or gone, or for 120 s. etcd-guard writes the entry before it allows the deletion. If you remove an entry by hand, another member can be deleted too early.'
                  type: object
                disruptionsAllowed:
                  description: How many voters could be lost now without losing the quorum.
                  format: int32
                  minimum: 0
                  type: integer
                expectedVoters:
                  description: How many voters the cluster should have. Present only if it has fewer. The number is spec.members.voters, or else the number of voters that the cluster had earlier, capped at the replicas of the pods' StatefulSet.
                  format: int32
                  minimum: 0
                  type: integer
                health:
                  description: healthyVoters out of voters, such as 3/3.
                  pattern: ^[0-9]+/[0-9]+$
                  type: string
                healthyVoters:
                  description: The number of voters that respond, agree on the leader, don't lag, and are neither terminating nor about to be deleted.
                  format: int32
                  minimum: 0
                  type: integer
                lastCheckTime:
                  description: When etcd-guard last checked the cluster. While etcd-guard runs, this time is at most two minutes old, or up to five minutes with a thousand EtcdGuards. If it is older than ten minutes, etcd-guard is down, and the rest of the status is just as old.
                  format: date-time
                  type: string
                leader:
                  description: The pod of the leader, as confirmed by a quorum. Absent if no leader is confirmed.
                  type: string
                members:
                  description: The members of the cluster and the selected pods, as far as they are known.
                  items:
                    properties:
                      name:
                        description: The member's name in etcd; absent for a pod that is not a known member, and for a member that has never started.
                        type: string
                      health:
                        description: A Healthy member counts towards the quorum. An Unhealthy member responds, but lags, disagrees with the others, is corrupt, or is about to be deleted. An Unknown member does not respond.
                        enum:
                          - Healthy
                          - Unhealthy
                          - Unknown
                        type: string
                      id:
                        description: The member's id, hexadecimal as etcdctl prints it.
                        pattern: ^[1-9a-f][0-9a-f]{0,15}$
                        type: string
                      lag:
                        description: How many raft entries the member is behind the most advanced voter. Absent if unknown.
                        format: int64
                        minimum: 0
                        type: integer
                      pod:
                        description: The member's pod; absent if none is known.
                        type: string
                      role:
                        description: The member's role. Learners have no vote.
                        enum:
                          - Leader
                          - Follower
                          - Learner
                        type: string
                    required:
                      - health
                    type: object
                  type: array
                  x-kubernetes-list-type: atomic
                mode:
                  description: 'The mode of the whole installation. Enforce: etcd-guard denies unsafe requests. Audit: nothing is protected, and etcd-guard only reports the requests that it would deny.'
                  enum:
                    - Enforce
                    - Audit
                  type: string
                observedGeneration:
                  description: The metadata.generation of the spec that this status is based on.
                  format: int64
                  minimum: 0
                  type: integer
                quorum:
                  description: How many healthy voters the cluster needs. That is more than half of all voters.
                  format: int32
                  minimum: 0
                  type: integer
                quorumSeenTime:
                  description: When etcd-guard first saw a quorum of this cluster. The field is never cleared. With policy.unknown AllowUntilSeen, the EtcdGuard is enforcing from this time on.
                  format: date-time
                  type: string
                reason:
                  description: The reason of the most severe condition that is not True. Absent if there is none. The order of severity is DataKept, Accepted, InForce, Writable, Progressing, Reachable, Healthy (without a leader), ServiceFound, Healthy, Resilient, Injects, Authenticated. Until a quorum has been seen, Injects comes right after InForce, because the EtcdGuard may exist only for injection.
                  maxLength: 1024
                  minLength: 1
                  pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                  type: string
                volumes:
                  additionalProperties:
                    properties:
                      claim:
                        description: The name of the PersistentVolumeClaim.
                        maxLength: 253
                        pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                        type: string
                      clusterId:
                        description: The cluster id that the pod reported, in hexadecimal.
                        maxLength: 16
                        type: string
                      deletedOwners:
                        description: The uids of deleted custom resources that own the PVC.
                        items:
                          type: string
                        type: array
                      member:
                        description: The member id that the pod reported, in hexadecimal.
                        pattern: ^[1-9a-f][0-9a-f]{0,15}$
                        type: string
                      pod:
                        description: The pod that last used the volume.
                        type: string
                      raftIndex:
                        description: The raft index that the member had reached, in decimal.
                        pattern: ^[0-9]{1,20}$
                        type: string
                      removed:
                        description: True once etcd no longer lists the member, and the cluster has all of the PVC's data. Only then can the garbage collector delete a PVC that has deletion protection.
                        type: boolean
                    required:
                      - clusterId
                      - member
                      - pod
                      - raftIndex
                    type: object
                  description: What each volume held when its pod last responded. The key is the uid of the PVC, or of the pod if it has no PVC. etcd-guard denies the deletion of a volume's data while the other voters have another cluster id or a lower raft index. Updated with the rest of the status.
                  type: object
                voters:
                  description: The number of voting members in etcd's member list. The member of a deleted pod stays in that list. While Reachable is not True, this is the last known number.
                  format: int32
                  minimum: 0
                  type: integer
              type: object
          required:
            - spec
          type: object
      served: true
      storage: true
      subresources:
        status: {}
{{- end }}
{{- if and .Values.crds.enabled .Values.exclusiveLocks.enabled }}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: exclusivelocks.etcd-guard.io
  labels:
    {{- include "etcd-guard.labels" . | nindent 4 }}
  {{- with include "etcd-guard.annotations" (list . "CustomResourceDefinition") }}
  annotations:
    {{- . | nindent 4 }}
  {{- end }}
spec:
  group: etcd-guard.io
  names:
    kind: ExclusiveLock
    listKind: ExclusiveLockList
    plural: exclusivelocks
    shortNames:
      - xl
    singular: exclusivelock
  scope: Namespaced
  versions:
    - name: v1alpha1
      additionalPrinterColumns:
        - name: Matched
          description: How many objects are locked now; the conditions name resources that are not counted.
          jsonPath: .status.matched
          type: integer
        - name: Exclusive
          description: Who may make changes.
          jsonPath: .status.exclusive
          type: string
        - name: Until
          description: When the lock expires; empty if it does not.
          jsonPath: .spec.until
          type: string
        - name: Age
          jsonPath: .metadata.creationTimestamp
          type: date
        - name: Reason
          description: Why the lock is not fully in effect. Empty if there is no problem.
          jsonPath: .status.reason
          type: string
        - name: Last Check
          description: Time since the last check. More than ten minutes means that etcd-guard is down.
          jsonPath: .status.lastCheckTime
          type: date
        - name: Denials
          description: How many requests the lock has denied.
          jsonPath: .status.denials
          priority: 1
          type: integer
      schema:
        openAPIV3Schema:
          description: ExclusiveLock allows only the listed actors to change objects with certain labels in its namespace, for example during a maintenance window. The namespace requires the label etcd-guard.io/lock=enabled. To end the lock, delete it.
          properties:
            apiVersion:
              description: etcd-guard.io/v1alpha1
              type: string
            kind:
              description: ExclusiveLock
              type: string
            metadata:
              type: object
            spec:
              description: What is locked, and who may make changes.
              properties:
                enforcement:
                  default: Deny
                  description: Deny denies changes by other callers. Warn allows them, with a warning that says what would be denied.
                  enum:
                    - Deny
                    - Warn
                  type: string
                exclusive:
                  default: []
                  description: Who may make changes; an empty list means nobody.
                  items:
                    properties:
                      name:
                        description: The full name as the API server knows it. For a ServiceAccount, only the name of the ServiceAccount.
                        maxLength: 512
                        minLength: 1
                        pattern: ^\S(.*\S)?$
                        type: string
                      kind:
                        description: The kind of actor. Group allows every user in that group.
                        enum:
                          - ServiceAccount
                          - User
                          - Group
                        type: string
                      namespace:
                        description: For a ServiceAccount only. Defaults to the lock's namespace.
                        maxLength: 253
                        pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                        type: string
                    required:
                      - kind
                      - name
                    type: object
                    x-kubernetes-validations:
                      - message: only a ServiceAccount has a namespace
                        rule: self.kind == 'ServiceAccount' || !has(self.namespace)
                      - message: must be the name of a ServiceAccount; its namespace is a field of its own
                        rule: self.kind != 'ServiceAccount' || self.name.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                  maxItems: 64
                  type: array
                  x-kubernetes-list-type: atomic
                operations:
                  default:
                    - UPDATE
                    - DELETE
                  description: The operations that are denied. UPDATE includes patches, scaling and ephemeral containers. DELETE includes evictions. A label change that would move an object into or out of the lock counts as an UPDATE of a locked object.
                  items:
                    enum:
                      - CREATE
                      - UPDATE
                      - DELETE
                    type: string
                  maxItems: 3
                  minItems: 1
                  type: array
                  x-kubernetes-list-type: atomic
                reason:
                  description: Why the lock exists. Callers see this text when their request is denied.
                  maxLength: 1024
                  type: string
                resources:
                  default:
                    - pods
                    - configmaps
                    - secrets
                    - persistentvolumeclaims
                    - services
                    - statefulsets.apps
                    - deployments.apps
                  description: The resources to lock, as plural names with their API group if they have one, such as pods or statefulsets.apps. The webhook configuration etcd-guard-locks must list them too. It already lists the default resources, EtcdGuards and ExclusiveLocks.
                  items:
                    maxLength: 253
                    pattern: ^[a-z]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                    type: string
                  maxItems: 64
                  minItems: 1
                  type: array
                  x-kubernetes-list-type: atomic
                selector:
                  description: Selects the locked objects in this namespace by their labels. The selector must not be empty.
                  minProperties: 1
                  properties:
                    matchExpressions:
                      description: Requirements on labels; an object must meet all of them.
                      items:
                        properties:
                          key:
                            description: The label's key.
                            maxLength: 317
                            minLength: 1
                            pattern: ^(([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$
                            type: string
                          operator:
                            description: How the label is compared with values. NotIn and DoesNotExist also select objects without the label.
                            enum:
                              - In
                              - NotIn
                              - Exists
                              - DoesNotExist
                            type: string
                          values:
                            description: At least one value for In and NotIn. No values for Exists and DoesNotExist.
                            items:
                              maxLength: 63
                              pattern: ^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$
                              type: string
                            type: array
                            x-kubernetes-list-type: atomic
                        required:
                          - key
                          - operator
                        type: object
                        x-kubernetes-validations:
                          - message: values must not be empty for In and NotIn
                            rule: "!(self.operator in ['In', 'NotIn']) || (has(self.values) && size(self.values) > 0)"
                          - message: values must be empty for Exists and DoesNotExist
                            rule: "!(self.operator in ['Exists', 'DoesNotExist']) || !has(self.values) || size(self.values) == 0"
                      maxItems: 64
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: atomic
                    matchLabels:
                      additionalProperties:
                        maxLength: 63
                        pattern: ^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$
                        type: string
                      description: Labels that an object must have, with these values.
                      minProperties: 1
                      type: object
                  type: object
                  x-kubernetes-map-type: atomic
                until:
                  description: When the lock expires, such as 2027-01-01T00:00:00Z. If unset, the lock applies until it is deleted.
                  format: date-time
                  type: string
              required:
                - selector
              type: object
            status:
              description: The lock as etcd-guard last saw it. Decisions don't rely on this status.
              properties:
                conditions:
                  description: 'Accepted: the spec is valid, and the API server has the listed resources. InForce: the lock is active. Counted: status.matched counts every locked object.'
                  items:
                    properties:
                      lastTransitionTime:
                        description: When the status of the condition last changed.
                        format: date-time
                        type: string
                      message:
                        description: The cause, as a human-readable sentence.
                        maxLength: 32768
                        type: string
                      observedGeneration:
                        description: The metadata.generation of the spec that the condition is based on.
                        format: int64
                        minimum: 0
                        type: integer
                      reason:
                        description: The cause, as a machine-readable word. etcd-guard explain REASON describes it.
                        maxLength: 1024
                        minLength: 1
                        pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                        type: string
                      status:
                        description: True, False, or Unknown if the condition can't be determined.
                        enum:
                          - 'True'
                          - 'False'
                          - Unknown
                        type: string
                      type:
                        description: Accepted, InForce or Counted.
                        maxLength: 316
                        minLength: 1
                        type: string
                    required:
                      - type
                      - status
                      - lastTransitionTime
                      - reason
                      - message
                    type: object
                  type: array
                  x-kubernetes-list-map-keys:
                    - type
                  x-kubernetes-list-type: map
                denials:
                  description: How many requests the lock has denied, not counting dry runs. An API server may send one request twice.
                  format: int64
                  minimum: 0
                  type: integer
                exclusive:
                  description: Who may make changes, as text.
                  type: string
                lastCheckTime:
                  description: When etcd-guard last checked the lock. If it is older than ten minutes, etcd-guard is down, and the rest of the status is just as old.
                  format: date-time
                  type: string
                lastDenied:
                  description: The last request that the lock has denied.
                  properties:
                    name:
                      description: The name of the object.
                      type: string
                    resource:
                      description: Plural name and group, such as statefulsets.apps.
                      type: string
                    time:
                      description: When the request was denied.
                      format: date-time
                      type: string
                    user:
                      description: The user who sent the request.
                      type: string
                  required:
                    - time
                    - user
                    - resource
                    - name
                  type: object
                matched:
                  description: How many objects are locked, among the resources that are counted.
                  format: int64
                  minimum: 0
                  type: integer
                observedGeneration:
                  description: The metadata.generation of the spec that this status is based on.
                  format: int64
                  minimum: 0
                  type: integer
                reason:
                  description: The reason of the condition Accepted if it is not True, otherwise that of InForce. Absent if both are True.
                  maxLength: 1024
                  minLength: 1
                  pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                  type: string
              type: object
          required:
            - spec
          type: object
      served: true
      storage: true
      subresources:
        status: {}
{{- end }}
