/* Compares the running members with the trial restore of the source. */
import { getErrorMessage } from '../../text/error.ts';
import { getState, getStatus, isRunning, type Member } from '../plan/members.ts';
import { compareWithProof, type Verdict } from '../plan/next-step.ts';
import type { Proof, RestoreRecord } from '../plan/record.ts';
import { failedWith, StepError, type Volume } from './ports.ts';
import { proveSource } from './prepare.ts';
import { copyOriginal, findUnrecordedSource } from './read-again.ts';
import type { Session } from './session.ts';

/** Returns the proof that each member has met, or why that can't be known any more. Throws if a member has other data. */
export async function prove(
  session: Session,
  record: RestoreRecord,
): Promise<Proof | 'compacted' | 'incomplete' | 'unrecorded'> {
  const { ports, etcd } = session;
  const [first = ''] = etcd.pods;
  ports.say('Waiting until etcd takes a write');
  await retry(session, first, (volume) => volume.testWrite(record.id));
  const proof = record.proof ?? (await rebuildProof(session, record, first));
  if (proof === null) return 'unrecorded';
  ports.say('Comparing each member with the source');
  const fingerprints = await Promise.all(
    etcd.pods.map((pod) => retry(session, pod, (volume) => volume.readFingerprint(proof))),
  );
  const clusterId = record.newClusterId ?? fingerprints[0]?.clusterId;
  const verdicts = fingerprints.map((fingerprint) => compareWithProof(fingerprint, proof, clusterId));
  if (verdicts.every((verdict) => verdict === 'proved')) return record.mayLackWrites ? 'incomplete' : proof;
  // A proof that was made afterwards may itself be wrong.
  if (record.proof === undefined) return 'unrecorded';
  const faults = verdicts.flatMap((verdict, index) =>
    FAULTS[verdict] === null ? [] : `${etcd.pods[index]} ${FAULTS[verdict]}`,
  );
  if (faults.length === 0) return 'compacted';
  throw new Error(
    `NOT restored: ${faults.join('; ')}.\nA start script may have replaced the data. Turn that off, run --undo, and restore again`,
  );
}

const FAULTS: Readonly<Record<Verdict, string | null>> = {
  proved: null,
  compacted: null,
  'other-cluster': 'belongs to another cluster than the restored one',
  'other-data': 'has other data than the source',
};

/** Version 0.3.1 recorded no proof. Its bump shows in the members, which it marked as compacted up to there. */
async function rebuildProof(session: Session, record: RestoreRecord, pod: string): Promise<Proof | null> {
  const trials = await session.findTrials();
  if (trials === null) return null;
  const file =
    (await findUnrecordedSource(session, record)) ?? (await copyOriginal(session, record.source, record.id))?.file;
  if (file === undefined) return null;
  return proveSource(session, trials, file, await retry(session, pod, (volume) => volume.readCompaction()));
}

/** Tries a step until the member has started, also if it does so in a new pod. */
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
  throw new Error(
    `${pod} is not ready: ${getErrorMessage(failure)}. See: ${request.kubectl} logs ${pod} -c ${session.etcd.container}`,
  );
}

async function reopen(session: Session, member: Member): Promise<void> {
  const opened = await session.ports.openVolume(session.etcd, member);
  session.volumes = session.volumes.map((volume) => (volume.pod === member.name ? opened : volume));
}

/** A member that was killed for memory before the restore may do well now, so only a new kill counts. */
function checkMemory({ restartsAtStart }: Session, member: Member): void {
  const { restartCount = 0, state = {}, lastState = {} } = getStatus(member) ?? {};
  const isKilled =
    !isRunning(member) && [state, lastState].some(({ terminated }) => terminated?.reason === 'OOMKilled');
  if (isKilled && restartCount > (restartsAtStart.get(member.uid) ?? -1)) {
    throw new StepError('gone', `${member.name} was killed for memory. Raise its limit`);
  }
}
