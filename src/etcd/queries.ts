import type { IMember, IRangeResponse, IStatusResponse } from 'etcd3';
import type { Answer, ListedMember, SilentAnswer, StatusAnswer, ProofAnswer } from '../decision/situation.ts';
import type { Authentication } from './authentication.ts';
import { buildErrorFailure, getEtcdError, TIMED_OUT, toCause, type Failure, type Outcome } from './failure.ts';
import { parseIdentity, parseMemberList, parseStatus } from './member-answer.ts';
import type { MemberRequest, MemberConnection } from './member-connection.ts';
import type { Round } from './rounds.ts';
import type { Cause } from '../decision/cause.ts';

/** The member answers Status locally, with or without a quorum. */
export const STATUS: MemberRequest<IStatusResponse> = {
  method: 'Status',
  send: (client, options) => client.maintenance.status(options),
};

/** Reads the member's own copy of the list. The linearizable variant of etcd 3.5 and later would need a quorum. */
const MEMBER_LIST: MemberRequest<readonly IMember[]> = {
  method: 'MemberList',
  send: async (client, options) => (await client.cluster.memberList({}, options)).members,
};

// Only counts a key, which need not exist, so that no user data is read.
const RANGE_REQUEST = { key: Buffer.from('etcd-guard'), count_only: true, limit: 1 };

/** A linearizable read: the member has to confirm its read index with a quorum. */
export const LINEARIZABLE_READ: MemberRequest<IRangeResponse> = {
  method: 'Range',
  send: (client, options) => client.kv.range(RANGE_REQUEST, options),
};

type Connection = Pick<MemberConnection, 'request' | 'resolving' | 'discard'>;

export interface RoundContext extends Round {
  readonly authentication: Authentication;
}

/** Queries one member. `connection` is null if the member has no address yet. */
export type MemberQuery<A> = (connection: Connection | null, context: RoundContext) => Promise<A>;

const NO_ADDRESS: Cause = { kind: 'NoAddress' };
const NO_MEMBER_ID: Cause = { kind: 'NoMemberId' };

/** Resolves to true if the round times out before the requests have ended. */
function timesOut(requests: Promise<unknown>, { timeUp }: RoundContext): Promise<boolean> {
  return Promise.race([requests.then(() => false), timeUp.then(() => true)]);
}

/** The responses of a member so far. */
interface Responses {
  /** The Status response. Its `memberList` is still null, and is filled in from the MemberList response below. */
  status?: Outcome<StatusAnswer>;
  list?: Outcome<readonly ListedMember[] | null>;
  /** Set if the member rejected a request that is now being retried. */
  rejection?: Failure;
}

/** Sends Status and MemberList concurrently, and parses each response as soon as it arrives. */
export const askStatus: MemberQuery<Answer> = async (connection, context) => {
  if (connection === null) return { kind: 'silent', cause: NO_ADDRESS };
  const { authentication, window, timeoutMs } = context;
  const responses: Responses = {};
  const send = <T>(request: MemberRequest<T>) =>
    authentication.request(connection, request, window, (failure) => (responses.rejection = failure));
  const requests = Promise.all([
    send(STATUS).then((outcome) => (responses.status = toStatusOutcome(outcome))),
    send(MEMBER_LIST).then(
      (outcome) => (responses.list = outcome.ok ? { ok: true, value: parseMemberList(outcome.value) } : outcome),
    ),
  ]);
  // Drop the connection now. The timed-out request drops it too, but the next round might reuse the connection first.
  if ((await timesOut(requests, context)) && responses.status === undefined) connection.discard();
  return buildAnswer(responses, connection, timeoutMs);
};

