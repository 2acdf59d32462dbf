import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '../../harness/processes/until.ts';
import type { Dice } from '../dice.ts';
import { act, Requests, isFulfilled } from './actor.ts';
import { restartApiServer, restartControllers, switchOff } from './control-plane.ts';
import type { DataFault } from './history.ts';
import { TOKEN_SECONDS } from './layout.ts';
import { PODS } from './pod-names.ts';
import type { StartMode } from './member.ts';
import { NAMESPACE, STATEFULSET_PATH } from './objects.ts';
import { applyOperatorObjectAgain } from './operator-episode.ts';
import { stopMembers } from './repair.ts';
import { crashMembers, disturbRetries, playSlips, slowDownGuard, stopGuard } from './slip-episode.ts';
import { CLAIM_DELETIONS } from './slips.ts';
import { tearDown } from './teardown.ts';
import type { World } from './world.ts';

const WAIT = { timeoutMs: 30_000, intervalMs: 300 };

export interface Outcome {
  /** How the fault was seen to take effect. */
  readonly detail: string;
  /** True if members have different histories now, so that only a restore helps. */
  readonly needsRestore?: boolean;
  /** Takes the place of the usual repair. */
  readonly repair?: (world: World) => Promise<string | null>;
}

/** Causes a fault in a healthy cluster and runs the actor. Throws if the fault did not take effect. */
type Episode = (world: World, dice: Dice) => Promise<Outcome>;

export const EPISODES: Readonly<Record<DataFault, Episode>> = {
  tokensExpire: expireTokens,
  apiErrors: failApi,
  guardRestart: restartGuard,
  memberDown: takeMembersDown,
  scaleWithRemove: (world, dice) => scaleDown(world, dice, true),
  scaleWithoutRemove: (world, dice) => scaleDown(world, dice, false),
  oneEmpty: (world, dice) => restartEmpty(world, dice, 1, 'bootstrap'),
  twoEmpty: (world, dice) => restartEmpty(world, dice, 2, 'bootstrap'),
  ownCluster: (world, dice) => restartEmpty(world, dice, 1, 'alone'),
  noSpace: (world, dice) => raiseAlarm(world, dice, 'NOSPACE', true),
  corruptMember: (world, dice) => raiseAlarm(world, dice, 'CORRUPT', true),
  corruptCluster: (world, dice) => raiseAlarm(world, dice, 'CORRUPT', false),
  slips: (world, dice) => playSlips(world, dice),
  slipsGuardDown: (world, dice) => playSlips(world, dice, stopGuard),
  slipsGuardSlow: (world, dice) => playSlips(world, dice, slowDownGuard),
  slipsMembersDown: (world, dice) => playSlips(world, dice, crashMembers),
  breakGlass: (world, dice) => tearDown(world, dice, 'breakGlass'),
  exempt: (world, dice) => tearDown(world, dice, 'exempt'),
  optOut: (world, dice) => tearDown(world, dice, 'optOut'),
  unprotect: (world, dice) => tearDown(world, dice, 'unprotect'),
  apiRestart: (world, dice) => disturbRetries(world, dice, restartApiServer),
  controllersRestart: (world, dice) => disturbRetries(world, dice, restartControllers),
  // Omit direct PVC deletions: without the webhook, a running etcd's PVCs are safe only from the garbage collector.
  offSwitch: (world, dice) => disturbRetries(world, dice, switchOff, CLAIM_DELETIONS),
  operatorAgain: applyOperatorObjectAgain,
};

/** Sends no requests until etcd-guard's etcd token has expired. A token of the same age proves the expiry. */
async function expireTokens({ etcd, admin, members }: World, dice: Dice): Promise<Outcome> {
  const member = dice.pick(members);
  const token = await etcd.logIn(member.name);
  await sleep((TOKEN_SECONDS + 2) * 1_000);
  const answer = await etcd.post(member.name, 'maintenance/status', {}, token).catch(String);
  if (typeof answer !== 'string' || !answer.includes('invalid auth token')) {
    throw new Error('the token has not expired');
  }
  // A restart makes a member forget its simple tokens, too.
  if (dice.chance(0.5)) await member.stop(0);
  await act(admin, dice);
  return { detail: `${member.name} rejected an old token` };
}

async function failApi({ proxy, admin, members }: World, dice: Dice): Promise<Outcome> {
  const resource = dice.pick(['', '', 'secrets', 'persistentvolumeclaims', 'etcdguards', 'pods', 'statefulsets']);
  const share = dice.pick([0.3, 0.7, 1]);
  const codes = dice.fork();
  const failuresBefore = proxy.failures;
  proxy.fail((url) =>
    url.includes(`/${resource}`) && codes.chance(share) ? codes.pick([429, 500, 502, 503, 504]) : null,
  );
  if (dice.chance(0.5)) await dice.pick(members).stop(0);
  await act(admin, dice, 8_000);
  const failures = proxy.failures - failuresBefore;
  if (failures === 0) throw new Error(`the guard made no request for ${resource}`);
  return { detail: `${failures} errors for ${resource || 'all resources'}` };
}

/**
 * New replicas have no connections and no caches, and may be unable to read etcd's Secrets. Before they are up a claim
 * may be deleted without a review.
 */
