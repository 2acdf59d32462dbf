import type { EtcdCluster } from '../../test/harness/etcd/etcd-cluster.ts';
import { until } from '../../test/harness/processes/until.ts';
import { printChapter, check, printCommand, printHeading, printPlain, printRemark } from './narration.ts';
import type { Attempt, Stage } from './stage.ts';

export interface Scene {
  readonly etcd: EtcdCluster;
  readonly stage: Stage;
}

/** What was refused, by `operation/reason`: the counters must have at least that. */
export type Refusals = ReadonlyMap<string, number>;

/** Shows and checks everything, in order. */
export async function playStory(scene: Scene): Promise<Refusals> {
  await showLeader(scene);
  await showLeaderRefused(scene);
  await showOneFollowerAtATime(scene);
  const reason = await showConcurrentDeletions(scene);
  await showHandOff(scene);
  await showLeaderChange(scene);
  await scene.stage.showEvents(['LeaderProtected', 'QuorumAtRisk', 'LeadershipMoved']);
  await scene.stage.showDeletionProtection();
  return new Map([
    ['delete/LeaderProtected', 2],
    ['delete/QuorumAtRisk', 1],
    [`delete/${reason}`, reason === 'QuorumAtRisk' ? 2 : 1],
  ]);
}

/** Sums up the story, every step of which was checked. */
export function printSummary({ hasKubernetes }: { readonly hasKubernetes: boolean }): void {
  const lines = [
    'Deleting the leader was denied, also after the leader had changed.',
    'Deleting one follower was allowed. Deleting a second was denied, because the quorum needed it.',
    'Evicting the leader, as a drain does, succeeded: etcd-guard transferred leadership first.',
    ...(hasKubernetes ? ["Deleting etcd's data was denied, even while etcd was stopped."] : []),
  ];
  printHeading('Summary');
  for (const line of lines) printPlain(`- ${line}`);
  if (!hasKubernetes) printPlain("- The protection of etcd's PVCs was not shown, because it needs Kubernetes.");
}

async function showLeader({ etcd, stage }: Scene): Promise<void> {
  await stage.protect();
  printChapter('etcd-guard shows the leader, and which pods can be deleted');
  const { name } = await etcd.waitForLeader();
  await stage.showCluster(name);
  printRemark(`etcd itself confirms that ${name} is the leader.`);
}

async function showLeaderRefused(scene: Scene): Promise<void> {
  const { etcd, stage } = scene;
  printChapter('Deleting the leader is denied');
  const leader = await etcd.waitForLeader();
  const attempt = await stage.deletePod(leader.name);
  expectRefused(attempt, ` ${leader.name} leads etcd cluster default/etcd`);
  await expectToStay(scene, leader.name);
  check((await etcd.waitForLeader()).id === leader.id, `${leader.name} leads no more`);
  printRemark(`${leader.name} is still running, and is still the leader.`);
}

async function showOneFollowerAtATime(scene: Scene): Promise<void> {
  const { stage } = scene;
  const [first, second] = await getTwoFollowers(scene);

  printChapter('Deleting a follower is allowed');
  const allowed = await stage.deletePod(first);
  await expectDeleted(scene, first, allowed);
  printRemark(`${first} has stopped.`);

  printChapter('Deleting the other follower is now denied, because the quorum needs two of the three members');
  const attempt = await stage.deletePod(second);
  expectRefused(attempt, buildQuorumMessage(second));
  await expectToStay(scene, second);
  printRemark(`${second} is still running.`);
  await restorePod(scene, first);
}

/** Returns the reason why the second deletion was refused. */
async function showConcurrentDeletions(scene: Scene): Promise<'QuorumAtRisk' | 'Unverifiable'> {
  const { stage } = scene;
  const pods = await getTwoFollowers(scene);
  printChapter('If both followers are deleted at the same moment, only one deletion is allowed');
  const [first, second] = await stage.deleteBoth(pods);
  const outcomes = [
    { pod: pods[0], attempt: first },
    { pod: pods[1], attempt: second },
  ] as const;
  const [one, other] = first.allowed ? outcomes : ([outcomes[1], outcomes[0]] as const);
  check(!other.attempt.allowed, 'both were allowed to go');
  await expectDeleted(scene, one.pod, one.attempt);
  // The allowed member may have stopped while it was being asked to prove the quorum.
  const unproven = ` can spare ${other.pod}: `;
  expectRefused(other.attempt, buildQuorumMessage(other.pod), unproven);
  await expectToStay(scene, other.pod);
  printRemark(`${one.pod} has stopped, and ${other.pod} is still running.`);
  await stage.showReservation(one.pod);
  await restorePod(scene, one.pod);
  return other.attempt.text.includes(unproven) ? 'Unverifiable' : 'QuorumAtRisk';
}

