import type { Model, Step } from './explore.ts';

/**
 * A model of concurrent deletions of PVCs and a pod, each reviewed by its own replica. There are three voters, and each
 * may fall silent and recover at any time. Reads, writes, answers and deletions are separate steps, in any order. etcd
 * itself is ideal: it is clear which members answer, and those have all the data.
 */

/** Parts of the protocol that can be left out, to see what each is there for. */
export interface Protocol {
  /** The ledger is written only as it was read. */
  readonly compareAndSwap: boolean;
  /** The ledger is read before pods and claims. */
  readonly ledgerFirst: boolean;
  /** A claim that was allowed to go counts until it is seen going. */
  readonly reservesClaims: boolean;
  /** A member whose claim is Terminating is not relied on. */
  readonly knowsTerminating: boolean;
  /** ... not by reviews of pods either. */
  readonly podsKnowClaims: boolean;
  /** The claim of a member that answers stays. */
  readonly sparesAnswering: boolean;
  /** A claim whose pod is absent is known by its record, and judged as a silent member's. */
  readonly judgesUnusedClaims: boolean;
  /** The review of a silent pod relies on a claim with a deleted owner only if that claim is protected. */
  readonly checksProtection: boolean;
  /** ... and only if it is not reserved. */
  readonly checksProtectedReservation: boolean;
}

export const PROTOCOL: Protocol = {
  compareAndSwap: true,
  ledgerFirst: true,
  reservesClaims: true,
  knowsTerminating: true,
  podsKnowClaims: true,
  sparesAnswering: true,
  judgesUnusedClaims: true,
  checksProtection: true,
  checksProtectedReservation: true,
};

type Voter = 0 | 1 | 2;
const VOTERS: readonly Voter[] = [0, 1, 2];

interface Member {
  readonly answers: boolean;
  /** `away`: it is gone, and another one is yet to come. */
  readonly pod: 'there' | 'away';
  readonly claim: 'bound' | 'terminating';
  /** Set if the claim's owner is deleted. The garbage collector may take an unprotected claim at any time. */
  readonly orphan?: 'protected' | 'unprotected' | undefined;
  /** Its entry in the ledger. */
  readonly entry: 'none' | 'claim' | 'pod';
}

interface Request {
  readonly target: Voter;
  readonly takes: 'claim' | 'pod';
  readonly stage: 'reads' | 'readsMore' | 'judges' | 'allowed';
  /** A bit for each voter that can't be relied on, according to the reads so far. */
  readonly doubts: number;
  /** The ledger is as it was read. */
  readonly fresh: boolean;
  /** Set if it was allowed without a review, so that no entry waits for it. */
  readonly unjudged?: true;
}

export interface State {
  readonly members: readonly Member[];
  /** Each is made once; null: not yet. */
  readonly requests: readonly (Request | 'over' | null)[];
}

const HEALTHY_MEMBER: Member = { answers: true, pod: 'there', claim: 'bound', entry: 'none' };

/** `orphan` is for the claim of the first voter. */
export function claimDeletions(protocol: Protocol, orphan?: Member['orphan']): Model<State> {
  return {
    // Two claims and a pod.
    start: { members: [{ ...HEALTHY_MEMBER, orphan }, HEALTHY_MEMBER, HEALTHY_MEMBER], requests: [null, null, null] },
    listSteps: (state) => [
      ...VOTERS.flatMap((voter) => listMemberSteps(state, voter)),
      ...state.requests.flatMap((request, slot) =>
        request === null ? begin(state, slot) : listRequestSteps(state, request, { slot, protocol }),
      ),
    ],
    key: (state) => JSON.stringify(state),
    findViolation,
  };
}

/** A quorum must keep its data, whichever allowed deletions happen and whichever pods end. */
function findViolation({ members, requests }: State): string | null {
  const losers = VOTERS.filter((voter) => {
    const member = members[voter];
    const mayGo = requests.some((one) => isAllowed(one, voter));
    return member?.claim === 'terminating' || member?.orphan === 'unprotected' || member?.pod === 'away' || mayGo;
  });
  return losers.length > 1 ? `${losers.join(' and ')} are away, or may lose their data` : null;
}

function isAllowed(request: Request | 'over' | null, voter: Voter): request is Request {
  return request !== null && request !== 'over' && request.stage === 'allowed' && request.target === voter;
}

function listMemberSteps(state: State, voter: Voter): readonly Step<State>[] {
  const member = state.members[voter] ?? HEALTHY_MEMBER;
  const { answers, pod, claim, entry } = member;
  const toStep = (label: string, change: Partial<Member>): Step<State> => ({
    label: `${voter} ${label}`,
    next: { ...state, members: state.members.with(voter, { ...member, ...change }) },
  });
  if (pod === 'away') {
    // With a new claim where the old one was being deleted; it has caught up when it answers.
    return [toStep('comes back', { pod: 'there', claim: 'bound', answers: true })];
  }
  return [
    toStep(answers ? 'falls silent' : 'recovers', { answers: !answers }),
    // An entry ends once its deletion is seen.
    ...(entry === 'claim' && claim === 'terminating' ? [forget(state, voter)] : []),
    ...(entry === 'pod' ? [forget(state, voter)] : []),
  ].filter(({ next }) => next !== state);
}

