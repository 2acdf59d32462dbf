# Removes the CEL rules from deploy/webhook/10-crd.yaml, for Kubernetes before 1.25.
- op: test
  path: /spec/versions/0/name
  value: v1alpha1
- op: remove
  path: /spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/selector/properties/matchExpressions/items/x-kubernetes-validations
- op: remove
  path: /spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/members/properties/tls/x-kubernetes-validations
- op: remove
  path: /spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/members/properties/tls/properties/ca/x-kubernetes-validations
- op: remove
  path: /spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/members/properties/tls/properties/cert/x-kubernetes-validations
- op: remove
  path: /spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/members/properties/auth/x-kubernetes-validations
- op: remove
  path: /spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/members/properties/addresses/x-kubernetes-validations
- op: remove
  path: /spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/policy/properties/handOff/items/x-kubernetes-validations
- op: remove
  path: /spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/policy/properties/exempt/items/x-kubernetes-validations
