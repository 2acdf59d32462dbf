- op: test
  path: /spec/template/spec/containers/0/env/3/name
  value: SCHEME
- op: replace
  path: /spec/template/spec/containers/0/env/3/value
  value: https
- op: add
  path: /spec/template/spec/containers/0/env/-
  value:
    name: ETCD_CLIENT_CERT_AUTH
    value: 'true'
- op: add
  path: /spec/template/spec/containers/0/env/-
  value:
    name: ETCD_TRUSTED_CA_FILE
    value: /etc/etcd/server/ca.crt
- op: add
  path: /spec/template/spec/containers/0/env/-
  value:
    name: ETCD_CERT_FILE
    value: /etc/etcd/server/tls.crt
- op: add
  path: /spec/template/spec/containers/0/env/-
  value:
    name: ETCD_KEY_FILE
    value: /etc/etcd/server/tls.key
- op: add
  path: /spec/template/spec/containers/0/env/-
  value:
    name: ETCD_PEER_CLIENT_CERT_AUTH
    value: 'true'
- op: add
  path: /spec/template/spec/containers/0/env/-
  value:
    name: ETCD_PEER_TRUSTED_CA_FILE
    value: /etc/etcd/peer/ca.crt
- op: add
  path: /spec/template/spec/containers/0/env/-
  value:
    name: ETCD_PEER_CERT_FILE
    value: /etc/etcd/peer/tls.crt
- op: add
  path: /spec/template/spec/containers/0/env/-
  value:
    name: ETCD_PEER_KEY_FILE
    value: /etc/etcd/peer/tls.key
- op: add
  path: /spec/template/spec/containers/0/volumeMounts/-
  value:
    name: server-tls
    mountPath: /etc/etcd/server
    readOnly: true
- op: add
  path: /spec/template/spec/containers/0/volumeMounts/-
  value:
    name: peer-tls
    mountPath: /etc/etcd/peer
    readOnly: true
- op: add
  path: /spec/template/spec/volumes
  value:
    # fsGroup gives etcd's group the permission to read the keys.
    - name: server-tls
      secret:
        secretName: etcd-server-tls
        defaultMode: 0440
    - name: peer-tls
      secret:
        secretName: etcd-peer-tls
        defaultMode: 0440
