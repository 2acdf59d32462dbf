/* Reads what each volume holds, for the listing and for a restore. Nothing here changes a member or its data. */
import { formatTable } from '../../cli/table.ts';
import { listClaimsWithoutPod } from '../plan/members.ts';
import { formatCause } from '../plan/recovery-steps.ts';
import { formatProblem, hasData, isCorrupt, type Contents } from '../plan/source.ts';
import type { Unreachable } from '../plan/unreachable.ts';
import { askMember, checkLogin, mustBeReadNow, type MemberReply } from './ask.ts';
import type { Volume } from './ports.ts';
import { readFiles } from './replay.ts';
import type { Session } from './session.ts';

export interface Survey {
  readonly volumes: readonly Contents[];
  readonly claimsWithoutPod: readonly string[];
}

/** Queries the members that respond. For the other members, reads a copy of their files. */
export async function surveyVolumes(session: Session): Promise<Survey> {
  const { ports, etcd } = session;
  const [replies, claims, seen] = await Promise.all([
    Promise.all(session.volumes.map(async (volume) => ({ volume, reply: await askMember(session, volume) }))),
    ports.kubernetes.listClaims(),
    // The indexes that etcd-guard has seen are only additional evidence, and it need not be installed.
    ports.kubernetes.readSeenIndexes().catch(() => null),
  ]);
  for (const { volume, reply } of replies) checkLogin(session, volume.pod, reply);
  const postponed = await listPostponed(
    session,
    replies.map(({ reply }) => reply),
  );
  const read = new Map<string, Contents>();
  for (const { volume, reply } of session.sortSourceLast(replies, ({ volume: { pod } }) => pod)) {
    const claim = claims.find(({ metadata }) => metadata?.name === `${etcd.volumes[0]}-${volume.pod}`);
    const contents = postponed.includes(volume.pod) ? UNTRIED : await readVolume(session, volume, reply);
    read.set(volume.pod, { ...contents, name: volume.pod, seenIndex: seen?.get(claim?.metadata?.uid ?? '') });
  }
  const volumes = session.volumes.flatMap(({ pod }) => read.get(pod) ?? []);
  ports.say(formatVolumes(volumes, session.unreachable));
  return { volumes, claimsWithoutPod: listClaimsWithoutPod(etcd, claims) };
}

/**
 * Lists the pods to read only after the stop. If no member is serving clients, the stop causes no further downtime, and
 * the files can then be read in their own pods, without a transfer.
 */
async function listPostponed(session: Session, replies: readonly MemberReply[]): Promise<readonly string[]> {
  const willStop = session.request.task.kind === 'restore' && session.unreachable.length === 0;
  return willStop && !replies.some(({ mayServe }) => mayServe) ? session.listRunning() : [];
}

const UNTRIED = { problem: { kind: 'untried' } } as const;

async function readVolume(session: Session, volume: Volume, reply: MemberReply): Promise<Omit<Contents, 'name'>> {
  const { answer, loginProblem, hasLeader } = reply;
  if (answer !== null) return answer;
  if (loginProblem?.kind === 'missing')
    session.ports.say(`${volume.pod} requires authentication. With --password-file, its files need not be copied.`);
  return {
    ...(await readFiles(session, volume, volume.settings.layout, mustBeReadNow(reply))),
    ...(hasLeader && { hasLeader }),
  };
}

const COLUMNS = ['POD', 'REVISION', 'KEYS', 'CLUSTER', 'RAFT INDEX SEEN', 'NOTE'].map((title) => ({ title }));

export function formatVolumes(volumes: readonly Contents[], unreachable: readonly Unreachable[] = []): string {
  const rows = volumes.map((volume) => {
    const { name, revision, keys, clusterId, seenIndex, problem } = volume;
    const notes = isCorrupt(volume, volumes) ? ['a CORRUPT alarm names it'] : [];
    if (problem !== undefined) notes.push(formatProblem(problem));
    else if (!hasData(volume)) notes.push('empty');
    return [...[name, revision, keys, clusterId, seenIndex].map((cell) => String(cell ?? '-')), notes.join('; ')];
  });
  const unread = unreachable.map(({ pod, cause }) => [pod, '-', '-', '-', '-', `not read: ${formatCause(cause)}`]);
  return formatTable(COLUMNS, [...rows, ...unread]).trimEnd();
}