async function restartGuard({ proxy, installation, admin }: World, dice: Dice): Promise<Outcome> {
  const code = dice.pick([null, 429, 500, 503]);
  const hasGap = dice.chance(0.5);
  if (hasGap) {
    await installation.stop();
    await new Requests(admin).deleteClaim(dice.pick(PODS));
  }
  proxy.fail((url) => (url.includes(`/${NAMESPACE}/secrets`) ? code : null));
  await installation.rollOut();
  await act(admin, dice);
  return {
    detail: `new replicas${hasGap ? ' after a gap' : ''}, ${code ?? 'no errors'} for Secrets`,
  };
}

/** Crashes or freezes one or two members. In the end, the only running member may be the one that is behind. */
async function takeMembersDown({ members, admin }: World, dice: Dice): Promise<Outcome> {
  const behind = dice.pick(members);
  const variant = dice.pick(['frozen', 'crashed', 'left alone'] as const);
  if (variant === 'frozen') {
    behind.freeze();
    const thawing = sleep(dice.pickBetween(3_000, 7_000)).then(() => behind.recover());
    await Promise.all([thawing, act(admin, dice)]);
  } else {
    behind.hold = dice.pick(['crash', 'pending'] as const);
    await behind.stop(0);
    if (variant === 'left alone') {
      await sleep(3_000);
      const others = members.filter((member) => member !== behind);
      for (const member of others) member.hold = 'crash';
      await Promise.all(others.map((member) => member.stop(0)));
      behind.hold = null;
    }
    await act(admin, dice);
  }
  return { detail: `${behind.name} ${variant}` };
}

async function scaleDown({ admin, etcd }: World, dice: Dice, removes: boolean): Promise<Outcome> {
  const requests = new Requests(admin);
  const replicas = removes ? dice.pickBetween(1, 2) : 2;
  const setPolicy = async (whenScaled: string): Promise<string> => {
    await admin.patch(STATEFULSET_PATH, {
      spec: { persistentVolumeClaimRetentionPolicy: { whenScaled } },
    });
    return whenScaled;
  };
  let whenScaled = await setPolicy(dice.pick(['Retain', 'Delete']));
  // Deletion protection refuses a scale-down that would delete a voter's claim.
  if (!removes && !(await requests.scale(replicas))) whenScaled = await setPolicy('Retain');
  for (const pod of removes ? PODS.slice(replicas).toReversed() : []) {
    const isRemoved = async (): Promise<boolean> => {
      const entry = (await etcd.listMembers('etcd-0')).find((member) => member.pod === pod);
      if (entry !== undefined) await etcd.call('etcd-0', 'cluster/member/remove', { ID: entry.id });
      return entry === undefined;
    };
    await until(`${pod} is removed`, isRemoved, WAIT);
  }
  await until('the StatefulSet is scaled down', () => requests.scale(replicas), WAIT);
  await act(admin, dice, 8_000);
  return { detail: `to ${replicas}, whenScaled: ${whenScaled}` };
}

/** All members stop, and some come back on empty volumes. The others come back later, or not at all. */
async function restartEmpty(world: World, dice: Dice, count: number, mode: StartMode): Promise<Outcome> {
  const { members, volumes, etcd, admin } = world;
  // The writer stays stopped: the restore would discard what an empty cluster acknowledges.
  await stopMembers(world);
  const survivor = dice.shuffle(members).find(({ name }) => volumes.countMissing(name) === 0);
  if (survivor === undefined) throw new Error('no single volume has all writes');
  const wiped = dice.shuffle(members.filter((member) => member !== survivor)).slice(0, count);
  const others = members.filter((member) => !wiped.includes(member));
  for (const member of wiped) {
    volumes.wipe(member.name);
    member.startMode = mode;
    member.hold = null;
  }
  volumes.takeCensus();
  const { name: first } = dice.pick(wiped);
  const hasQuorum = mode === 'alone' || count > 1;
  // Some start scripts turn authentication on in a new cluster, others leave that to a Job.
  const enablesAuth = dice.chance(0.5);
  const setUp = (): Promise<unknown> => (enablesAuth ? etcd.enableAuth(first) : etcd.listMembers(first));
  const isUp = !hasQuorum || (await isFulfilled(until('the empty cluster serves', () => isFulfilled(setUp()), WAIT)));
  // An outage that stops all members may restart etcd-guard too.
  if (dice.chance(0.5)) await world.installation.rollOut();
  const hold = dice.pick(['crash', 'pending'] as const);
  for (const member of others) member.hold = hold;
  await act(admin, dice);
  if (dice.chance(0.5)) {
    for (const member of others) member.hold = null;
    await act(admin, dice);
  }
  const detail = `${wiped.map(({ name }) => name).join(' and ')} empty${isUp ? '' : ', without a quorum'}`;
  return { detail, needsRestore: true };
}

async function raiseAlarm(
  { etcd, admin, members }: World,
  dice: Dice,
  alarm: string,
  namesMember: boolean,
): Promise<Outcome> {
  const { id, pod } = dice.pick(await etcd.listMembers('etcd-0'));
  await etcd.call(pod, 'maintenance/alarm', {
    action: 'ACTIVATE',
    alarm,
    memberID: namesMember ? id : '0',
  });
  if ((await etcd.listAlarms(pod)).length === 0) throw new Error('etcd lists no alarm');
  if (dice.chance(0.5)) await dice.pick(members).stop(0);
  await act(admin, dice);
  return { detail: `${alarm} of ${namesMember ? pod : 'no member'}` };
}