async function showHandOff(scene: Scene): Promise<void> {
  const { etcd, stage } = scene;
  printChapter("Draining the leader's node works, because etcd-guard transfers leadership first");
  const before = await etcd.waitForLeader();
  const attempt = await stage.drain(before.name);
  await expectDeleted(scene, before.name, attempt);
  const after = await etcd.waitForLeader();
  check(after.id !== before.id, `${before.name} still leads`);
  const moved = (await stage.guard.readMetric('etcdguard_handoffs_total')).find(
    ({ labels }) => labels['outcome'] === 'moved',
  );
  check(moved?.value === 1, `etcd-guard counts ${String(moved?.value)} hand-offs`);
  printRemark(`${after.name} became the leader, and then ${before.name} was evicted.`);
  await restorePod(scene, before.name);
}

async function showLeaderChange(scene: Scene): Promise<void> {
  const { etcd, stage } = scene;
  printChapter('If the leader crashes, the new leader is protected');
  const dead = await etcd.waitForLeader();
  printCommand(`kill -9 ${dead.process.pid}  # ${dead.name}`);
  const killedAt = performance.now();
  await etcd.killMember(dead.name);
  const survivors = etcd.members.filter(({ id }) => id !== dead.id).map(({ name }) => name);
  const { pod: leader, attempt: dryRun } = await until('a protected new leader', () =>
    tryDeletingLeader(survivors, stage),
  );
  const seconds = ((performance.now() - killedAt) / 1000).toFixed(1);
  check(!dryRun.allowed, `${leader} could have been deleted while one of three members is dead`);
  check((await etcd.waitForLeader()).name === leader, `${leader} is protected, but does not lead`);
  printRemark(`After ${seconds} s, ${leader} is the leader. Until then, neither running member could be deleted.`);

  const attempt = await stage.deletePod(leader);
  expectRefused(attempt, ` ${leader} leads etcd cluster default/etcd`);
  await expectToStay(scene, leader);
  printRemark(`${leader} is still running.`);

  const allowed = await stage.deletePod(dead.name);
  await expectDeleted(scene, dead.name, allowed);
  printRemark('The pod of the crashed member can be deleted, so that it gets replaced.');
  await restorePod(scene, dead.name);
}

interface Tried {
  readonly pod: string;
  readonly attempt: Attempt;
}

/** Returns the pod that is refused as the leader, or one that was allowed, which must not happen. */
async function tryDeletingLeader(pods: readonly string[], stage: Stage): Promise<Tried | undefined> {
  const tried = await Promise.all(pods.map(async (pod) => ({ pod, attempt: await stage.dryRun(pod) })));
  return (
    tried.find(({ attempt }) => attempt.allowed) ??
    tried.find(({ pod, attempt }) => attempt.text.includes(` ${pod} leads `))
  );
}

async function getTwoFollowers({ etcd }: Scene): Promise<readonly [string, string]> {
  const [first, second] = await etcd.listFollowers();
  check(first !== undefined && second !== undefined, 'there are no two followers');
  return [first.name, second.name];
}

async function restorePod({ stage }: Scene, pod: string): Promise<void> {
  await stage.bringBack(pod);
  printRemark(`The demo has started ${pod} again, and all three members are healthy.`);
}

function buildQuorumMessage(pod: string): string {
  return `Without ${pod}, etcd cluster default/etcd `;
}

/** Checks that the attempt was refused with one of these sentences. */
function expectRefused({ allowed, text }: Attempt, ...sentences: readonly string[]): void {
  const expected = sentences.map((sentence) => `"${sentence.trim()} ..."`).join(' or ');
  check(!allowed, `this was allowed instead of refused with ${expected}`);
  const said = sentences.some((sentence) => text.includes(sentence));
  check(said, `this was refused, but not with ${expected}`);
}

async function expectToStay({ stage, etcd }: Scene, pod: string): Promise<void> {
  const presence = await stage.getPresence(pod);
  check(presence === 'there', `${pod} was refused, but it is ${presence}`);
  check(etcd.member(pod).process.running, `${pod} was refused, but its process has ended`);
}

async function expectDeleted({ stage, etcd }: Scene, pod: string, { allowed }: Attempt): Promise<void> {
  check(allowed, `${pod} should have been allowed to go`);
  const presence = await stage.getPresence(pod);
  check(presence === 'gone', `${pod} was allowed to go, but it is ${presence}`);
  check(!etcd.member(pod).process.running, `${pod} is gone, but its etcd process still runs`);
}
