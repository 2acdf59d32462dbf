// What happens to etcd-guard itself: a restart, a failed upgrade, a new certificate and an outage.
import type { V1Secret } from '@kubernetes/client-node';
import assert from 'node:assert/strict';
import { isDeepStrictEqual } from 'node:util';
import { readBlock } from '../../../harness/docs/blocks.ts';
import { kubectl } from '../../driver/programs.ts';
import { Terminal } from '../../driver/terminal.ts';
import { waitUntil } from '../../driver/wait.ts';
import {
  awaitGuardReady,
  awaitProtected,
  deleteFollower,
  expectKept,
  expectLeaderKept,
  readCaBundle,
  readRoles,
} from '../checks.ts';
import { DEFAULT_IMAGE } from '../image.ts';
import { KUSTOMIZE } from '../installations.ts';
import { underReviews } from '../reviews.ts';
import type { Scenario, Stage } from '../scenario.ts';

const DEPLOYMENT = ['-n', 'etcd-guard', 'deployment/etcd-guard'];

const listGuardPods = ({ guard }: Stage): Set<string | undefined> => new Set(guard.pods.keys());

async function restart(stage: Stage): Promise<void> {
  const before = listGuardPods(stage);
  await stage.guard.rollOut();
  await waitUntil('the old replicas are gone', () => [...before].every((name) => !stage.guard.pods.has(name)));
  await awaitGuardReady(stage);
}

async function upgradeToMissingImage(stage: Stage): Promise<void> {
  const before = listGuardPods(stage);
  await kubectl('set', 'image', ...DEPLOYMENT, 'etcd-guard=registry.invalid/etcd-guard:none');
  await waitUntil('the new replica reports the missing image', () =>
    [...stage.guard.pods.values()]
      .map(({ status }) => status?.containerStatuses?.[0]?.state?.waiting?.reason)
      .some((reason) => reason === 'ErrImagePull' || reason === 'ImagePullBackOff'),
  );
  await kubectl('rollout', 'undo', ...DEPLOYMENT);
  await waitUntil('only the earlier replicas are left', () => isDeepStrictEqual(listGuardPods(stage), before));
  await awaitGuardReady(stage);
}

/** Returns when each replica's certificate expires, according to its metrics. */
async function listExpiries({ guard }: Stage): Promise<string[]> {
  const pages = await Promise.all((await guard.awaitReplicas()).map((pod) => guard.readMetrics(pod)));
  return pages.map(
    (page) => /^etcdguard_certificate_expiry_timestamp_seconds (\S+)$/m.exec(page)?.[1] ?? assert.fail('no expiry'),
  );
}

async function renewCertificate(stage: Stage): Promise<void> {
  const path = '/api/v1/namespaces/etcd-guard/secrets/etcd-guard-tls';
  const readSecret = async () => (await stage.cluster.request<V1Secret>('GET', path)).data ?? {};
  const old = await readSecret();
  const served = await listExpiries(stage);
  await new Terminal().paste(readBlock('docs/operate/certificates.md:rotate-ca'));
  await waitUntil('the Secret has a new CA and a new certificate', async () => {
    const data = await readSecret();
    return Boolean(data['ca.key']) && data['tls.crt'] !== old['tls.crt'];
  });
  const isServed = async (): Promise<boolean> => !(await listExpiries(stage)).some((time) => served.includes(time));
  await waitUntil('both replicas serve the new certificate', isServed, { intervalMs: 3_000 });
  const trusted = (await readCaBundle(stage)).match(/BEGIN CERTIFICATE/g) ?? [];
  assert.equal(trusted.length, 2, 'the caBundle does not have exactly the old and the new CA');
}

async function scaleToZeroAndBack(stage: Stage): Promise<void> {
  const [follower] = (await readRoles(stage)).followers;
  await kubectl('scale', ...DEPLOYMENT, '--replicas=0');
  await waitUntil('no replica is left', () => stage.guard.pods.size === 0);
  await expectKept(stage, follower, 'failed calling webhook "pods.etcd-guard.io"');
  await kubectl('exec', '-n', 'etcd', follower, '-c', 'etcd', '--', 'etcdctl', 'put', 'story', 'without etcd-guard');
  const image = stage.platform.image?.reference ?? DEFAULT_IMAGE;
  await kubectl('run', 'e2e-elsewhere', '-n', 'default', `--image=${image}`, '--restart=Never');
  await kubectl('delete', 'pod', 'e2e-elsewhere', '-n', 'default', '--grace-period=1');

  await kubectl('scale', ...DEPLOYMENT, '--replicas=2');
  await awaitGuardReady(stage);
  await awaitProtected(stage);
  await expectLeaderKept(stage);
  await deleteFollower(stage);
}

export const LIFECYCLE: readonly Scenario[] = [
  {
    name: 'guard-rollout',
    purpose: 'etcd-guard is restarted, and every review is answered',
    installation: KUSTOMIZE,
    run: (stage) => underReviews(stage, () => restart(stage)),
  },
  {
    name: 'missing-image',
    purpose: 'the same for an upgrade to a missing image, and its rollback',
    installation: KUSTOMIZE,
    run: (stage) => underReviews(stage, () => upgradeToMissingImage(stage)),
  },
  {
    name: 'certificate',
    purpose: 'the same for a new CA and certificate',
    installation: KUSTOMIZE,
    run: (stage) => underReviews(stage, () => renewCertificate(stage)),
  },
  {
    name: 'guard-down',
    purpose: 'while etcd-guard is down no member can be deleted, and everything else works',
    installation: KUSTOMIZE,
    run: scaleToZeroAndBack,
  },
];
