import type { IMember, IRangeResponse, IStatusResponse } from 'etcd3';
import type {
  Answer,
  ListedMember,
  SilentAnswer,
  StatusAnswer,
  ProofAnswer,
} from '../decision/situation.ts';
import type { Authentication } from './authentication.ts';
import { noAnswerWithin, type Failure, type Outcome } from './failure.ts';
import { identityIn, listIn, statusIn, WITHOUT_ID } from './member-answer.ts';
import type { MemberRequest, MemberConnection, RequestWindow } from './member-connection.ts';

/** Answered by the member alone, whether or not there is a quorum. */
export const STATUS: MemberRequest<IStatusResponse> = {
  method: 'Status',
  send: (client, options) => client.maintenance.status(options),
};

/** The member's own list: from 3.5 on a linearizable one could be had, which needs a quorum. */
const MEMBER_LIST: MemberRequest<readonly IMember[]> = {
  method: 'MemberList',
  send: async (client, options) => (await client.cluster.memberList({}, options)).members,
};

// Counts a key that need not exist, so that nothing of the data is read.
const READ = { key: Buffer.from('etcd-guard'), count_only: true, limit: 1 };

/** A linearizable read: the member has to confirm its read index with a quorum. */
export const LINEARIZABLE_READ: MemberRequest<IRangeResponse> = {
  method: 'Range',
  send: (client, options) => client.kv.range(READ, options),
};

type Connection = Pick<MemberConnection, 'request' | 'resolving' | 'discard'>;

/** What the members of one round have in common. */
export interface RoundContext {
  readonly authentication: Authentication;
  readonly window: RequestWindow;
  /** The time that each member has, and what resolves when it has passed. */
  readonly withinMs: number;
  readonly timeUp: Promise<void>;
}

/** What a round asks of each member, and what it makes of what that has said. */
export interface Question<Said, A> {
  readonly unheard: () => Said;
  /** Fills in `said` as answers come. */
  readonly ask: (connection: Connection, said: Said, context: RoundContext) => Promise<unknown>;
  /** Makes the answer of whatever has come within that many milliseconds. */
  readonly answerOf: (said: Said, withinMs: number, connection: Connection) => A;
  readonly isSilent: (said: Said) => boolean;
  /** Of one that has said nothing, for this reason. */
  readonly silent: (cause: string) => A;
}

/** Gives what one member has said when it has no more to say, or when the round's time is up. */
export async function askMember<Said, A>(
  { unheard, ask, answerOf, isSilent }: Question<Said, A>,
  connection: Connection,
  context: RoundContext,
): Promise<A> {
  const said = unheard();
  const isLate = await Promise.race([
    ask(connection, said, context).then(() => false),
    context.timeUp.then(() => true),
  ]);
  // Its requests end at this moment too, but the next round must not be sent over the same connection.
  if (isLate && isSilent(said)) connection.discard();
  return answerOf(said, context.withinMs, connection);
}

interface Asked {
  /** Still without its list. */
  status: Outcome<StatusAnswer> | null;
  list: Outcome<readonly ListedMember[] | null> | null;
  /** It refused, and the request is being tried again. */
  refusal: Failure | null;
}

/** Status and MemberList, side by side. Answers are read as they come, while others are still waited for. */
export const ASK: Question<Asked, Answer> = {
  unheard: () => ({ status: null, list: null, refusal: null }),
  async ask(connection, said, { authentication, window }) {
    const note = (failure: Failure): void => {
      said.refusal = failure;
    };
    await Promise.all([
      authentication.request(connection, STATUS, window, note).then((outcome) => {
        const value = outcome.ok ? statusIn(outcome.value) : null;
        const failure = outcome.ok ? WITHOUT_ID : outcome.failure;
        said.status = value === null ? { ok: false, failure } : { ok: true, value };
        return null;
      }),
      authentication.request(connection, MEMBER_LIST, window, note).then((outcome) => {
        said.list = outcome.ok ? { ok: true, value: listIn(outcome.value) } : outcome;
        return null;
      }),
    ]);
  },
  answerOf(said, withinMs, connection) {
    const { status, list } = said;
    if (status?.ok) return { ...status.value, list: list?.ok ? list.value : null };
    if (status?.failure.kind === 'refused') return { kind: 'refused', cause: status.failure.words };
    const silent = silence(connection, status?.failure, withinMs);
    const heard = heardOtherwise(said);
    return heard === null ? silent : { kind: 'refused', cause: `${heard}; then ${silent.cause}` };
  },
  isSilent: ({ status }) => status === null,
  silent: (cause) => ({ kind: 'silent', cause }),
};

/** What it said beside its Status: a member that said anything is not silent. */
function heardOtherwise({ refusal, list }: Asked): string | null {
  if (refusal !== null) return refusal.words;
  if (list?.ok) return list.value === null ? null : 'it told its member list';
  return list?.failure.kind === 'refused' ? list.failure.words : null;
}

function silence(
  { resolving }: Connection,
  failure: Failure | undefined,
  withinMs: number,
): SilentAnswer {
  if (failure?.kind === 'unreachable') return { kind: 'silent', cause: failure.words };
  const words = noAnswerWithin(withinMs);
  const cause = resolving ? `name did not resolve: ${words}` : words;
  return { kind: 'silent', cause, timedOut: true };
}

interface Proving {
  read: Outcome<IRangeResponse> | null;
  /** Who it is and whom it names; null: it did not say. */
  after: Outcome<ProofAnswer['after']> | null;
}

/** A linearizable read that the member serves itself, then its Status. */
export const PROOF: Question<Proving, ProofAnswer> = {
  unheard: () => ({ read: null, after: null }),
  async ask(connection, said, { authentication, window }) {
    // Without a token: none can have expired, and etcd's complaint comes after the read index.
    said.read = await connection.request(LINEARIZABLE_READ, window, null);
    if (!served(said.read)) return;
    const after = await authentication.request(connection, STATUS, window, () => undefined);
    said.after = after.ok ? { ok: true, value: identityIn(after.value) } : after;
  },
  answerOf({ read, after }, withinMs) {
    if (read === null || !served(read)) {
      return { served: false, after: null, cause: `linearizable read: ${causeOf(read, withinMs)}` };
    }
    if (after?.ok !== true) {
      return { served: true, after: null, cause: `Status: ${causeOf(after, withinMs)}` };
    }
    const { value } = after;
    return { served: true, after: value, cause: value === null ? WITHOUT_ID.words : null };
  },
  isSilent: ({ after }) => after === null,
  silent: (cause) => ({ served: false, after: null, cause }),
};

// etcd checks rights once the read index is confirmed; any other error may have come before.
const AFTER_READ_INDEX: ReadonlySet<string> = new Set([
  'permission denied',
  'user name is empty',
  // Users or roles were changed meanwhile; the second is how 3.4.0 to 3.4.18 and 3.5.0 and 3.5.1 say it.
  'revision of auth store is old',
  'auth: revision in header is old',
]);

function served(read: Outcome<IRangeResponse>): boolean {
  return read.ok || (read.failure.kind === 'refused' && AFTER_READ_INDEX.has(read.failure.words));
}

function causeOf(outcome: Outcome<unknown> | null, withinMs: number): string {
  if (outcome?.ok !== false || outcome.failure.kind === 'timeout') return noAnswerWithin(withinMs);
  return outcome.failure.words;
}
