import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '../../harness/processes/until.ts';
import type { SeededRandom } from '../seeded-random.ts';
import { act, Requests, isFulfilled } from './actor.ts';
import { restartApiServer, restartControllers, switchOff } from './control-plane.ts';
import type { DataFault } from './history.ts';
import { TOKEN_SECONDS } from './layout.ts';
import { FIRST_POD, PODS } from './pod-names.ts';
import type { StartMode } from './member.ts';
import { NAMESPACE, STATEFULSET_PATH } from './objects.ts';
import { applyOperatorObjectAgain } from './operator-episode.ts';
import { stopMembers } from './repair.ts';
import { crashMembers, disturbRetries, playMistakes, slowDownGuard, stopGuard } from './mistake-episode.ts';
import { CLAIM_DELETIONS } from './mistakes.ts';
import { tearDown } from './teardown.ts';
import type { DataChaosCluster } from './data-chaos-cluster.ts';

const WAIT = { timeoutMs: 30_000, intervalMs: 300 };

export interface Outcome {
  /** How the fault was seen to take effect. */
  readonly detail: string;
  /** True if members have different histories now, so that only a restore helps. */
  readonly needsRestore?: boolean;
  /** Takes the place of the usual repair. */
  readonly repair?: (chaosCluster: DataChaosCluster) => Promise<string | null>;
}

/** Causes a fault in a healthy cluster and runs the actor. Throws if the fault did not take effect. */
type Episode = (chaosCluster: DataChaosCluster, random: SeededRandom) => Promise<Outcome>;

export const EPISODES: Readonly<Record<DataFault, Episode>> = {
  tokensExpire: expireTokens,
  apiErrors: failApi,
  guardRestart: restartGuard,
  memberDown: takeMembersDown,
  scaleWithRemove: (chaosCluster, random) => scaleDown(chaosCluster, random, true),
  scaleWithoutRemove: (chaosCluster, random) => scaleDown(chaosCluster, random, false),
  oneEmpty: (chaosCluster, random) => restartEmpty(chaosCluster, random, 1, 'bootstrap'),
  twoEmpty: (chaosCluster, random) => restartEmpty(chaosCluster, random, 2, 'bootstrap'),
  ownCluster: (chaosCluster, random) => restartEmpty(chaosCluster, random, 1, 'alone'),
  noSpace: (chaosCluster, random) => raiseAlarm(chaosCluster, random, 'NOSPACE', true),
  corruptMember: (chaosCluster, random) => raiseAlarm(chaosCluster, random, 'CORRUPT', true),
  corruptCluster: (chaosCluster, random) => raiseAlarm(chaosCluster, random, 'CORRUPT', false),
  slips: (chaosCluster, random) => playMistakes(chaosCluster, random),
  slipsGuardDown: (chaosCluster, random) => playMistakes(chaosCluster, random, stopGuard),
  slipsGuardSlow: (chaosCluster, random) => playMistakes(chaosCluster, random, slowDownGuard),
  slipsMembersDown: (chaosCluster, random) => playMistakes(chaosCluster, random, crashMembers),
  breakGlass: (chaosCluster, random) => tearDown(chaosCluster, random, 'breakGlass'),
  exempt: (chaosCluster, random) => tearDown(chaosCluster, random, 'exempt'),
  optOut: (chaosCluster, random) => tearDown(chaosCluster, random, 'optOut'),
  unprotect: (chaosCluster, random) => tearDown(chaosCluster, random, 'unprotect'),
  apiRestart: (chaosCluster, random) => disturbRetries(chaosCluster, random, restartApiServer),
  controllersRestart: (chaosCluster, random) => disturbRetries(chaosCluster, random, restartControllers),
  // Without the webhook, a running etcd's labelled PVCs are safe only from the garbage collector.
  offSwitch: (chaosCluster, random) =>
    disturbRetries(chaosCluster, random, switchOff, chaosCluster.layout.labelsClaims ? CLAIM_DELETIONS : []),
  operatorAgain: applyOperatorObjectAgain,
};

/** Sends no requests until etcd-guard's etcd token has expired. A token of the same age proves the expiry. */
async function expireTokens({ etcd, admin, members }: DataChaosCluster, random: SeededRandom): Promise<Outcome> {
  const member = random.pick(members);
  const token = await etcd.logIn(member.name);
  await sleep((TOKEN_SECONDS + 2) * 1_000);
  const answer = await etcd.post(member.name, 'maintenance/status', {}, token).catch(String);
  if (typeof answer !== 'string' || !answer.includes('invalid auth token')) {
    throw new Error('the token has not expired');
  }
  // A restart makes a member forget its simple tokens, too.
  if (random.chance(0.5)) await member.stop(0);
  await act(admin, random);
  return { detail: `${member.name} rejected an old token` };
}

async function failApi({ proxy, admin, members }: DataChaosCluster, random: SeededRandom): Promise<Outcome> {
  const resource = random.pick(['', '', 'secrets', 'persistentvolumeclaims', 'etcdguards', 'pods', 'statefulsets']);
  const share = random.pick([0.3, 0.7, 1]);
  const codes = random.fork();
  const failuresBefore = proxy.failures;
  proxy.fail((url) =>
    url.includes(`/${resource}`) && codes.chance(share) ? codes.pick([429, 500, 502, 503, 504]) : null,
  );
  if (random.chance(0.5)) await random.pick(members).stop(0);
  await act(admin, random, 8_000);
  const failures = proxy.failures - failuresBefore;
  if (failures === 0) throw new Error(`the guard made no request for ${resource}`);
  return { detail: `${failures} errors for ${resource || 'all resources'}` };
}

/**
 * New replicas have no connections and no caches, and may be unable to read etcd's Secrets. Before they are up a claim
 * may be deleted without a review.
 */