/** An entry expires only when no deletion that relies on it can still happen. */
function forget(state: State, voter: Voter): Step<State> {
  const member = state.members[voter] ?? HEALTHY_MEMBER;
  const isOpen = state.requests.some((one) => isAllowed(one, voter) && !one.unjudged);
  const next = isOpen ? state : withMember(state, voter, { ...member, entry: 'none' });
  return { label: `the entry of ${voter} ends`, next };
}

function begin(state: State, slot: number): readonly Step<State>[] {
  const takes = slot < 2 ? 'claim' : 'pod';
  return VOTERS.filter((target) => {
    const { pod, claim } = state.members[target] ?? HEALTHY_MEMBER;
    return takes === 'pod' ? pod === 'there' : claim === 'bound';
  }).map((target) => ({
    label: `the ${takes} of ${target} is to go`,
    next: withRequest(state, slot, { target, takes, stage: 'reads', doubts: 0, fresh: false }),
  }));
}

interface Place {
  readonly slot: number;
  readonly protocol: Protocol;
}

function listRequestSteps(state: State, request: Request | 'over', place: Place): readonly Step<State>[] {
  if (request === 'over') return [];
  const { slot, protocol } = place;
  const { stage, takes, target, doubts } = request;
  const who = `the review of ${target}'s ${takes}`;
  const read = (isLedger: boolean, next: Request['stage']): Step<State> => ({
    label: `${who} reads ${isLedger ? 'the ledger' : 'pods and claims'}`,
    next: withRequest(state, slot, {
      ...request,
      stage: next,
      doubts: doubts | countDoubts(state, request, isLedger, protocol),
      fresh: isLedger || request.fresh,
    }),
  });
  switch (stage) {
    case 'reads':
      return [read(protocol.ledgerFirst, 'readsMore')];
    case 'readsMore':
      return [read(!protocol.ledgerFirst, 'judges')];
    case 'judges':
      return [judge(state, request, place)];
    case 'allowed':
      return [
        execute(state, request, slot),
        { label: `${who} comes to nothing`, next: withRequest(state, slot, 'over') },
      ];
  }
}

function countDoubts(
  { members }: State,
  { takes }: Request,
  isLedger: boolean,
  { knowsTerminating, podsKnowClaims, checksProtectedReservation }: Protocol,
): number {
  const looksAtClaims = knowsTerminating && (takes === 'claim' || podsKnowClaims);
  const found = members.map(({ entry, claim, pod, orphan }) => {
    const seesEntry = looksAtClaims && (orphan !== 'protected' || checksProtectedReservation);
    if (isLedger) return entry === 'pod' || (entry === 'claim' && seesEntry);
    return pod === 'away' || (claim === 'terminating' && looksAtClaims);
  });
  return found.reduce((mask, isDoubted, voter) => mask | (isDoubted ? 1 << voter : 0), 0);
}

function judge(state: State, request: Request, { slot, protocol }: Place): Step<State> {
  const { target, takes, fresh, doubts } = request;
  const label = `the ${takes} of ${target} is judged`;
  const member = state.members[target] ?? HEALTHY_MEMBER;
  if (isUnused(request, member) && !protocol.judgesUnusedClaims) {
    return {
      label,
      next: withRequest(state, slot, { ...request, stage: 'allowed', unjudged: true }),
    };
  }
  const left = VOTERS.filter(
    (voter) => voter !== target && (doubts & (1 << voter)) === 0 && state.members[voter]?.answers,
  ).filter((voter) => isReliedOn(state.members[voter]?.orphan, takes === 'pod' && !member.answers, protocol));
  if (isInUse(request, member, protocol) || left.length < 2) return { label, next: withRequest(state, slot, 'over') };
  if (!fresh && protocol.compareAndSwap) {
    const again = { ...request, stage: 'reads', doubts: 0 } as const;
    return { label, next: withRequest(state, slot, again) };
  }
  const allowed = withRequest(state, slot, { ...request, stage: 'allowed', doubts: 0 });
  if (takes === 'claim' && !protocol.reservesClaims) return { label, next: allowed };
  return { label, next: withMember(allowed, target, { ...member, entry: takes }) };
}

function isReliedOn(orphan: Member['orphan'], isForSilentPod: boolean, protocol: Protocol): boolean {
  return orphan === undefined || (isForSilentPod && (orphan === 'protected' || !protocol.checksProtection));
}

function isUnused({ takes }: Request, { pod }: Member): boolean {
  return takes === 'claim' && pod === 'away';
}

function isInUse({ takes }: Request, { answers, pod }: Member, protocol: Protocol): boolean {
  return takes === 'claim' && answers && pod === 'there' && protocol.sparesAnswering;
}

function execute(state: State, { target, takes }: Request, slot: number): Step<State> {
  const done = withRequest(state, slot, 'over');
  const member = state.members[target] ?? HEALTHY_MEMBER;
  const change = takes === 'pod' ? { pod: 'away' as const } : { claim: 'terminating' as const };
  return {
    label: `the ${takes} of ${target} is deleted`,
    next: { ...done, members: done.members.with(target, { ...member, ...change }) },
  };
}

/** Earlier reads of the ledger are now stale. */
function withMember(state: State, voter: Voter, member: Member): State {
  const requests = state.requests.map((one) => (one === null || one === 'over' ? one : { ...one, fresh: false }));
  return { members: state.members.with(voter, member), requests };
}

function withRequest(state: State, slot: number, request: Request | 'over'): State {
  return { ...state, requests: state.requests.with(slot, request) };
}
