import {
  answersForAnotherCluster,
  findLastCopyRisk,
  isNeverSeen,
  losesVolume,
  type Case,
} from '../case.ts';
import { proofOf, proveAll } from '../proof.ts';
import type { Obstacle } from '../situation.ts';
import { dataAtStake, refusal, type PodRefusal } from '../words/advice.ts';
import { silentOnes, cluster, guardName, names, pod, whyNoList } from '../words/wording.ts';
import { askedFirst, allow, deny, type RuleResult, type Rule, type Words } from './rule.ts';

export const notAsked: Rule = {
  id: 'not-asked',
  reason: 'Unverifiable',
  why: 'out of time, or no ledger, before etcd could be asked',
  applies: ({ situation, view }) => situation.obstacle !== null && view === null,
  outcome: unverifiable,
};

export const lastCopy: Rule = {
  id: 'last-copy',
  reason: 'Unverifiable',
  why: 'its data is lost with it, and the other voters have another cluster id or a lower raft index, or a CORRUPT alarm names no member; denied under every policy',
  applies: (c) => askedFirst(c, () => findLastCopyRisk(c) !== null),
  outcome: () => deny('Unverifiable'),
};

export const noList: Rule = {
  id: 'no-list',
  reason: 'Unverifiable',
  why: 'no member list, or more than one, is given by a quorum of its own voters',
  applies: (c) =>
    askedFirst(c, ({ view }) => view.list !== 'agreed' && view.leader.kind !== 'leaderless'),
  outcome: unverifiable,
};

export const foreignCluster: Rule = {
  id: 'foreign-cluster',
  reason: 'Unverifiable',
  why: 'the pod answers for another cluster',
  applies: (c) => askedFirst(c, answersForAnotherCluster),
  outcome: unverifiable,
};

export const leaderUnclear: Rule = {
  id: 'leader-unclear',
  reason: 'Unverifiable',
  why: 'voters answer, but no quorum of them names one leader',
  applies: ({ view }) => view?.leader.kind === 'unclear',
  outcome: unverifiable,
};

export const obstacle: Rule = {
  id: 'obstacle',
  reason: 'Unverifiable',
  why: 'out of time, or no ledger, where an allow needs both',
  applies: ({ situation }) => situation.obstacle !== null,
  outcome: unverifiable,
};

export const unproven: Rule = {
  id: 'unproven',
  reason: 'Unverifiable',
  why: 'an allow of a voter needs proof, and there is none',
  applies: (c) => {
    const someoneCan = c.remainingHealthyVoters.length + c.laggards.length > 0;
    return c.situation.proof === null && someoneCan ? proveAll(c) : !proofOf(c).stands;
  },
  outcome: unverifiable,
};

/**
 * Applies `policy.unknown`. Two cases are denied under every policy: an unconfirmed hand-off,
 * because the target was the leader, and a pod whose claim would be deleted too, because it may
 * hold the last copy. Neither applies to a guard that has never seen a quorum.
 */
export function unverifiable(c: Case): RuleResult {
  const { guard, situation } = c;
  if (guard === null || situation.handOff.kind !== 'none') return deny('Unverifiable');
  const { unknown } = guard.policy;
  if (unknown === 'Allow' && !losesVolume(c)) return allow('Unverifiable', 'ifPossible');
  if (unknown === 'AllowUntilSeen' && isNeverSeen(c)) return allow('Unverifiable', 'required');
  return deny('Unverifiable');
}

export const words: Words = {
  message: (c) =>
    refusal(c, { ...(describeLastCopy(c) ?? outOfReach(c) ?? unclear(c)), offersOverride: true }),
  byPolicy: (c) =>
    `${pod(c)} is allowed by policy (unknown: ${c.guard?.policy.unknown}), although ${cluster(c)} could not be judged: ${why(c)}.${whatIsMissing(c)}`,
  warnings: (c) => [
    c.guard?.policy.unknown === 'Allow'
      ? `etcd-guard could not judge ${cluster(c)} and lets ${pod(c)} go by policy (unknown: Allow).`
      : `EtcdGuard ${guardName(c)} is not in force yet: it has never reached a quorum of its etcd, so ${pod(c)} goes unjudged. kubectl describe etcdguard -n ${c.guard?.namespace} ${c.guard?.name} says why.`,
  ],
};

