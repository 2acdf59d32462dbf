import { GARBAGE_COLLECTOR } from '../../src/decision/callers.ts';
import { createJudge, type Judge, type Reading, type Setting } from './collector-reviews.ts';
import type { Model, Step } from '../model/explore.ts';

/**
 * The garbage collector asks for any pod or claim of three voters, again and again, and the real tables judge it.
 * Members crash and restart, and their operator deletes and recreates pods, at any moment. A review reads Kubernetes
 * and asks etcd as steps of their own, and an allowed pod is deleted in a third. Running pods may be unready, and any
 * of them silent. Reviews take turns: claim-deletions.ts and reservation-protocol.ts have the races for the ledger.
 */

export interface Scene extends Setting {
  /** While members run, the guard may find no pod Ready and get no answer either. */
  readonly mayGoUnnoticed: boolean;
}

interface Member {
  readonly pod: 'runs' | 'down' | 'gone';
  readonly data: Reading['data'];
  /** Its pod was allowed, and is yet to be deleted. */
  readonly isReserved: boolean;
}

interface Review {
  readonly takes: 'pod' | 'claim';
  readonly target: number;
  readonly readings: readonly Reading[];
  /** At some moment since it began, no member ran. */
  readonly hasStopped: boolean;
}

interface State {
  readonly members: readonly Member[];
  readonly review: Review | null;
  readonly wrong: string | null;
}

interface Context extends Scene {
  readonly judge: Judge;
}

const POD_LOST = 'a running pod goes, and no quorum is left';
export const DATA_LOST = 'data goes, and no quorum keeps its own';
const COLLECTED = 'the garbage collector takes the protected claim of a member that etcd still lists';
const STALLED = 'etcd has stopped, and cannot be collected';

const HEALTHY_MEMBER: Member = { pod: 'runs', data: 'kept', isReserved: false };
const QUORUM = 2;
/** Each set of members, as a bit for each. */
const SUBSETS = [0, 1, 2, 3, 4, 5, 6, 7];

export function collector(scene: Scene): Model<State> {
  const context = { ...scene, judge: createJudge(scene) };
  return {
    start: { members: [HEALTHY_MEMBER, HEALTHY_MEMBER, HEALTHY_MEMBER], review: null, wrong: null },
    listSteps: (state) => [
      ...state.members.flatMap((member, at) => listEvents(state, member, at, context)),
      ...(state.review === null ? listRequests(state, context) : listRounds(state, state.review, context)),
    ],
    key,
    findViolation: (state) => state.wrong ?? (isStalled(state, context) ? STALLED : null),
  };
}

/** The members are interchangeable. */
function key({ members, review, wrong }: State): string {
  const keys = members.map((member, at) => {
    const role = review?.target === at ? review.takes : '';
    return `${toKey(member)} ${toKey(review?.readings[at])} ${role}`;
  });
  return `${keys.sort().join()} ${review?.hasStopped} ${wrong}`;
}

function toKey(one: Member | Reading | undefined): string {
  return one === undefined ? '' : `${one.pod}${one.data}${one.isReserved}`;
}

/** True if the contract gives up the data of an etcd that has stopped. */
function canCollect({ user, shutdown, isOwned, isProtected }: Scene): boolean {
  return user === GARBAGE_COLLECTOR && shutdown === 'Allow' && isOwned && isProtected !== true;
}

function isStopped(members: readonly Member[]): boolean {
  return members.every(({ pod }) => pod !== 'runs');
}

function listEvents(state: State, member: Member, at: number, scene: Scene): Step<State>[] {
  const toStep = (label: string, next: Member): Step<State> => {
    const members = state.members.with(at, next);
    return { label: `${at} ${label}`, next: withMembers(state, members) };
  };
  if (member.pod === 'gone') return member.data === 'kept' ? [toStep('is recreated', { ...member, pod: 'down' })] : [];
  return [
    member.pod === 'runs'
      ? toStep('crashes', { ...member, pod: 'down' })
      : toStep('starts', { ...member, pod: 'runs' }),
    // By its operator, or as a review has allowed.
    toStep('is deleted', withoutPod(member, scene)),
  ];
}

function withoutPod({ data }: Member, { storage }: Scene): Member {
  const isKept = data === 'kept' && storage === 'claims';
  return { pod: 'gone', data: isKept ? 'kept' : 'lost', isReserved: false };
}

