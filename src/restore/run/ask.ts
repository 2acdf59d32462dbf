/* Queries the running members. Nothing here reads their files. */
import { isReady, isRunning, type Member } from '../plan/members.ts';
import { refuse } from '../plan/refusals.ts';
import type { Reply, Volume } from './ports.ts';
import type { Session } from './session.ts';

export interface MemberReply extends Reply {
  readonly hasLeader: boolean;
  /** True if the member may be serving clients, whether or not it answers us. */
  readonly mayServe: boolean;
}

export const NO_REPLY: Reply = { answer: null, loginProblem: null };

export async function askMember(session: Session, volume: Volume): Promise<MemberReply> {
  const member = (await session.readMembers()).find(({ name }) => name === volume.pod) ?? volume.member;
  let reply = NO_REPLY;
  for (const seconds of listTimeouts(member)) {
    reply = await volume.ask(seconds);
    if (reply.answer !== null || reply.loginProblem !== null) break;
  }
  const { answer, loginProblem } = reply;
  const hasLeader = answer?.hasLeader ?? (loginProblem !== null && (await volume.hasQuorum()));
  return { ...reply, hasLeader, mayServe: answer !== null || loginProblem !== null || isReady(member) };
}

/** A Ready member that doesn't respond in time is probably just busy, so it gets a second, longer attempt. */
function listTimeouts(member: Member): readonly number[] {
  if (!isRunning(member)) return [1];
  return isReady(member) ? [5, 20] : [5];
}

/**
 * Whether a member whose files keep changing must be read before the stop. It can wait if the member serves no clients,
 * or if we can't take a snapshot because root has no password.
 */
export function mustBeReadNow({ mayServe, loginProblem }: MemberReply): boolean {
  return mayServe && loginProblem?.kind !== 'certificate-only';
}

/**
 * Refuses missing or wrong credentials early. They would make the command fail later, or make healthy members look
 * unresponsive.
 */
export function checkLogin({ request: { task }, sourcePod }: Session, pod: string, { loginProblem }: Reply): void {
  if (loginProblem === null || loginProblem.kind === 'certificate-only') return;
  const { kind, detail } = loginProblem;
  // A restore needs only the source to accept the password. The other members may have a different password than a
  // snapshot has, or may belong to another cluster.
  const isSource = pod === sourcePod;
  if (kind === 'rejected' && (isSource || task.kind !== 'restore')) refuse({ kind: 'wrong-login', pod, detail });
  if (isSource) refuse({ kind: 'needs-login', source: pod, detail });
}
