/* Verifies the restore by comparing the running members with the test restore of the source. */
import { ExpectedError, getErrorMessage } from '../../text/error.ts';
import { getState, getStatus, isRunning, type Member } from '../plan/members.ts';
import { compareWithExpected, type Verdict } from '../plan/next-step.ts';
import type { ExpectedState, RestoreRecord } from '../plan/record.ts';
import { withSandbox } from './choose-sandbox.ts';
import { failedWith, StepError, type Volume } from './ports.ts';
import { copyOriginal, findUnrecordedSource } from './read-again.ts';
import type { Session } from './session.ts';
import { testRestoreSource } from './source.ts';

export type Unverified = 'compacted' | 'incomplete' | 'unrecorded' | 'no-login';

/**
 * Returns the expected state if every member matches it, or else the reason why the restore can't be verified. Throws
 * if a member has different data.
 */
export async function verifyRestore(session: Session, record: RestoreRecord): Promise<ExpectedState | Unverified> {
  const { ports, etcd } = session;
  const [first = ''] = etcd.pods;
  if (record.proof?.hash === null) return checkWithoutLogin(session, record);
  ports.say('Waiting until etcd accepts a write');
  await retry(session, first, (volume) => volume.testWrite(record.id));
  const expected = record.proof ?? (await rebuildExpectedState(session, record, first));
  if (expected === null) return 'unrecorded';
  return compareMembers(session, record, expected);
}

async function compareMembers(
  session: Session,
  record: RestoreRecord,
  expected: ExpectedState,
): Promise<ExpectedState | Unverified> {
  const { ports, etcd } = session;
  ports.say('Comparing each member with the source');
  const fingerprints = await Promise.all(
    etcd.pods.map((pod) => retry(session, pod, (volume) => volume.readFingerprint(expected))),
  );
  const clusterId = record.newClusterId ?? fingerprints[0]?.clusterId;
  const verdicts = fingerprints.map((fingerprint) => compareWithExpected(fingerprint, expected, clusterId));
  if (verdicts.every((verdict) => verdict === 'proved')) return record.mayLackWrites ? 'incomplete' : expected;
  // An expected state that was rebuilt after the restore may itself be wrong, so a mismatch is not a failure.
  if (record.proof === undefined) return 'unrecorded';
  const faults = verdicts.flatMap((verdict, index) =>
    FAULTS[verdict] === null ? [] : `${etcd.pods[index]} ${FAULTS[verdict]}`,
  );
  return faults.length === 0 ? 'compacted' : failWith(faults);
}

/** Without credentials the keys can't be read, so this checks only the quorum and the cluster ID in each WAL. */
async function checkWithoutLogin(session: Session, { newClusterId }: RestoreRecord): Promise<Unverified> {
  session.ports.say('Waiting until each member has a quorum');
  const faults = session.etcd.pods.map((pod) =>
    retry(session, pod, async (volume) => {
      if (!(await volume.hasQuorum())) throw new ExpectedError('it has no quorum');
      const clusterId = (await volume.readWal(volume.settings.layout.wal))?.clusterId ?? newClusterId;
      return clusterId === newClusterId ? [] : [`${pod} ${FAULTS['other-cluster']}`];
    }),
  );
  const found = (await Promise.all(faults)).flat();
  return found.length === 0 ? 'no-login' : failWith(found);
}

function failWith(faults: readonly string[]): never {
  throw new ExpectedError(
    `NOT restored: ${faults.join('; ')}.\nA start script may have replaced the data. Turn that off, run --undo, and restore again`,
  );
}

const FAULTS: Readonly<Record<Verdict, string | null>> = {
  proved: null,
  compacted: null,
  'other-cluster': 'belongs to another cluster than the restored one',
  'other-data': 'has other data than the source',
};

/**
 * Repeats the test restore, for a record that lacks the expected state. Such a restore has marked the members as
 * compacted up to the bumped revision, so their compacted revision is the one to bump to.
 */
async function rebuildExpectedState(
  session: Session,
  record: RestoreRecord,
  pod: string,
): Promise<ExpectedState | null> {
  if ((await withSandbox(session, [], () => Promise.resolve(true))) === null) return null;
  const file =
    (await findUnrecordedSource(session, record)) ?? (await copyOriginal(session, record.source, record.id))?.file;
  if (file === undefined) return null;
  return testRestoreSource(session, file, await retry(session, pod, (volume) => volume.readCompaction()));
}

/** Retries a step until it succeeds or times out. It waits for the member to start, even if that is in a new pod. */
async function retry<T>(session: Session, pod: string, step: (volume: Volume) => Promise<T>): Promise<T> {
  const { ports, request } = session;
  const endMs = ports.now() + request.timeoutMs;
  let failure: unknown = 'its etcd does not run';
  for (let isGone = false; ports.now() < endMs; await ports.sleep(1_000)) {
    const members = await session.readMembers();
    for (const member of members) checkMemory(session, member);
    const member = members.find((other) => other.name === pod && getState(other) === 'Running' && isRunning(other));
    if (member === undefined) continue;
    try {
      if (isGone || member.uid !== session.getVolume(pod).member.uid) await reopen(session, member);
      return await step(session.getVolume(pod));
    } catch (error) {
      if (failedWith(error, 'login')) throw error;
      isGone = failedWith(error, 'gone');
      if (isGone) ports.say(getErrorMessage(error));
      failure = error;
    }
  }
  throw new ExpectedError(
    `${pod} is not ready: ${getErrorMessage(failure)}. See: ${request.kubectl} logs ${pod} -c ${session.etcd.container}`,
  );
}

async function reopen(session: Session, member: Member): Promise<void> {
  const opened = await session.ports.openVolume(session.etcd, member);
  session.volumes = session.volumes.map((volume) =>
    volume.pod === member.name ? opened.withLayout(volume.settings.layout) : volume,
  );
}

/** Only a new OOM kill counts, because a member that was killed before the restore may run fine on the new data. */
function checkMemory({ restartsAtStart }: Session, member: Member): void {
  const { restartCount = 0, state = {}, lastState = {} } = getStatus(member) ?? {};
  const isKilled =
    !isRunning(member) && [state, lastState].some(({ terminated }) => terminated?.reason === 'OOMKilled');
  if (isKilled && restartCount > (restartsAtStart.get(member.uid) ?? -1)) {
    throw new StepError('gone', `${member.name} was killed for memory. Raise its limit`);
  }
}