function describeLastCopy(c: Case): PodRefusal | null {
  const risk = findLastCopyRisk(c);
  if (risk === null || c.guard === null) return null;
  const why = `${pod(c)} may hold the last good copy of ${cluster(c)}: ${risk.cause}.`;
  return {
    why: [why, dataAtStake(c) || 'That data would go with the pod.'],
    next: risk.next(c.guard),
  };
}

/**
 * Describes the case where no member answers Status: etcd is down or the connection settings are
 * wrong. Returns null in any other case.
 */
function outOfReach(c: Case): PodRefusal | null {
  const { obstacle: met, answers, pods } = c.situation;
  const all = [...(answers?.values() ?? [])];
  const causes = all.flatMap((answer) => (answer.kind === 'status' ? [] : answer.cause));
  if (met !== null || causes.length === 0 || causes.length < all.length) return null;
  const isSame = new Set(causes).size === 1;
  const asked = pods.map(({ name, address }) =>
    address === null ? name : `${name} at ${address}`,
  );
  const cause = isSame ? causes[0] : 'no member answers';
  const check = `check etcd's pods. If they run, check port, addresses, tls and auth in spec.members of EtcdGuard ${guardName(c)}`;
  return {
    why: [`etcd-guard can't reach ${cluster(c)} (${cause}), so ${pod(c)} stays.`, dataAtStake(c)],
    next: [[check]],
    numbers: isSame ? names(asked) : silentOnes(c),
  };
}

function unclear(c: Case): PodRefusal {
  const said = `Can't tell whether ${cluster(c)} can spare ${pod(c)}: ${why(c)}.`;
  return { why: [said, dataAtStake(c)], next: [[whatHelps(c)]] };
}

function whatIsMissing(c: Case): string {
  if (c.guard?.policy.unknown === 'Allow') return '';
  return ` EtcdGuard ${guardName(c)} refuses what it can't judge once it has seen a quorum of its etcd: check spec.members.`;
}

function why(c: Case): string {
  return whyNothingIsKnown(c) ?? whyClusterIsUnclear(c) ?? proofOf(c).why;
}

function whyNothingIsKnown(c: Case): string | null {
  const { obstacle: met, answers } = c.situation;
  if (met?.kind === 'OutOfTime') {
    return answers === null
      ? 'time ran out before etcd could be asked'
      : `time ran out${whoIsSilent(c)}`;
  }
  if (met?.kind === 'LedgerUnavailable') return `no reservation can be made: ${met.cause}`;
  return met?.cause ?? null;
}

function whyClusterIsUnclear(c: Case): string | null {
  const noAgreedList = c.view === null ? null : whyNoList(c.view.list, whoIsSilent(c));
  if (noAgreedList !== null) return noAgreedList;
  if (answersForAnotherCluster(c)) return 'the pod answers for another cluster';
  if (c.view?.leader.kind === 'confirmed') return null;
  return `no quorum of voters agrees on a leader${whoIsSilent(c)}`;
}

const AFTER_OBSTACLE: Readonly<Record<Obstacle['kind'], string>> = {
  OutOfTime: 'retry',
  LedgerUnavailable: 'retry once that works',
  Unread: 'retry',
  Misconfigured: 'fix that, then retry',
};

/** Returns the suggested next step for the cause. */
function whatHelps(c: Case): string {
  const { obstacle: met } = c.situation;
  if (met !== null) return AFTER_OBSTACLE[met.kind];
  if (c.view?.list === 'several')
    return "make the EtcdGuard's selector match the pods of one cluster";
  if (answersForAnotherCluster(c)) return 'check what it runs, and which cluster it has joined';
  if (c.view?.leader.kind !== 'confirmed' && silentOnes(c) !== '') return 'retry once they answer';
  return 'retry in a few seconds; if that does not help, read the logs of etcd';
}

function whoIsSilent(c: Case): string {
  return silentOnes(c) && ` (${silentOnes(c)})`;
}
