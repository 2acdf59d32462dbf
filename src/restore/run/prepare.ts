/* Checks the source and asks the user, while etcd is still untouched. */
import { getSourcePod } from '../plan/next-step.ts';
import type { Proof, RestoreRecord, Taken } from '../plan/record.ts';
import { refuse } from '../plan/refusals.ts';
import {
  formatDoubts,
  formatKeys,
  formatProblem,
  getCommitted,
  hasData,
  isCorrupt,
  listDoubts,
  type Contents,
} from '../plan/source.ts';
import { failedWith, type LocalFile, type Trials } from './ports.ts';
import { copyMember, keepCopy, type Copy, type Survey } from './read.ts';
import type { Session } from './session.ts';

/** Puts the new revision above each that a client may have seen, so that watches start anew. */
const REVISION_MARGIN = 1_000_000_000;

/** Returns the record of a new restore. Without a place for trials it has no proof yet. */
export async function prepare(session: Session, source: string, survey: Survey): Promise<RestoreRecord> {
  const { request } = session;
  const trials = await session.findTrials();
  const contents = await checkSource(session, source, survey, trials);
  const copy = await copySource(session, source);
  const file = copy?.file ?? session.givenSnapshot;
  const proof =
    trials && file && (await proveSource(session, trials, file, getNewRevision([contents, ...survey.volumes])));
  const latest = { ...contents, ...copy?.contents };
  await confirmRestore(session, latest, proof);
  if (copy !== null) await keepCopy(session, copy, session.getFileName(source, request.run, 'db'));
  return {
    phase: 'swap',
    id: request.run,
    source,
    oldClusterId: latest.clusterId,
    followsLeader: mayFollowLeader(contents, copy, survey),
    corruptPods: survey.volumes.filter((volume) => isCorrupt(volume, survey.volumes)).map(({ name }) => name),
    needsComparison: trials === null || survey.volumes.some(({ problem }) => problem?.kind === 'untried'),
    taken: toTaken(copy, file),
    proof: proof ?? undefined,
  };
}

/** A source that runs and could not be read may follow the leader that the others name. */
function mayFollowLeader(source: Contents, copy: Copy | null, { volumes }: Survey): boolean {
  const isUnread = source.problem?.kind === 'untried' && volumes.includes(source);
  return [source, copy?.contents, ...(isUnread ? volumes : [])].some((contents) => contents?.hasLeader);
}

async function copySource(session: Session, source: string): Promise<Copy | null> {
  const pod = getSourcePod(source);
  const copy = pod === null ? null : await copyMember(session, session.getVolume(pod));
  if (copy !== null) checkHasData(copy.contents);
  return copy;
}

/** Describes a member's copy, or else a file. No write comes too late for a file. */
export function toTaken(copy: Copy | null, file: LocalFile | null): Taken | undefined {
  if (copy !== null)
    return {
      sha256: copy.file.sha256,
      revision: getCommitted(copy.contents),
      commit: copy.commit,
      lastEntry: copy.lastEntry,
    };
  return file === null
    ? undefined
    : { sha256: file.sha256, revision: 0, commit: Number.MAX_SAFE_INTEGER, lastEntry: null };
}

export function getNewRevision(all: readonly Contents[]): number {
  return Math.max(...all.map(({ revision = 0 }) => revision)) + REVISION_MARGIN;
}

/** Refuses a source without data, and one in doubt unless the user forces it. Returns what the source holds. */
export async function checkSource(
  session: Session,
  source: string,
  survey: Survey,
  trials: Trials | null,
): Promise<Contents> {
  const { snapshot, force } = session.request;
  const contents = survey.volumes.find(({ name }) => name === source) ?? (await examineSnapshot(session, trials));
  checkHasData(contents);
  const doubts = listDoubts(contents, survey.volumes, survey.claimsWithoutPod);
  if (snapshot?.format === 'database') doubts.unshift({ kind: 'no-checksum', name: snapshot.path });
  if (doubts.length > 0) session.ports.say(formatDoubts(doubts));
  return doubts.length === 0 || force ? contents : refuse({ kind: 'doubts', doubts });
}

function checkHasData(contents: Contents): void {
  const { name, problem } = contents;
  if (problem?.kind === 'tool-failed') throw new Error(`${name}: ${formatProblem(problem)}`);
  if (problem?.kind !== 'untried' && !hasData(contents)) refuse({ kind: 'no-data', source: name });
}

async function examineSnapshot(session: Session, trials: Trials | null): Promise<Contents> {
  const { snapshot } = session.request;
  const name = getSourceName(session);
  if (trials === null || snapshot === null) return { name, problem: { kind: 'untried' } };
  session.ports.say(`Reading ${name}`);
  const blame = (error: unknown) => blameSource(name, error);
  if (snapshot.format !== 'archive') {
    await trials.load(snapshot);
    return { ...(await trials.examine().catch(blame)), name };
  }
  const replayed = await trials.replay(snapshot).catch(blame);
  const contents = { ...(await trials.examine().catch(blame)), name };
  session.givenSnapshot ??= await trials.save();
  return replayed === null ? { ...contents, problem: { kind: 'bad-wal' } } : contents;
}

export async function proveSource(session: Session, trials: Trials, file: LocalFile, revision: number): Promise<Proof> {
  session.ports.say('Restoring the source on trial');
  await trials.load(file);
  return trials.prove(revision).catch((error: unknown) => blameSource(getSourceName(session), error));
}

function getSourceName({ request: { snapshot, task } }: Session): string {
  return snapshot?.path ?? (task.kind === 'restore' ? task.source : '');
}

function blameSource(source: string, error: unknown): never {
  if (failedWith(error, 'login')) refuse({ kind: 'needs-login', source, detail: error.message });
  if (failedWith(error, 'damaged')) refuse({ kind: 'bad-source', source, detail: error.message });
  throw error;
}

async function confirmRestore(
  session: Session,
  { name, revision, hasLeader }: Contents,
  proof: Proof | null,
): Promise<void> {
  const { ports } = session;
  const data =
    proof === null
      ? `data of ${name}. It is tried after the stop`
      : `${formatKeys(proof.keys)} of ${name} at revision ${revision}`;
  ports.say(`All members will be stopped, and get the ${data}.`);
  const writes = hasLeader ? 'Writes that its cluster takes until the stop are kept' : 'etcd loses all later writes';
  ports.say(`${writes}. What the volumes hold now is moved aside, and --undo brings it back.`);
  await session.confirm();
}
