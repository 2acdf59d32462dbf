import { setTimeout as sleep } from 'node:timers/promises';
import type { KubeClient } from '../../harness/kubernetes/kube-client.ts';
import { until } from '../../harness/processes/until.ts';
import type { SeededRandom } from '../seeded-random.ts';
import { isFulfilled } from './actor.ts';
import type { Outcome } from './episodes.ts';
import {
  CLAIMS_PATH,
  CLUSTERS_PATH,
  GUARD_PATH,
  GUARDS_PATH,
  NAMESPACE_PATH,
  POD_PATH,
  PROTECT_LABEL,
  STATEFULSETS_PATH,
} from './objects.ts';
import { pickRetention, Mistakes, type Mistake } from './mistakes.ts';
import { describeTimeout, WAIT, waitForProtection } from './undo.ts';
import type { DataChaosCluster } from './data-chaos-cluster.ts';

/** How long the removal is retried before the user consents to it. */
const REFUSED_MS = 2_000;

/** The ways in which a user can consent to the deletion of the data. */
const CONSENTS = {
  breakGlass: async (admin) => {
    const annotations = { 'etcd-guard.io/break-glass': 'the tenant has left' };
    for (const { metadata } of await admin.list(CLAIMS_PATH))
      await isFulfilled(admin.patch(`${CLAIMS_PATH}/${metadata.name}`, { metadata: { annotations } }));
  },
  exempt: (admin) => admin.patch(GUARD_PATH, { spec: { policy: { exempt: ['kubernetes-admin'] } } }),
  optOut: (admin) => admin.patch(NAMESPACE_PATH, { metadata: { labels: { [PROTECT_LABEL]: 'disabled' } } }),
  unprotect: (admin) => admin.patch(GUARD_PATH, { spec: { policy: { deletionProtection: false } } }),
} satisfies Record<string, (admin: KubeClient) => Promise<unknown>>;

type Consent = keyof typeof CONSENTS;

/** Starts to remove etcd, and only then gives consent. Checks that nothing is left, and installs a new etcd. */
export async function tearDown(
  chaosCluster: DataChaosCluster,
  random: SeededRandom,
  consent: Consent,
): Promise<Outcome> {
  const { admin, writer, volumes, history } = chaosCluster;
  await waitForProtection(chaosCluster);
  const retention = await pickRetention(chaosCluster, random);
  const names = pickRemoval(random, consent);
  const mistakes = new Mistakes(chaosCluster, random);
  for (const name of names) await mistakes.begin(name);
  await sleep(REFUSED_MS);
  await writer.stop();
  volumes.takeCensus();

  const finish = async (): Promise<string | null> => {
    // From here on, losing the writes is not a violation.
    writer.acknowledged.clear();
    history.addNote(`somebody says so: ${consent}`);
    try {
      await CONSENTS[consent](admin);
      await until('all is gone', () => checkGone(admin, names.includes('namespace')), WAIT);
      await mistakes.end();
      await isFulfilled(admin.patch(NAMESPACE_PATH, { metadata: { labels: { [PROTECT_LABEL]: null } } }));
      await chaosCluster.deployEtcd();
      await waitForProtection(chaosCluster);
      return null;
    } catch (error) {
      await mistakes.end();
      return describeTimeout(error);
    }
  };
  return { detail: `${retention}; ${names.join(', ')}`, repair: finish };
}

function pickRemoval(random: SeededRandom, consent: Consent): Mistake[] {
  // The other two kinds of consent apply only to PVCs, so these must be deleted before their namespace.
  if ((consent === 'optOut' || consent === 'unprotect') && random.chance(0.4)) return ['namespace'];
  const uninstall = random.pick<Mistake>(['setBackground', 'setForeground', 'operatorObject']);
  return random.shuffle<Mistake>([uninstall, 'allClaims', ...(random.chance(0.3) ? ['namespace' as const] : [])]);
}

/** Throws as long as something is left. */
async function checkGone(admin: KubeClient, withNamespace: boolean): Promise<true> {
  for (const path of [POD_PATH, CLAIMS_PATH, STATEFULSETS_PATH, CLUSTERS_PATH, GUARDS_PATH]) {
    const [object] = await admin.list(path);
    if (object !== undefined) throw new Error(`${path}/${object.metadata.name} is left`);
  }
  if (withNamespace && (await isFulfilled(admin.get(NAMESPACE_PATH)))) throw new Error('the namespace is left');
  return true;
}
