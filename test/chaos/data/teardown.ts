import { setTimeout as sleep } from 'node:timers/promises';
import type { KubeClient } from '../../harness/kubernetes/kube-client.ts';
import { until } from '../../harness/processes/until.ts';
import type { Dice } from '../dice.ts';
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
import { pickRetention, Slips, type Slip } from './slips.ts';
import { describeTimeout, WAIT, waitForProtection } from './undo.ts';
import type { World } from './world.ts';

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
export async function tearDown(world: World, dice: Dice, consent: Consent): Promise<Outcome> {
  const { admin, writer, volumes, history } = world;
  await waitForProtection(world);
  const retention = await pickRetention(world, dice);
  const names = pickRemoval(dice, consent);
  const slips = new Slips(world, dice);
  for (const name of names) await slips.begin(name);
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
      await slips.end();
      await isFulfilled(admin.patch(NAMESPACE_PATH, { metadata: { labels: { [PROTECT_LABEL]: null } } }));
      await world.deployEtcd();
      await waitForProtection(world);
      return null;
    } catch (error) {
      await slips.end();
      return describeTimeout(error);
    }
  };
  return { detail: `${retention}; ${names.join(', ')}`, repair: finish };
}

function pickRemoval(dice: Dice, consent: Consent): Slip[] {
  // The other two kinds of consent apply only to PVCs, so these must be deleted before their namespace.
  if ((consent === 'optOut' || consent === 'unprotect') && dice.chance(0.4)) return ['namespace'];
  const uninstall = dice.pick<Slip>(['setBackground', 'setForeground', 'operatorObject']);
  return dice.shuffle<Slip>([uninstall, 'allClaims', ...(dice.chance(0.3) ? ['namespace' as const] : [])]);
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
