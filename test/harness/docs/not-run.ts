import type { BlockId } from './blocks.ts';

const NEEDS_ARGO = 'It needs Argo CD, whose images are on an outside host.';
const NEEDS_DOCKER = 'It needs Docker.';
const NEEDS_FLUX = 'It needs Flux, whose images are on an outside host.';
const NEEDS_REGISTRY = 'It needs Docker and a registry.';

/** The blocks of the manual that no test can run, each with the reason. */
export const NOT_RUN: Readonly<Record<BlockId, string>> = {
  'README.md:try': 'It downloads programs from outside hosts, and runs these tests. .ci/run runs both scripts itself.',
  'README.md:minikube-demo': NEEDS_DOCKER,
  'docs/install/installation.md:push-image': NEEDS_REGISTRY,
  'docs/install/upgrading.md:push-image': NEEDS_REGISTRY,
  'docs/install/gitops.md:reconcile': NEEDS_FLUX,
  'docs/install/gitops.md:pause-argo': NEEDS_ARGO,
  'docs/dev/releasing.md:build': NEEDS_REGISTRY,
  'docs/dev/releasing.md:krew': 'It needs krew, and a release that is published on GitHub.',
  'docs/dev/releasing.md:verify': 'It needs Sigstore, and a release that is signed and published.',
  'docs/tutorial.md:kind': NEEDS_DOCKER,
  'docs/tutorial.md:minikube': NEEDS_DOCKER,
};
