import type { BlockId } from './blocks.ts';

const NEEDS_DOCKER = 'It needs Docker.';
const NEEDS_REGISTRY = 'It needs Docker and a registry.';

/** The blocks of the manual that no test can run, each with the reason. */
export const NOT_RUN: Readonly<Record<BlockId, string>> = {
  'README.md:try': 'It downloads programs from outside hosts, and runs these tests. .ci/run runs both scripts itself.',
  'README.md:push-image': NEEDS_REGISTRY,
  'docs/installation.md:push-image': NEEDS_REGISTRY,
  'docs/upgrading.md:push-image': NEEDS_REGISTRY,
  'docs/gitops.md:reconcile': 'It needs Flux, whose images are on an outside host.',
  'docs/gitops.md:pause-argo': 'It needs Argo CD, whose images are on an outside host.',
  'docs/releases.md:krew': 'It needs krew, and a release that is published on GitHub.',
  'docs/releases.md:verify': 'It needs Sigstore, and a release that is signed and published.',
  'docs/tutorial.md:kind': NEEDS_DOCKER,
  'docs/tutorial.md:minikube': NEEDS_DOCKER,
};
