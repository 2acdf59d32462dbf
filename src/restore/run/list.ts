/* The listing, and what a run says when it can't open every volume. */
import { ExpectedError } from '../../text/error.ts';
import { findRestoreToUndo } from '../plan/next-step.ts';
import { formatRecovery, type Recovery } from '../plan/recovery-steps.ts';
import { refuse } from '../plan/refusals.ts';
import { formatDoubts, listDoubts, recommendSource, type Contents } from '../plan/source.ts';
import { askMember } from './ask.ts';
import type { Session } from './session.ts';
import { surveyVolumes, type Survey } from './survey.ts';

export async function list(session: Session): Promise<void> {
  await session.openVolumes();
  const { ports, request, unreachable } = session;
  const survey = await surveyVolumes(session);
  const { volumes } = survey;
  const failed = volumes.filter(({ problem }) => problem?.kind === 'tool-failed').map(({ name }) => name);
  if (unreachable.length > 0) {
    const survivor = findSurvivor(volumes);
    ports.say(`\n${formatRecovery(planRecovery(session, volumes, survivor, listSourceOptions(survivor)), request)}`);
  }
  if (failed.length > 0) {
    throw new ExpectedError(`it failed to read ${failed.join(', ')}, so it can't tell which volume has the most data`);
  }
  if (unreachable.length === 0) recommend(session, survey);
}

function recommend({ ports }: Session, { volumes, claimsWithoutPod }: Survey): void {
  const isPartial = volumes.some(({ problem }) => problem?.kind === 'untried');
  if (isPartial) ports.say('Some volumes were not read. A restore compares them once the members are stopped.');
  const best = recommendSource(volumes);
  if (best === undefined) {
    if (!isPartial) ports.say('No volume has intact data that can be read. Restore with --snapshot FILE.');
    return;
  }
  ports.say(
    `Of the volumes that can be read, ${best.name} has the most data. To restore from it, add: --from ${best.name}`,
  );
  const doubts = listDoubts(best, volumes, claimsWithoutPod);
  if (doubts.length > 0) ports.say(formatDoubts(doubts));
}

/** A volume that we have failed to read may have data, too. */
function findSurvivor(volumes: readonly Contents[]): string | null {
  const unread = volumes.find(({ problem }) => problem?.kind === 'untried' || problem?.kind === 'tool-failed');
  return (recommendSource(volumes) ?? unread)?.name ?? null;
}

/** Opens the volumes of all members, or refuses with the steps that give each a running pod. */
export async function openAllVolumes(session: Session): Promise<void> {
  await session.openVolumes();
  const { unreachable, volumes, request } = session;
  if (unreachable.length === 0) return;
  const replaced = unreachable.filter(({ deadClaims }) => deadClaims.length > 0).map(({ pod }) => pod);
  const isFinished = session.lock.record === null;
  if (request.task.kind === 'undo' && isFinished) await checkOriginalsInReach(session, replaced);
  const asked = await Promise.all(
    volumes.map(async (volume): Promise<Contents> => {
      const { answer, hasLeader } = await askMember(session, volume);
      return { ...(answer ?? { problem: { kind: 'untried' } }), name: volume.pod, hasLeader };
    }),
  );
  const pod = session.sourcePod;
  const survivor = volumes.find((volume) => volume.pod === pod)?.pod ?? findSurvivor(asked);
  const isSourceLost = isFinished && replaced.some((name) => name === pod);
  const next = isSourceLost ? listSourceOptions(survivor) : listOwnOptions(session, pod);
  const recovery = planRecovery(session, asked, survivor, next);
  // An unfinished restore has to be finished, even if most members already run on its data.
  refuse({ kind: 'unreachable', ...recovery, hasQuorum: recovery.hasQuorum && isFinished });
}

/** A finished restore is undone on all volumes or on none, so a new volume would not help. */
async function checkOriginalsInReach(session: Session, pods: readonly string[]): Promise<void> {
  if (pods.length === 0) return;
  const id = findRestoreToUndo(null, await session.listFolders(), session.request.force);
  refuse({ kind: 'originals-missing', id, pods, isForcible: false });
}

function listSourceOptions(survivor: string | null): readonly string[] {
  return survivor === null ? ['--snapshot', 'FILE'] : ['--from', survivor];
}

function listOwnOptions({ request: { snapshot } }: Session, pod: string | null): readonly string[] {
  if (pod !== null) return ['--from', pod];
  return snapshot === null ? ['--undo'] : ['--snapshot', snapshot.path];
}

function planRecovery(
  session: Session,
  volumes: readonly Contents[],
  survivor: string | null,
  nextOptions: readonly string[],
): Recovery {
  const { unreachable, etcd, request } = session;
  return {
    unreachable,
    isParallel: etcd.isParallel,
    hasQuorum: volumes.some(({ hasLeader }) => hasLeader),
    survivor: survivor === null ? null : { pod: survivor, file: session.getFileName(survivor, request.run, 'db') },
    nextOptions,
  };
}