function withMembers({ review, wrong }: State, members: readonly Member[]): State {
  const isOver = review === null || (review.takes === 'pod' && members[review.target]?.pod === 'gone');
  if (isOver) return { members, review: null, wrong };
  const hasStopped = review.hasStopped || isStopped(members);
  return { members, review: { ...review, hasStopped }, wrong };
}

function listRequests(state: State, { storage }: Scene): Step<State>[] {
  const { members } = state;
  const hasStopped = isStopped(members);
  return (['ready', 'unready'] as const).flatMap((running) => {
    const readings = members.map((one) => ({
      ...one,
      pod: one.pod === 'runs' ? running : one.pod,
    }));
    return members.flatMap(({ pod, data, isReserved }, target) =>
      [
        ...(pod !== 'gone' && !isReserved ? (['pod'] as const) : []),
        ...(data === 'kept' && storage === 'claims' ? (['claim'] as const) : []),
      ].map((takes) => ({
        label: `the ${takes} of ${target} is to go, running pods are ${running}`,
        next: { ...state, review: { takes, target, readings, hasStopped } },
      })),
    );
  });
}

/** Any of the running members that the review knows of may answer. */
function listRounds(state: State, review: Review, context: Context): Step<State>[] {
  const { readings, hasStopped } = review;
  const able = state.members.reduce(
    (bits, { pod }, at) => (pod === 'runs' && readings[at]?.pod !== 'gone' ? bits | (1 << at) : bits),
    0,
  );
  const mayAllBeSilent = context.mayGoUnnoticed || hasStopped || readings.some(({ pod }) => pod === 'ready');
  return SUBSETS.filter((bits) => (bits & able) === bits && (bits > 0 || mayAllBeSilent)).map((bits) => ({
    label: `answers: ${[0, 1, 2].filter((at) => bits & (1 << at)).join() || 'none'}`,
    next: conclude(state, review, bits, context),
  }));
}

function conclude({ members }: State, review: Review, answering: number, context: Context): State {
  const { takes, target, readings } = review;
  const findings = [0, 1, 2].flatMap((offset) => {
    const at = (target + offset) % 3;
    const reading = readings[at];
    return reading === undefined ? [] : [{ ...reading, answers: (answering & (1 << at)) !== 0 }];
  });
  const member = members[target];
  if (member === undefined || !context.judge(takes, findings)) return { members, review: null, wrong: null };
  const data = member.pod === 'gone' ? 'lost' : 'doomed';
  const next: Member = takes === 'pod' ? { ...member, isReserved: true } : { ...member, data };
  const wrong = isForbidden(review, context) ? COLLECTED : findHarm(members.toSpliced(target, 1), review, context);
  return { members: members.with(target, next), review: null, wrong };
}

/** No member is ever removed here, so the garbage collector may have no protected claim. */
function isForbidden({ takes }: Review, { isProtected, user }: Scene): boolean {
  return takes === 'claim' && isProtected === true && user === GARBAGE_COLLECTOR;
}

/** Returns what is wrong with an allow, or null. */
function findHarm(others: readonly Member[], review: Review, scene: Scene): string | null {
  const { takes, target, readings, hasStopped } = review;
  const serving = others.filter(({ pod, isReserved }) => pod === 'runs' && !isReserved);
  if (takes === 'pod' && readings[target]?.pod !== 'down' && serving.length < QUORUM) return POD_LOST;
  if (hasStopped && canCollect(scene)) return null;
  const isOnClaims = scene.storage === 'claims';
  const keeping = others.filter(({ data, isReserved }) => data === 'kept' && (isOnClaims || !isReserved));
  return (takes === 'claim' || !isOnClaims) && keeping.length < QUORUM ? DATA_LOST : null;
}

/** True if etcd stays stopped, and something is left however often the garbage collector asks. */
function isStalled(state: State, context: Context): boolean {
  if (!canCollect(context) || state.review !== null || !isStopped(state.members)) return false;
  const members = state.members.map((one) => (one.isReserved ? withoutPod(one, context) : one));
  const settled = { ...state, members };
  const requests = listRequests(settled, context);
  // Each allow leads to another stopped state, which is checked in its turn.
  const isDenied = ({ next: { review } }: Step<State>): boolean =>
    review !== null && conclude(settled, review, 0, context).members === members;
  return requests.length > 0 && requests.every(isDenied);
}
