import type { BlockId } from './blocks.ts';

const NEEDS_ARGO = 'It needs Argo CD, whose images are on an outside host.';
const NEEDS_CERT_MANAGER = 'It needs cert-manager, whose images are on an outside host.';
const NEEDS_DISTRIBUTION = 'It needs k0s or k3s, which are on an outside host.';
const NEEDS_DOCKER = 'It needs Docker.';
const NEEDS_FLUX = 'It needs Flux, whose images are on an outside host.';
const NEEDS_MESH = 'It needs Istio or Linkerd, whose images are on an outside host.';
const NEEDS_REGISTRY = 'It needs Docker and a registry.';
const NEEDS_TERRAFORM = "It needs Terraform's providers, which are on an outside host.";

/** The blocks of the manual that no test can run, each with the reason. */
export const NOT_RUN: Readonly<Record<BlockId, string>> = {
  'README.md:try': 'It downloads programs from outside hosts, and runs these tests. .ci/run runs both scripts itself.',
  'README.md:minikube-demo': NEEDS_DOCKER,
  'docs/installation.md:push-image': NEEDS_REGISTRY,
  'docs/upgrading.md:push-image': NEEDS_REGISTRY,
  'docs/gitops.md:reconcile': NEEDS_FLUX,
  'docs/gitops.md:pause-argo': NEEDS_ARGO,
  'docs/dev/releasing.md:build': NEEDS_REGISTRY,
  'docs/dev/releasing.md:krew': 'It needs krew, and a release that is published on GitHub.',
  'docs/dev/releasing.md:verify': 'It needs Sigstore, and a release that is signed and published.',
  'docs/tutorial.md:kind': NEEDS_DOCKER,
  'docs/tutorial.md:minikube': NEEDS_DOCKER,
};

/** The variants that a page describes in words and that no test can run: the page, words from it, and the reason. */
export const VARIANTS_NOT_RUN: readonly (readonly [page: string, words: string, reason: string])[] = [
  ['README.md', '--kind', NEEDS_DOCKER],
  ['README.md', 'docker save', NEEDS_DOCKER],
  ['deploy/etcd/README.md', 'deploy/overlays/etcd/private-registry', NEEDS_REGISTRY],
  ['deploy/etcd/README.md', 'components/tls/certificates.yaml', NEEDS_CERT_MANAGER],
  ['docs/audit-mode.md', 'with pruning', NEEDS_ARGO],
  ['docs/certificates.md', 'certificate.source=cert-manager', NEEDS_CERT_MANAGER],
  ['docs/certificates.md', 'copy the annotation', NEEDS_CERT_MANAGER],
  ['docs/control-plane.md', 'spec.storage.etcd.extraArgs', NEEDS_DISTRIBUTION],
  ['docs/control-plane.md', 'k3s server --cluster-reset', NEEDS_DISTRIBUTION],
  ['docs/control-plane.md', 'node-etcd', NEEDS_DISTRIBUTION],
  ['docs/gitops.md', 'healthCheckExprs', NEEDS_FLUX],
  ['docs/gitops.md', '--field-manager=flux-client-side-apply', NEEDS_FLUX],
  ['docs/gitops.md', 'waitStrategy', NEEDS_FLUX],
  ['docs/gitops.md', 'flux suspend', NEEDS_FLUX],
  ['docs/gitops.md', 'resource.customizations.health', NEEDS_ARGO],
  ['docs/gitops.md', 'ServerSideApply=true', NEEDS_ARGO],
  ['docs/gitops.md', 'PruneLast=true', NEEDS_ARGO],
  ['docs/gitops.md', '"enabled":true', NEEDS_ARGO],
  ['docs/gitops.md', 'ignoreApplicationDifferences', NEEDS_ARGO],
  ['docs/gitops.md', 'ignore_labels', NEEDS_TERRAFORM],
  ['docs/gitops.md', 'kube_version', NEEDS_TERRAFORM],
  ['docs/install/platforms.md', '--platform=linux/amd64,linux/arm64', NEEDS_DOCKER],
  ['docs/install/platforms.md', 'make Argo CD ignore that field', NEEDS_ARGO],
  ['docs/install/platforms.md', 'PeerAuthentication', NEEDS_MESH],
  ['docs/install/platforms.md', 'config.linkerd.io', NEEDS_MESH],
  [
    'docs/install/platforms.md',
    '--validate=warn',
    'It needs Kubernetes 1.25 to 1.29. The tests download only 1.20 and 1.34.',
  ],
  ['docs/locks.md', 'copy the annotation', NEEDS_CERT_MANAGER],
  [
    'docs/metrics.md',
    'kubernetes_sd_configs',
    "It needs Prometheus's official build: Debian's has no discovery for Kubernetes.",
  ],
  ['docs/refused.md', 'updateStrategy Recreate', 'It needs Kubernetes 1.37. The tests download only 1.20 and 1.34.'],
  ['docs/members.md', 'adds its member by itself', "It needs Bitnami's image, which is on an outside host."],
  [
    'docs/restore.md',
    'NetworkPolicy',
    'It needs a network plugin that enforces NetworkPolicies, whose image is on an outside host.',
  ],
  ['docs/tutorial.md', 'kind delete cluster', NEEDS_DOCKER],
  ['docs/upgrading.md', 'docker save', NEEDS_DOCKER],
];