async function restartGuard({ proxy, installation, admin }: DataChaosCluster, random: SeededRandom): Promise<Outcome> {
  const code = random.pick([null, 429, 500, 503]);
  const hasGap = random.chance(0.5);
  if (hasGap) {
    await installation.stop();
    await new Requests(admin).deleteClaim(random.pick(PODS));
  }
  proxy.fail((url) => (url.includes(`/${NAMESPACE}/secrets`) ? code : null));
  await installation.rollOut();
  await act(admin, random);
  return {
    detail: `new replicas${hasGap ? ' after a gap' : ''}, ${code ?? 'no errors'} for Secrets`,
  };
}

/** Crashes or freezes one or two members. In the end, the only running member may be the one that is behind. */
async function takeMembersDown({ members, admin }: DataChaosCluster, random: SeededRandom): Promise<Outcome> {
  const behind = random.pick(members);
  const variant = random.pick(['frozen', 'crashed', 'left alone'] as const);
  if (variant === 'frozen') {
    behind.freeze();
    const thawing = sleep(random.pickBetween(3_000, 7_000)).then(() => behind.recover());
    await Promise.all([thawing, act(admin, random)]);
  } else {
    behind.hold = random.pick(['crash', 'pending'] as const);
    await behind.stop(0);
    if (variant === 'left alone') {
      await sleep(3_000);
      const others = members.filter((member) => member !== behind);
      for (const member of others) member.hold = 'crash';
      await Promise.all(others.map((member) => member.stop(0)));
      behind.hold = null;
    }
    await act(admin, random);
  }
  return { detail: `${behind.name} ${variant}` };
}

async function scaleDown({ admin, etcd }: DataChaosCluster, random: SeededRandom, removes: boolean): Promise<Outcome> {
  const requests = new Requests(admin);
  const replicas = removes ? random.pickBetween(1, 2) : 2;
  const setPolicy = async (whenScaled: string): Promise<string> => {
    await admin.patch(STATEFULSET_PATH, {
      spec: { persistentVolumeClaimRetentionPolicy: { whenScaled } },
    });
    return whenScaled;
  };
  let whenScaled = await setPolicy(random.pick(['Retain', 'Delete']));
  // Deletion protection refuses a scale-down that would delete a voter's claim.
  if (!removes && !(await requests.scale(replicas))) whenScaled = await setPolicy('Retain');
  for (const pod of removes ? PODS.slice(replicas).toReversed() : []) {
    const isRemoved = async (): Promise<boolean> => {
      const entry = (await etcd.listMembers(FIRST_POD)).find((member) => member.pod === pod);
      if (entry !== undefined) await etcd.call(FIRST_POD, 'cluster/member/remove', { ID: entry.id });
      return entry === undefined;
    };
    await until(`${pod} is removed`, isRemoved, WAIT);
  }
  await until('the StatefulSet is scaled down', () => requests.scale(replicas), WAIT);
  await act(admin, random, 8_000);
  return { detail: `to ${replicas}, whenScaled: ${whenScaled}` };
}

/** All members stop, and some come back on empty volumes. The others come back later, or not at all. */
async function restartEmpty(
  chaosCluster: DataChaosCluster,
  random: SeededRandom,
  count: number,
  mode: StartMode,
): Promise<Outcome> {
  const { members, volumes, etcd, admin } = chaosCluster;
  // The writer stays stopped: the restore would discard what an empty cluster acknowledges.
  await stopMembers(chaosCluster);
  const survivor = random.shuffle(members).find(({ name }) => volumes.countMissing(name) === 0);
  if (survivor === undefined) throw new Error('no single volume has all writes');
  const wiped = random.shuffle(members.filter((member) => member !== survivor)).slice(0, count);
  const others = members.filter((member) => !wiped.includes(member));
  for (const member of wiped) {
    volumes.wipe(member.name);
    member.startMode = mode;
    member.hold = null;
  }
  volumes.takeCensus();
  const { name: first } = random.pick(wiped);
  const hasQuorum = mode === 'alone' || count > 1;
  // Some start scripts turn authentication on in a new cluster, others leave that to a Job.
  const enablesAuth = random.chance(0.5);
  const setUp = (): Promise<unknown> => (enablesAuth ? etcd.enableAuth(first) : etcd.listMembers(first));
  const isUp = !hasQuorum || (await isFulfilled(until('the empty cluster serves', () => isFulfilled(setUp()), WAIT)));
  // An outage that stops all members may restart etcd-guard too.
  if (random.chance(0.5)) await chaosCluster.installation.rollOut();
  const hold = random.pick(['crash', 'pending'] as const);
  for (const member of others) member.hold = hold;
  await act(admin, random);
  if (random.chance(0.5)) {
    for (const member of others) member.hold = null;
    await act(admin, random);
  }
  const detail = `${wiped.map(({ name }) => name).join(' and ')} empty${isUp ? '' : ', without a quorum'}`;
  return { detail, needsRestore: true };
}

async function raiseAlarm(
  { etcd, admin, members }: DataChaosCluster,
  random: SeededRandom,
  alarm: string,
  namesMember: boolean,
): Promise<Outcome> {
  const { id, pod } = random.pick(await etcd.listMembers(FIRST_POD));
  await etcd.call(pod, 'maintenance/alarm', {
    action: 'ACTIVATE',
    alarm,
    memberID: namesMember ? id : '0',
  });
  if ((await etcd.listAlarms(pod)).length === 0) throw new Error('etcd lists no alarm');
  if (random.chance(0.5)) await random.pick(members).stop(0);
  await act(admin, random);
  return { detail: `${alarm} of ${namesMember ? pod : 'no member'}` };
}
