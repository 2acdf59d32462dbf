# The permission to read the Secrets that the EtcdGuards of one namespace name, and no others. As it stands it is
# for the namespace default and the Secrets etcd-client-tls and etcd-auth: copy this folder for each namespace
# with such EtcdGuards, and put in the namespace and the names of all their Secrets.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - secrets-role.yaml
