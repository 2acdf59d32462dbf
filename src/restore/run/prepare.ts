/* Checks the source and asks the user, while etcd is still untouched. */
import { estimateUsedBytes } from '../plan/capacity.ts';
import type { RestoreRecord } from '../plan/record.ts';
import { getCommitted, isCorrupt, type Contents } from '../plan/source.ts';
import { askMember, mustBeReadNow } from './ask.ts';
import { checkFreeSpace, checkMembership, checkSourceSize } from './checks.ts';
import { confirmRestore } from './confirm.ts';
import { failedWith, type LocalFile, type Volume } from './ports.ts';
import { copyMember, explainChange, hasUnappliedWrites, keepCopy } from './save.ts';
import type { Copy, Session } from './session.ts';
import { checkHasData, checkSource, getNewRevision, testRestoreSource, toTaken } from './source.ts';
import { surveyVolumes, type Survey } from './survey.ts';

export interface Prepared {
  /** Has no expected state (`proof`) yet if no sandbox is available, or if the source is copied after the stop. */
  readonly record: RestoreRecord;
  readonly survey: Survey;
}

export async function prepare(session: Session, source: string): Promise<Prepared> {
  const { request } = session;
  const member = session.volumes.find(({ pod }) => pod === source);
  const fileBytes = await measureSource(session, member);
  await checkFreeSpace(session, estimateUsedBytes(fileBytes));
  const survey = await surveyVolumes(session);
  const contents = await checkSource(session, source, survey);
  const quotaWarning = checkSourceSize(session, contents, fileBytes);
  const oldMembers = await checkMembership(session, contents, survey.volumes);
  const copy = await copySource(session, member, contents);
  const file = copy?.file ?? session.givenSnapshot;
  const revision = getNewRevision([contents, ...survey.volumes]);
  const expected = file && (await testRestoreSource(session, file, revision));
  const latest = { ...contents, ...copy?.contents };
  const record: RestoreRecord = {
    phase: 'swap',
    id: request.run,
    source,
    sourcePath: request.snapshot?.path,
    oldClusterId: latest.clusterId,
    oldMembers,
    followsLeader: mayFollowLeader(contents, copy, survey),
    corruptPods: survey.volumes.filter((volume) => isCorrupt(volume, survey.volumes)).map(({ name }) => name),
    needsComparison: expected === null || survey.volumes.some(({ problem }) => problem?.kind === 'untried'),
    seen: await readProgress(member, contents, copy),
    taken: toTaken(copy, file),
    proof: expected ?? undefined,
  };
  // Check again: the size is now known more exactly, and the members may have used more space meanwhile.
  const sourceBytes = getSourceBytes(file, latest, fileBytes);
  await checkFreeSpace(session, sourceBytes);
  await confirmRestore(session, { record, source: latest, file, sourceBytes, quotaWarning });
  if (copy !== null) await keepCopy(session, copy, session.getFileName(source, request.run, 'db'));
  return { record, survey };
}

/** Returns the size of the source's database file, or 0 for an archive that has not been replayed yet. */
async function measureSource({ givenSnapshot }: Session, member: Volume | undefined): Promise<number> {
  return givenSnapshot?.bytes ?? (await member?.measureDatabase()) ?? 0;
}

function getSourceBytes(snapshot: LocalFile | null, { bytes }: Contents, fileBytes: number): number {
  return snapshot?.bytes ?? bytes ?? fileBytes;
}

/** If the source member is running but could not be read, assume that it follows any leader that the others report. */
function mayFollowLeader(source: Contents, copy: Copy | null, { volumes }: Survey): boolean {
  const isUnread = source.problem?.kind === 'untried' && volumes.includes(source);
  return [source, copy?.contents, ...(isUnread ? volumes : [])].some((contents) => contents?.hasLeader);
}

/** Copies the source member. Returns null if the copy has to wait for the stop, or would have to be repeated then. */
async function copySource(session: Session, volume: Volume | undefined, { problem }: Contents): Promise<Copy | null> {
  if (volume === undefined || problem?.kind === 'untried') return null;
  const reply = await askMember(session, volume);
  if (await hasUnappliedWrites(volume, reply)) return null;
  const copy = await copyMember(session, volume, reply).catch((error: unknown) => {
    if (!failedWith(error, 'changed')) throw error;
    if (mustBeReadNow(reply)) throw explainChange(error, reply);
    return null;
  });
  if (copy !== null) checkHasData(copy.contents);
  return copy;
}

/** Returns the current revision and commit index of a source member that is copied only after the stop. */
async function readProgress(
  volume: Volume | undefined,
  contents: Contents,
  copy: Copy | null,
): Promise<RestoreRecord['seen']> {
  if (volume === undefined || copy !== null) return undefined;
  const tail = await volume.readWal(volume.settings.layout.wal);
  return { revision: getCommitted(contents), commit: tail?.commit ?? 0 };
}