/** Builds the member's answer from the responses that arrived within the timeout. */
function buildAnswer(responses: Responses, connection: Connection, timeoutMs: number): Answer {
  const { status, list } = responses;
  const memberList = list?.ok ? list.value : null;
  if (status?.ok) return { ...status.value, memberList };
  if (status?.failure.kind === 'error') return { kind: 'error', cause: status.failure.cause };
  const silentAnswer = buildSilentAnswer(connection, status?.failure, timeoutMs);
  // A member that responded at all is not silent.
  const first = findOtherError(responses);
  return first === null && memberList === null
    ? silentAnswer
    : { kind: 'error', cause: { kind: 'NoStatus', first, cause: silentAnswer.cause } };
}

function toStatusOutcome(outcome: Outcome<IStatusResponse>): Outcome<StatusAnswer> {
  if (!outcome.ok) return outcome;
  const value = parseStatus(outcome.value);
  return value === null ? { ok: false, failure: buildErrorFailure(NO_MEMBER_ID) } : { ok: true, value };
}

/** Returns the error that the member answered before its Status was due, or null if it answered none. */
function findOtherError({ rejection, list }: Responses): Cause | null {
  if (rejection !== undefined) return rejection.cause;
  return list?.ok === false && list.failure.kind === 'error' ? list.failure.cause : null;
}

function buildSilentAnswer({ resolving }: Connection, failure: Failure | undefined, timeoutMs: number): SilentAnswer {
  if (failure?.kind === 'unreachable') return { kind: 'silent', cause: failure.cause };
  const cause: Cause = { kind: resolving ? 'NameTimeout' : 'Timeout', ms: timeoutMs };
  return { kind: 'silent', cause, timedOut: true };
}

/** Asks the member to serve a linearizable read itself, then asks for its Status. */
export const askProof: MemberQuery<ProofAnswer> = async (connection, context) => {
  if (connection === null) return { served: false, statusAfterRead: null, cause: NO_ADDRESS };
  const { authentication, window, timeoutMs } = context;
  const responses: { read?: Outcome<IRangeResponse>; status?: Outcome<IStatusResponse> } = {};
  const prove = async (): Promise<void> => {
    // The read is sent without a token, because an invalid token would make the read fail. A permission error still
    // counts as a served read, because etcd confirms the read index before it checks permissions.
    responses.read = await connection.request(LINEARIZABLE_READ, window, null);
    if (!wasServed(responses.read)) return;
    responses.status = await authentication.request(connection, STATUS, window, () => undefined);
  };
  if ((await timesOut(prove(), context)) && responses.status === undefined) connection.discard();
  const { read, status } = responses;
  if (read === undefined || !wasServed(read)) {
    return { served: false, statusAfterRead: null, cause: getCause(read, timeoutMs) };
  }
  if (status?.ok !== true) {
    return { served: true, statusAfterRead: null, cause: getCause(status, timeoutMs) };
  }
  const statusAfterRead = parseIdentity(status.value);
  return {
    served: true,
    statusAfterRead,
    cause: statusAfterRead === null ? NO_MEMBER_ID : null,
    ...(lackedUser(read) && { lackedUser: true }),
  };
};

// Errors that etcd returns only after it has confirmed the read index. Any other error may have come before that.
const AFTER_READ_INDEX: ReadonlySet<string | null> = new Set([
  'permission denied',
  'user name is empty',
  // Users or roles changed during the read. etcd 3.4.0 to 3.4.18, 3.5.0 and 3.5.1 use the second message.
  'revision of auth store is old',
  'auth: revision in header is old',
]);

function wasServed(read: Outcome<IRangeResponse>): boolean {
  return read.ok || AFTER_READ_INDEX.has(getEtcdError(read.failure.cause));
}

function lackedUser(read: Outcome<IRangeResponse>): boolean {
  return !read.ok && getEtcdError(read.failure.cause) === 'user name is empty';
}

/** Returns why a request failed. One that has not ended has timed out. */
function getCause(outcome: Outcome<unknown> | undefined, timeoutMs: number): Cause {
  return toCause(outcome?.ok === false ? outcome.failure : TIMED_OUT, timeoutMs);
}
