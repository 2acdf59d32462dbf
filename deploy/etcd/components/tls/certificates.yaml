# Lets cert-manager issue and renew the three Secrets that this component requires. Create the namespace first, and then
# apply this file with kubectl apply -f.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: self-signed
  namespace: etcd
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: etcd-ca
  namespace: etcd
spec:
  isCA: true
  commonName: etcd-ca
  secretName: etcd-ca
  duration: 87600h
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Never
  issuerRef:
    name: self-signed
    kind: Issuer
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: etcd-ca
  namespace: etcd
spec:
  ca:
    secretName: etcd-ca
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: etcd-peer
  namespace: etcd
spec:
  secretName: etcd-peer-tls
  commonName: etcd-peer
  dnsNames:
    - etcd-0.etcd.etcd.svc
    - etcd-1.etcd.etcd.svc
    - etcd-2.etcd.etcd.svc
    - etcd-3.etcd.etcd.svc
    - etcd-4.etcd.etcd.svc
  usages: [digital signature, server auth, client auth]
  privateKey:
    algorithm: ECDSA
    size: 256
  issuerRef:
    name: etcd-ca
    kind: Issuer
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: etcd-server
  namespace: etcd
spec:
  secretName: etcd-server-tls
  commonName: etcd-server
  dnsNames:
    - etcd-0.etcd.etcd.svc
    - etcd-1.etcd.etcd.svc
    - etcd-2.etcd.etcd.svc
    - etcd-3.etcd.etcd.svc
    - etcd-4.etcd.etcd.svc
    - etcd-client.etcd.svc
    - localhost
  ipAddresses: [127.0.0.1]
  # etcd's gRPC gateway uses the server certificate as its client certificate.
  usages: [digital signature, server auth, client auth]
  privateKey:
    algorithm: ECDSA
    size: 256
  issuerRef:
    name: etcd-ca
    kind: Issuer
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: etcd-client
  namespace: etcd
spec:
  secretName: etcd-client-tls
  commonName: etcd-client
  usages: [digital signature, client auth]
  privateKey:
    algorithm: ECDSA
    size: 256
  issuerRef:
    name: etcd-ca
    kind: Issuer
