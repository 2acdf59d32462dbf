# Copied by `npm run chart` from deploy/webhook/10-crd.yaml.

# An EtcdGuard selects the pods of an etcd cluster, and sets how they are protected. `kubectl explain etcdguard.spec`
# shows the descriptions. `npm run crd` generates the fields, types and bounds from
# src/kubernetes/guards/guard-resource-schema.ts.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: etcdguards.etcd-guard.io
spec:
  group: etcd-guard.io
  scope: Namespaced
  names:
    kind: EtcdGuard
    listKind: EtcdGuardList
    plural: etcdguards
    singular: etcdguard
    # Not in the category "all", because `kubectl delete all --all` would then delete the protection along with the
    # pods.
    shortNames: [eg]
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - name: Leader
          type: string
          description: The pod whose member leads.
          jsonPath: .status.leader
        - name: Healthy
          type: string
          description: Healthy voters out of all voters.
          jsonPath: .status.health
        - name: Quorum
          type: integer
          description: How many healthy voters the cluster needs.
          jsonPath: .status.quorum
        - name: Disruptions Allowed
          type: integer
          description: How many voters could be lost now without losing the quorum.
          jsonPath: .status.disruptionsAllowed
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
        # Add new columns at the end, because scripts may read the columns by position.
        - name: Reason
          type: string
          description: The most severe problem. Empty if there is no problem.
          jsonPath: .status.reason
        # The columns above are current only if the last check is recent.
        - name: Last Check
          type: date
          description: Time since the last check. More than ten minutes means that etcd-guard is down.
          jsonPath: .status.lastCheckTime
        - name: Deletion Protection
          type: string
          priority: 1
          description: True if PVCs are kept even while etcd is stopped or deleted.
          jsonPath: .status.conditions[?(@.type=="DeletionProtected")].status
        - name: Mode
          type: string
          description: Enforce, or Audit if etcd-guard denies nothing and only reports.
          jsonPath: .status.mode
      schema:
        openAPIV3Schema:
          type: object
          description: >-
            EtcdGuard protects the pods of one etcd cluster. It denies deletions and evictions that would
            remove the leader or break the quorum. To shut down the whole cluster, set spec.suspend first.
          required: [spec]
          properties:
            apiVersion:
              type: string
              description: etcd-guard.io/v1alpha1
            kind:
              type: string
              description: EtcdGuard
            metadata:
              type: object
            spec:
              type: object
              description: >-
                Which pods are protected, how etcd-guard connects to their etcd members, and which requests
                are denied.
              required: [selector]
              properties:
                selector:
                  type: object
                  description: >-
                    Selects the pods of one etcd cluster in this namespace. The selector must not be empty.
                    A pod must not be selected by two EtcdGuards: every deletion of such a pod is denied.
                  x-kubernetes-map-type: atomic
                  minProperties: 1
                  properties:
                    matchLabels:
                      type: object
                      description: Labels that a pod must have, with these values.
                      minProperties: 1
                      additionalProperties:
                        type: string
                        maxLength: 63
                        pattern: '^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$'
                    matchExpressions:
                      type: array
                      description: Requirements on labels; a pod must meet all of them.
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
                              How the label is compared with values. NotIn and DoesNotExist also select pods
                              without the label.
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
                suspend:
                  type: boolean
                  description: >-
                    Set to true to shut down this etcd cluster on purpose. Every pod can then be deleted,
                    with a warning. Set it to false before you start etcd again.
                members:
                  type: object
                  description: How etcd-guard connects to the members' client API.
                  default: {}
                  properties:
                    port:
                      type: integer
                      format: int32
                      description: >-
                        The port of etcd's client API in the pods. The field has no fixed default. If it is
                        unset, etcd-guard detects the port in each pod: the port of --listen-client-urls,
                        otherwise the container port named client, otherwise 2379.
                      minimum: 1
                      maximum: 65535
                    voters:
                      type: integer
                      format: int32
                      description: >-
                        How many voters the cluster should have. While it has fewer, a healthy voter can be
                        deleted only if a quorum of this number remains. Defaults to the number of voters
                        that the cluster had earlier, capped at the replicas of the pods' StatefulSet.
                      minimum: 1
                      maximum: 1000
                    runOn:
                      type: string
                      enum: [Pods, Nodes]
                      description: >-
                        Where the members run. With Pods, the default, they run in the selected pods. With
                        Nodes, the pods are stand-ins for members that run directly on the same nodes, as in
                        a control plane, and that stop when their node stops. Container state then says
                        nothing about the members, and a member without a running stand-in is not healthy.
                    tls:
                      type: object
                      description: >-
                        Connect to the members with TLS. If unset, plain HTTP is used. The certificates and
                        the key come either from one Secret with the usual keys (secretName), or from ca,
                        cert and keySecret. Each Secret or ConfigMap is read again when it changes.
                      x-kubernetes-validations:
                        - rule: '!has(self.secretName) || !(has(self.ca) || has(self.cert) || has(self.keySecret))'
                          message: >-
                            secretName stands for a Secret with ca.crt, tls.crt and tls.key: leave it out,
                            or leave out ca, cert and keySecret
                        - rule: '!has(self.fromNode) || !self.fromNode || !(has(self.secretName) || has(self.ca) || has(self.cert) || has(self.insecureSkipVerify))'
                          message: >-
                            fromNode stands for the CA and the client certificate of the node: leave it out,
                            or leave out secretName, ca, cert, keySecret and insecureSkipVerify
                        - rule: has(self.cert) == has(self.keySecret)
                          message: >-
                            a client certificate needs both cert and keySecret: add the one that is missing
                        - rule: '!has(self.insecureSkipVerify) || !self.insecureSkipVerify || !(has(self.secretName) || has(self.ca))'
                          message: >-
                            with insecureSkipVerify no CA is used: remove insecureSkipVerify, or remove ca
                            and name a client certificate by cert and keySecret, not by secretName
                      properties:
                        secretName:
                          type: string
                          description: >-
                            A Secret in this namespace with the key ca.crt and, if etcd requires a client
                            certificate, the keys tls.crt and tls.key. Can't be combined with ca, cert or
                            keySecret.
                          maxLength: 253
                          pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'
                        ca:
                          type: object
                          description: >-
                            The CAs that sign the members' certificates, in PEM. If unset, the system's CAs
                            are used.
                          x-kubernetes-validations:
                            - rule: has(self.secret) != has(self.configMap)
                              message: name either secret or configMap
                          properties:
                            secret:
                              type: object
                              description: A key of a Secret in this namespace.
                              required: [name, key]
                              properties:
                                name:
                                  type: string
                                  description: The Secret's name.
                                  maxLength: 253
                                  pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'
                                key:
                                  type: string
                                  description: The key in the Secret's data.
                                  maxLength: 253
                                  pattern: '^[-._a-zA-Z0-9]+$'
                            configMap:
                              type: object
                              description: A key of a ConfigMap in this namespace.
                              required: [name, key]
                              properties:
                                name:
                                  type: string
                                  description: The ConfigMap's name.
                                  maxLength: 253
                                  pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'
                                key:
                                  type: string
                                  description: The key in the ConfigMap's data.
                                  maxLength: 253
                                  pattern: '^[-._a-zA-Z0-9]+$'
                        cert:
                          type: object
                          description: >-
                            The client certificate in PEM format, if etcd requires one. keySecret names its
                            private key.
                          x-kubernetes-validations:
                            - rule: has(self.secret) != has(self.configMap)
                              message: name either secret or configMap
                          properties:
                            secret:
                              type: object
                              description: A key of a Secret in this namespace.
                              required: [name, key]
                              properties:
                                name:
                                  type: string
                                  description: The Secret's name.
                                  maxLength: 253
                                  pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'
                                key:
                                  type: string
                                  description: The key in the Secret's data.
                                  maxLength: 253
                                  pattern: '^[-._a-zA-Z0-9]+$'
                            configMap:
                              type: object
                              description: A key of a ConfigMap in this namespace.
                              required: [name, key]
                              properties:
                                name:
                                  type: string
                                  description: The ConfigMap's name.
                                  maxLength: 253
                                  pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'
                                key:
                                  type: string
                                  description: The key in the ConfigMap's data.
                                  maxLength: 253
                                  pattern: '^[-._a-zA-Z0-9]+$'
                        keySecret:
                          type: object
                          description: The client certificate's private key in PEM, in a Secret in this namespace.
                          required: [name, key]
                          properties:
                            name:
                              type: string
                              description: The Secret's name.
                              maxLength: 253
                              pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'
                            key:
                              type: string
                              description: The key in the Secret's data.
                              maxLength: 253
                              pattern: '^[-._a-zA-Z0-9]+$'
                        fromNode:
                          type: boolean
                          description: >-
                            Read the CA and the client certificate from files on the node where etcd-guard
                            runs (serve --control-plane-cert). Allowed only for EtcdGuards in the namespace
                            etcd-control-plane.
                        insecureSkipVerify:
                          type: boolean
                          description: >-
                            Accept any server certificate. Use this with etcd's --auto-tls, where the
                            certificates are self-signed. etcd-guard then trusts any server that responds at
                            a member's address.
                        serverName:
                          type: string
                          description: >-
                            The name that the members' certificates must contain. {pod} stands for the pod's
                            name, as in {pod}.etcd.default.svc. If unset, a certificate must contain either
                            the address at which the pod is reached, or the pod's DNS name
                            (HOSTNAME.SUBDOMAIN.NAMESPACE.svc, a shorter form, or that name with the cluster
                            domain).
                          maxLength: 253
                          pattern: '^([-.a-zA-Z0-9]|\{pod\})+$'
                    auth:
                      type: object
                      description: >-
                        The user and password with which etcd-guard authenticates to etcd. Leave it unset if
                        etcd's authentication is off, or if the client certificate names the user.
                      x-kubernetes-validations:
                        - rule: '!has(self.secretName) || !(has(self.username) || has(self.user) || has(self.password))'
                          message: >-
                            secretName stands for a Secret with username and password: leave it out, or
                            leave out username, user and password
                        - rule: has(self.secretName) || has(self.password)
                          message: 'a password is missing: name its Secret and key in password'
                        - rule: '!has(self.username) || !has(self.user)'
                          message: 'username and user both name the user: leave one out'
                      properties:
                        secretName:
                          type: string
                          description: >-
                            A Secret in this namespace with the keys username and password. The Secret is
                            read again when it changes. Can't be combined with username, user or password.
                          maxLength: 253
                          pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'
                        username:
                          type: object
                          description: The name of the user, in a Secret in this namespace.
                          required: [name, key]
                          properties:
                            name:
                              type: string
                              description: The Secret's name.
                              maxLength: 253
                              pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'
                            key:
                              type: string
                              description: The key in the Secret's data.
                              maxLength: 253
                              pattern: '^[-._a-zA-Z0-9]+$'
                        user:
                          type: string
                          description: >-
                            The name of the user, if no Secret contains it. If neither username nor user is
                            set, the user is root.
                          minLength: 1
                          maxLength: 512
                          pattern: '^\S(.*\S)?$'
                        password:
                          type: object
                          description: The user's password, in a Secret in this namespace.
                          required: [name, key]
                          properties:
                            name:
                              type: string
                              description: The Secret's name.
                              maxLength: 253
                              pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'
                            key:
                              type: string
                              description: The key in the Secret's data.
                              maxLength: 253
                              pattern: '^[-._a-zA-Z0-9]+$'
                    addresses:
                      type: object
                      description: >-
                        Addresses for members that can't be reached at their pod's IP. Maps a pod name (with
                        runOn: Nodes, also a node name) to host or host:port. Write IPv6 addresses in
                        brackets. Pods that are not listed are reached at their IP.
                      maxProperties: 1000
                      x-kubernetes-validations:
                        - rule: "self.all(pod, size(pod) <= 253 && pod.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'))"
                          message: 'keys must be pod names: lower-case letters, digits, - and .'
                      additionalProperties:
                        type: string
                        maxLength: 262
                        pattern: '^(\[[0-9a-fA-F:.]+\]|[^\s:/\[\]]+)(:[1-9][0-9]{0,4})?$'
                policy:
                  type: object
                  description: Which requests are denied, and for which callers. Every field has a default.
                  default: {}
                  properties:
                    leader:
                      type: string
                      description: >-
                        What happens when a caller that is not listed in handOff deletes the leader. Deny
                        denies the request. HandOff first transfers leadership to a healthy follower, for
                        every caller.
                      enum: [Deny, HandOff]
                      default: Deny
                    handOff:
                      type: array
                      description: >-
                        Callers for whom etcd-guard transfers leadership, instead of denying the deletion of
                        the leader. An entry is a user name, group:NAME, or one of two keywords. Evictions
                        means every eviction, such as those of kubectl drain and autoscalers. Controllers
                        means the Kubernetes controllers that delete a pod to replace it, so that rollouts
                        proceed and pods leave tainted nodes. An empty list means nobody. Other spellings of
                        the keywords are rejected, because they would be read as user names.
                      default: [Evictions, Controllers]
                      maxItems: 64
                      x-kubernetes-list-type: atomic
                      items:
                        type: string
                        minLength: 1
                        maxLength: 512
                        pattern: '^\S(.*\S)?$'
                        x-kubernetes-validations:
                          - rule: "!self.startsWith('group:') || self.matches('^group:\\\\S')"
                            message: 'group: needs the name of a group right after it'
                          - rule: "self in ['Evictions', 'Controllers'] || !(self.lowerAscii() in ['eviction', 'evictions', 'controller', 'controllers'])"
                            message: 'looks like a misspelled keyword: write Evictions or Controllers'
                    exempt:
                      type: array
                      description: >-
                        Callers that can delete and evict every pod, without a check and with a warning,
                        such as an operator that protects the quorum itself. An entry is a user name or
                        group:NAME. Their deletions are taken into account when other deletions are checked.
                      maxItems: 64
                      x-kubernetes-list-type: atomic
                      items:
                        type: string
                        minLength: 1
                        maxLength: 512
                        pattern: '^\S(.*\S)?$'
                        x-kubernetes-validations:
                          - rule: "!self.startsWith('group:') || self.matches('^group:\\\\S')"
                            message: 'group: needs the name of a group right after it'
                          - rule: "!(self.lowerAscii() in ['eviction', 'evictions', 'controller', 'controllers'])"
                            message: 'is not a user: exempt callers by user name, or by group:NAME'
                    quorum:
                      type: string
                      description: >-
                        What happens when a deletion would leave too few healthy voters for a quorum.
                        Enforce denies the deletion. Warn allows it with a warning, even for the only
                        member, and the cluster then stops serving. While deletionProtection is on, Warn
                        does not cover a pod whose data is known to be lost with it.
                      enum: [Enforce, Warn]
                      default: Enforce
                    unknown:
                      type: string
                      description: >-
                        What happens when etcd-guard can't determine the state of etcd, because etcd does
                        not respond in time or its members disagree. Deny denies the deletion. Allow allows
                        it with a warning, even for the leader. AllowUntilSeen acts like Allow until
                        etcd-guard first sees a quorum of this cluster, and like Deny from then on.
                      enum: [Deny, Allow, AllowUntilSeen]
                      default: Deny
                    shutdown:
                      type: string
                      description: >-
                        What happens when a StatefulSet of this cluster is deleted, scaled to 0, or updated
                        with the strategy Recreate. Deny, the default, denies changes that would break the
                        quorum. Allow allows the change and the deletion of all of the StatefulSet's pods,
                        without a check and with a warning, except a scale-down to 0 that is known to lose
                        data, and a Recreate update that may. With Allow, the operator of the custom
                        resource that owns a pod or a PVC also gets a warning instead of a denial.
                      enum: [Deny, Allow]
                    deletionProtection:
                      type: boolean
                      description: >-
                        Denies the deletion of the PVCs in status.volumes, even if etcd is stopped or
                        deleted, or this EtcdGuard is suspended. Neither this EtcdGuard nor its namespace
                        can be deleted while it has such PVCs. Set it to false before you delete the data.
                        If unset, deletion protection is on.
                    maxRaftLag:
                      type: integer
                      format: int64
                      description: A follower that is this many raft entries behind no longer counts as healthy.
                      default: 1000
                      minimum: 1
                      maximum: 9007199254740991
                inject:
                  type: object
                  description: >-
                    What etcd-guard injects into new pods. It applies to selected pods that have the label
                    etcd-guard.io/inject: enabled, and requires the component injection. Existing pods are
                    not changed.
                  properties:
                    files:
                      type: array
                      description: ConfigMaps that are mounted, read-only, into every container.
                      default: []
                      maxItems: 16
                      # Rejects duplicate paths without CEL, so it works on every Kubernetes version.
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys: [mountPath]
                      items:
                        type: object
                        required: [configMap, mountPath]
                        properties:
                          configMap:
                            type: string
                            description: >-
                              A ConfigMap in this namespace. Pods start even if the ConfigMap does not
                              exist, and get its files once it does.
                            maxLength: 253
                            pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'
                          mountPath:
                            type: string
                            description: >-
                              The directory where the ConfigMap's files are mounted. The path must be
                              absolute, without colons and without a trailing slash. A container that
                              already has a mount there keeps its own mount.
                            maxLength: 512
                            pattern: '^(/([^/:.][^/:]*|\.[^/:.][^/:]*|\.\.[^/:]+))+$'
                          # Not named initContainers, because the kustomize in kubectl 1.20 and older treats every field
                          # with that name as a pod's list of containers.
                          inInitContainers:
                            type: boolean
                            description: Whether the ConfigMap is also mounted into init containers.
                            default: false
                    readinessGate:
                      type: boolean
                      description: >-
                        Adds the readiness gate etcd-guard.io/InSync. A pod is then Ready only when its
                        member is a healthy voter that has caught up with the leader, so a rolling update
                        waits for each member. Requires podManagementPolicy Parallel, and peers that can
                        find each other before they are Ready. While etcd-guard is down, no new pod becomes
                        Ready.
                      default: false
                    terminationGracePeriodSeconds:
                      type: integer
                      format: int64
                      description: >-
                        The minimum grace period of new pods, so that etcd can transfer leadership before it
                        exits. A longer period is kept. If unset, the period is not changed.
                      minimum: 1
                      maximum: 86400
            status:
              type: object
              description: >-
                The cluster as etcd-guard last saw it. To decide on a deletion, etcd-guard queries etcd
                directly and does not rely on this status, except for disruptedPods.
              properties:
                observedGeneration:
                  type: integer
                  format: int64
                  description: The metadata.generation of the spec that this status is based on.
                  minimum: 0
                reason:
                  type: string
                  description: >-
                    The reason of the most severe condition that is not True. Absent if there is none. The
                    order of severity is DataKept, RestoreFinished, Accepted, InForce, Writable,
                    Progressing, Reachable, Healthy (without a leader), ServiceFound, ReplacementFinished,
                    Healthy, Authenticated (a rejected password), DataKept (Unknown), Resilient (lost
                    voters, or a learner that is behind), OverridesEnded, Resilient, Injects, Authenticated.
                    Until a quorum has been seen, Injects comes right after InForce, because the EtcdGuard
                    may exist only for injection.
                  minLength: 1
                  maxLength: 1024
                  pattern: '^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$'
                leader:
                  type: string
                  description: The pod of the leader, as confirmed by a quorum. Absent if no leader is confirmed.
                voters:
                  type: integer
                  format: int32
                  description: >-
                    The number of voting members in etcd's member list. The member of a deleted pod stays in
                    that list. While Reachable is not True, this is the last known number.
                  minimum: 0
                expectedVoters:
                  type: integer
                  format: int32
                  description: >-
                    How many voters the cluster should have. Present only if it has fewer. The number is
                    spec.members.voters, or else the number of voters that the cluster had earlier, capped
                    at the replicas of the pods' StatefulSet. An EtcdGuard that has asked etcd only by its
                    metrics always has this field, and no field voters.
                  minimum: 0
                healthyVoters:
                  type: integer
                  format: int32
                  description: >-
                    The number of voters that respond, agree on the leader, don't lag, and are neither
                    terminating nor about to be deleted.
                  minimum: 0
                health:
                  type: string
                  description: healthyVoters out of voters, such as 3/3.
                  pattern: '^[0-9]+/[0-9]+$'
                quorum:
                  type: integer
                  format: int32
                  description: How many healthy voters the cluster needs. That is more than half of all voters.
                  minimum: 0
                disruptionsAllowed:
                  type: integer
                  format: int32
                  description: How many voters could be lost now without losing the quorum.
                  minimum: 0
                members:
                  type: array
                  description: The members of the cluster and the selected pods, as far as they are known.
                  x-kubernetes-list-type: atomic
                  items:
                    type: object
                    required: [health]
                    properties:
                      pod:
                        type: string
                        description: The member's pod; absent if none is known.
                      name:
                        type: string
                        description: >-
                          The member's name in etcd; absent for a pod that is not a known member, and for a
                          member that has never started. etcd's metrics have no names, so where they are
                          used, this is the name of the member's last pod.
                      id:
                        type: string
                        description: The member's id, hexadecimal as etcdctl prints it.
                        pattern: '^[1-9a-f][0-9a-f]{0,15}$'
                      role:
                        type: string
                        description: The member's role. Learners have no vote.
                        enum: [Leader, Follower, Learner]
                      health:
                        type: string
                        description: >-
                          A Healthy member counts towards the quorum. An Unhealthy member responds, but
                          lags, disagrees with the others, is corrupt, or is about to be deleted. An Unknown
                          member does not respond.
                        enum: [Healthy, Unhealthy, Unknown]
                      lag:
                        type: integer
                        format: int64
                        description: >-
                          How many raft entries the member is behind the most advanced voter. Absent if
                          unknown.
                        minimum: 0
                      dataAtRisk:
                        type: boolean
                        description: >-
                          True if the member may lose its data with its pod, for example because its PVC is
                          being deleted or can't be read. Before another PVC is deleted, such a member
                          counts neither for the quorum nor as a copy of the data.
                disruptedPods:
                  type: object
                  description: >-
                    Reservations, by pod uid: pods whose deletion was allowed, and that may still exist.
                    Each pod counts as not healthy until etcd-guard sees it terminating or gone, or for 120
                    s. etcd-guard writes the entry before it allows the deletion. If you remove an entry by
                    hand, another member can be deleted too early.
                  additionalProperties:
                    type: object
                    required: [pod, time, by, reason]
                    properties:
                      pod:
                        type: string
                        description: The pod's name.
                      time:
                        type: string
                        format: date-time
                        description: When the entry was written, with fractions of a second.
                      by:
                        type: string
                        description: The user whose request was allowed.
                      handOffTo:
                        type: string
                        description: >-
                          The hexadecimal id of the member to which leadership is transferred first. That
                          member is protected like the leader while this entry exists.
                        pattern: '^[1-9a-f][0-9a-f]{0,15}$'
                      reason:
                        type: string
                        description: >-
                          Why the deletion was allowed, such as Spared. If the same request is repeated, any
                          replica allows it again for the same reason.
                        maxLength: 64
                        pattern: '^[A-Z][A-Za-z]*$'
                      claim:
                        type: string
                        description: >-
                          The PVC that holds the pod's data. Set if the allowed request deletes this PVC
                          instead of the pod. The key of the entry is then the PVC's uid.
                        maxLength: 253
                        pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                volumes:
                  type: object
                  description: >-
                    What each volume held when its pod last responded. The key is the uid of the PVC, or of
                    the pod if it has no PVC. etcd-guard denies the deletion of a volume's data while the
                    other voters have another cluster id or a lower raft index. An entry has no member,
                    clusterId or raftIndex if its pod was Ready, but has never responded. Updated with the
                    rest of the status.
                  additionalProperties:
                    type: object
                    properties:
                      pod:
                        type: string
                        description: The pod that last used the volume.
                      claim:
                        type: string
                        description: The name of the PersistentVolumeClaim.
                        maxLength: 253
                        pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                      member:
                        type: string
                        description: The member id that the pod reported, in hexadecimal.
                        pattern: ^[1-9a-f][0-9a-f]{0,15}$
                      clusterId:
                        type: string
                        description: The cluster id that the pod reported, in hexadecimal.
                        maxLength: 16
                      raftIndex:
                        type: string
                        description: The raft index that the member had reached, in decimal.
                        pattern: ^[0-9]{1,20}$
                      removed:
                        type: boolean
                        description: >-
                          True once etcd no longer lists the member, and the cluster has all of the PVC's
                          data. Only then can the garbage collector delete a PVC that has deletion
                          protection.
                      deletedOwners:
                        type: array
                        description: The uids of deleted custom resources that own the PVC.
                        items:
                          type: string
                      spare:
                        type: boolean
                        description: >-
                          Only in an entry without member. True while no Ready pod uses the PVC, most pods
                          are Ready on PVCs that stay, those are most of the recorded PVCs, and nothing
                          shows that the pods run several etcd clusters. Deletion protection then allows
                          deleting the PVC.
                    required:
                      - pod
                lastCheckTime:
                  type: string
                  format: date-time
                  description: >-
                    When etcd-guard last checked the cluster. While etcd-guard runs, this time is at most
                    two minutes old, or up to five minutes with a thousand EtcdGuards. If it is older than
                    ten minutes, etcd-guard is down, and the rest of the status is just as old.
                quorumSeenTime:
                  type: string
                  format: date-time
                  description: >-
                    When etcd-guard first saw a quorum of this cluster. The field is never cleared. With
                    policy.unknown AllowUntilSeen, the EtcdGuard is enforcing from this time on.
                mode:
                  type: string
                  description: >-
                    The mode of the whole installation. Enforce: etcd-guard denies unsafe requests. Audit:
                    nothing is protected, and etcd-guard only reports the requests that it would deny.
                  enum: [Enforce, Audit]
                trial:
                  type: object
                  description: >-
                    What enforcing would have done while etcd-guard was in audit mode, without dry runs. The
                    record stays after a switch to enforcing, and the next trial replaces it. etcd-guard
                    status shows it as a report.
                  properties:
                    startTime:
                      type: string
                      format: date-time
                      description: When recording began.
                    renewTime:
                      type: string
                      format: date-time
                      description: >-
                        When etcd-guard last confirmed that it was recording. It equals status.lastCheckTime
                        unless recording has ended or is interrupted.
                    endTime:
                      type: string
                      format: date-time
                      description: When etcd-guard began to enforce. Absent during the trial.
                    gaps:
                      type: array
                      description: >-
                        The periods whose requests may be missing, because etcd-guard was down for minutes
                        or did not record, or the webhook was not registered for the namespace. A webhook
                        that the API server can't reach causes no gap. If there are too many gaps, the
                        oldest are joined.
                      items:
                        type: object
                        properties:
                          startTime:
                            type: string
                            format: date-time
                            description: When recording was last confirmed.
                          endTime:
                            type: string
                            format: date-time
                            description: When recording resumed or ended.
                        required:
                          - endTime
                          - startTime
                      maxItems: 8
                    wouldDeny:
                      type: array
                      description: >-
                        The requests that enforcing would have denied, by kind and reason.
                      items:
                        type: object
                        properties:
                          kind:
                            type: string
                            description: Pod, PersistentVolumeClaim or StatefulSet.
                            maxLength: 253
                          reason:
                            type: string
                            description: >-
                              The reason of the denial. etcd-guard explain REASON describes it.
                            maxLength: 253
                          count:
                            type: integer
                            format: int64
                            description: >-
                              The number of incidents. A request is a retry, and is not counted, if it
                              follows one for the same uid within an hour, or within a minute for a
                              StatefulSet.
                            minimum: 0
                          lastTime:
                            type: string
                            format: date-time
                            description: >-
                              When the last request was made. Retries update this time once a minute.
                          lastObject:
                            type: string
                            description: The name of the last request's object.
                            maxLength: 253
                          lastCaller:
                            type: string
                            description: The user who made the last request.
                            maxLength: 253
                          recentObjects:
                            type: array
                            description: The latest objects, by which retries are recognized.
                            items:
                              type: object
                              properties:
                                uid:
                                  type: string
                                  description: The object's uid, or its name if the uid is unknown.
                                  maxLength: 253
                                time:
                                  type: string
                                  format: date-time
                                  description: When the last request for the object was made.
                              required:
                                - time
                                - uid
                            maxItems: 16
                          operations:
                            type: array
                            description: >-
                              Divides count by operation, and names the callers. The sum can be lower than
                              count, if requests were recorded without their operation.
                            items:
                              type: object
                              properties:
                                operation:
                                  type: string
                                  description: >-
                                    Eviction, Deletion or Update. Unknown for the requests that were
                                    recorded without their operation.
                                  maxLength: 253
                                count:
                                  type: integer
                                  format: int64
                                  description: >-
                                    The number of incidents that began with this operation. It is 0 if each
                                    request followed one of another operation for the same uid.
                                  minimum: 0
                                lastTime:
                                  type: string
                                  format: date-time
                                  description: When the last request was made, if that is known.
                                lastObject:
                                  type: string
                                  description: The name of the last request's object, if that is known.
                                  maxLength: 253
                                callers:
                                  type: array
                                  description: The first eight distinct users who made such a request.
                                  items:
                                    type: string
                                    maxLength: 253
                                  maxItems: 8
                                hasMoreCallers:
                                  type: boolean
                                  description: True if there were more users than callers can hold.
                              required:
                                - callers
                                - count
                                - operation
                            maxItems: 4
                        required:
                          - count
                          - kind
                          - lastCaller
                          - lastObject
                          - lastTime
                          - reason
                          - recentObjects
                      maxItems: 32
                    wouldTransfer:
                      type: object
                      description: >-
                        The requests for the leader's pod that enforcing would have allowed after a
                        leadership transfer.
                      properties:
                        count:
                          type: integer
                          format: int64
                          description: >-
                            The number of incidents. A request is a retry, and is not counted, if it follows
                            one for the same uid within an hour.
                          minimum: 0
                        lastTime:
                          type: string
                          format: date-time
                          description: >-
                            When the last request was made. Retries update this time once a minute.
                        lastObject:
                          type: string
                          description: The name of the last request's object.
                          maxLength: 253
                        lastCaller:
                          type: string
                          description: The user who made the last request.
                          maxLength: 253
                        recentObjects:
                          type: array
                          description: The latest objects, by which retries are recognized.
                          items:
                            type: object
                            properties:
                              uid:
                                type: string
                                description: The object's uid, or its name if the uid is unknown.
                                maxLength: 253
                              time:
                                type: string
                                format: date-time
                                description: When the last request for the object was made.
                            required:
                              - time
                              - uid
                          maxItems: 16
                        operations:
                          type: array
                          description: >-
                            Divides count by operation, and names the callers. The sum can be lower than
                            count, if requests were recorded without their operation.
                          items:
                            type: object
                            properties:
                              operation:
                                type: string
                                description: >-
                                  Eviction, Deletion or Update. Unknown for the requests that were recorded
                                  without their operation.
                                maxLength: 253
                              count:
                                type: integer
                                format: int64
                                description: >-
                                  The number of incidents that began with this operation. It is 0 if each
                                  request followed one of another operation for the same uid.
                                minimum: 0
                              lastTime:
                                type: string
                                format: date-time
                                description: When the last request was made, if that is known.
                              lastObject:
                                type: string
                                description: The name of the last request's object, if that is known.
                                maxLength: 253
                              callers:
                                type: array
                                description: The first eight distinct users who made such a request.
                                items:
                                  type: string
                                  maxLength: 253
                                maxItems: 8
                              hasMoreCallers:
                                type: boolean
                                description: True if there were more users than callers can hold.
                            required:
                              - callers
                              - count
                              - operation
                          maxItems: 4
                      required:
                        - count
                        - lastCaller
                        - lastObject
                        - lastTime
                        - recentObjects
                  required:
                    - renewTime
                    - startTime
                conditions:
                  type: array
                  description: >-
                    Reachable: enough members respond to determine the cluster's state. Healthy: there is a
                    leader, and all voters are healthy. Accepted: the spec is valid, no other EtcdGuard
                    selects the pods, and the API server calls the webhook for them. Resilient: the cluster
                    can lose a voter, no learner is behind, the quorum is not known to depend on a single
                    node, and no data is known to be deleted with its pod. Two conditions depend on the
                    policy. InForce (with policy.unknown AllowUntilSeen): a quorum has been seen, so
                    deletions that can't be checked are denied. DeletionProtected (with deletion
                    protection): at least one PVC is protected. The others are present only when False.
                    Injects: spec.inject has no effect, because the component injection is not installed.
                    DataKept: some members will lose their data with their pods, because their PVCs, or the
                    owner of their PVCs, are being deleted. It is Unknown if a PVC can't be read. Writable:
                    etcd has an alarm. Progressing: etcd-guard is blocking a rollout. ServiceFound: the
                    pods' headless Service does not exist. Authenticated: etcd has authentication on, and
                    spec.members.auth is not set, etcd rejects its password, or the credentials don't work
                    while etcd's metrics stand in for them. RestoreFinished: a run of etcd-guard restore is
                    in progress, or was interrupted. ReplacementFinished: the same for etcd-guard replace.
                    OverridesEnded: one of the pods or PVCs has an active break-glass annotation.
                    MetricsReachable is present only while etcd-guard asks etcd by its metrics. Auditing is
                    present only in audit mode, and is then True. In that mode, the other conditions
                    describe what would be protected.
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  items:
                    type: object
                    required: [type, status, lastTransitionTime, reason, message]
                    properties:
                      type:
                        type: string
                        description: >-
                          Reachable, Healthy, Accepted, Resilient, InForce, DeletionProtected, Injects,
                          DataKept, Writable, Progressing, ServiceFound, Authenticated, RestoreFinished,
                          ReplacementFinished, OverridesEnded or Auditing.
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
