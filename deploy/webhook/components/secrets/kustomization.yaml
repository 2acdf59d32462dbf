# Lets etcd-guard read only the Secrets that the EtcdGuards of one namespace name. This example is for the Secrets
# etcd-client-tls and etcd-auth in the namespace default. Copy this directory for each namespace whose EtcdGuards name
# Secrets, and set the namespace and the names of all those Secrets.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - secrets-role.yaml
