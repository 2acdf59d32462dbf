import type { Advice } from '../../text/refusal.ts';
import {
  acceptsDowntime,
  isConfirmedLeader,
  isOverdue,
  hasTooFewVoters,
  type Case,
} from '../case.ts';
import { getsHandOff } from '../callers.ts';
import { UNNAMED_CORRUPTION } from '../last-copy.ts';
import { lagDecides, proofOf, proveAll, quorumCanProve } from '../proof.ts';
import type { Reason, Situation } from '../situation.ts';
import type { Candidate, HandOff, Prove } from '../verdict.ts';
import { dataAtStake, refusal, shortage, wouldKeep, type PodRefusal } from '../words/advice.ts';
import { guardCommand } from '../words/guard-command.ts';
import { asked, thenRetry, whyNotHealthy, cluster, names, pod } from '../words/wording.ts';
import { allow, deny, type RuleResult, type Rule, type Words } from './rule.ts';
import { unverifiable } from './unverifiable.ts';

export const leader: Rule = {
  id: 'leader',
  reason: 'LeaderProtected',
  why: 'its member is the confirmed leader, answering us or not, reserved or not',
  applies: isConfirmedLeader,
  outcome: handOffOrDeny,
};

export const handOffTarget: Rule = {
  id: 'hand-off-candidate',
  reason: 'LeaderProtected',
  why: 'leadership is being handed to it',
  applies: isCandidate,
  outcome: () => deny('LeaderProtected'),
};

export const namesItselfLeader: Rule = {
  id: 'names-itself-leader',
  reason: 'LeaderProtected',
  why: 'it names itself leader, and the proof does not stand for another',
  applies: (c) => {
    if (c.member?.namesItselfLeader !== true) return false;
    if (quorumCanProve(c)) return proveAll(c);
    return hasTooFewVoters(c) || !proofOf(c).stands;
  },
  outcome: () => deny('LeaderProtected'),
};

function isCandidate({ situation, memberId }: Case): boolean {
  return situation.reservations.some(
    ({ handOffTo }) => handOffTo !== null && handOffTo === memberId,
  );
}

function handOffOrDeny(c: Case): RuleResult | HandOff | Prove {
  const { request, target } = c.situation;
  if (!mayMove(c)) return deny('LeaderProtected');
  if (lagDecides(c)) return proveAll(c);
  const candidate = spareableFor(c);
  if (candidate === null || c.memberId === null) return deny('LeaderProtected');
  if (request.dryRun) return rehearse(c, candidate.pod);
  return {
    kind: 'handOff',
    reason: reasonAsFollower(c),
    from: { pod: target.name, id: c.memberId },
    to: candidate,
  };
}

/**
 * Checks the conditions for a hand-off that don't depend on a proof, so that a denial need not wait
 * for one.
 */
function mayMove(c: Case): boolean {
  const { handOff, obstacle, request } = c.situation;
  if (c.guard === null || !getsHandOff(c.guard.policy, request.operation, request.user)) {
    return false;
  }
  if (handOff.kind !== 'none' || obstacle !== null || isOverdue(c)) return false;
  // The successor may be the damaged member.
  if (c.view?.corruptUnnamed === true) return false;
  return c.answer?.kind === 'status' && c.readings.length === 1 && !isCandidate(c);
}

/** True if the target is the leader, the caller gets a hand-off, and a successor exists. */
export function comesToHandOff(c: Case): boolean {
  return isConfirmedLeader(c) && mayMove(c) && spareableFor(c) !== null;
}

/** Returns the successor if the cluster could spare the leader as a follower; otherwise null. */
function spareableFor(c: Case): Candidate | null {
  if (hasTooFewVoters(c) && !acceptsDowntime(c)) return null;
  return handOffCandidate(c);
}

/**
 * Chooses the next leader among the remaining healthy voters. Prefers an uncordoned node, then the
 * smallest lag.
 */
export function handOffCandidate({
  remainingHealthyVoters,
  situation: { pods },
}: Pick<Case, 'remainingHealthyVoters'> & {
  readonly situation: Pick<Situation, 'pods'>;
}): Candidate | null {
  const cordoned = new Set(pods.filter((one) => one.cordoned).map(({ name }) => name));
  const [best] = remainingHealthyVoters
    .flatMap(({ id, lag, pods: [name] }) =>
      name === undefined ? [] : [{ name, id, lag: lag ?? 0n, rank: cordoned.has(name) ? 1 : 0 }],
    )
    .sort((a, b) => a.rank - b.rank || Number(a.lag - b.lag) || (a.name < b.name ? -1 : 1));
  return best === undefined ? null : { pod: best.name, id: best.id };
}

/** Evaluates a hand-off in a dry run. Leadership is not moved, but the allow still needs a proof. */
function rehearse(c: Case, successor: string): RuleResult | Prove {
  if (c.situation.proof === null) return proveAll(c);
  if (!proofOf(c).stands) return unverifiable(c);
  return { ...allow(reasonAsFollower(c), 'required'), successor };
}

/** Returns the reason the request would be allowed with if the leader were a follower. */
function reasonAsFollower(c: Case): Reason {
  if (hasTooFewVoters(c)) return 'QuorumAtRisk';
  return c.member?.health === 'Healthy' ? 'Spared' : 'NothingToLose';
}

export const words: Words = {
  message: (c) => refusal(c, isConfirmedLeader(c) ? leading(c) : notConfirmed(c)),
};

function notConfirmed(c: Case): PodRefusal {
  const why =
    c.member?.namesItselfLeader === true
      ? `${pod(c)} claims to lead ${cluster(c)}, and the others have not proven another leader.`
      : `Leadership of ${cluster(c)} is being handed to ${pod(c)}.`;
  return { why: [why], next: [['retry in a few seconds']] };
}

function leading(c: Case): PodRefusal {
  const { handOff } = c.situation;
  const { what, done } = asked(c);
  const leads = `${what} ${c.readings.length > 1 ? 'may lead' : 'leads'} ${cluster(c)}`;
  const failed = handOff.kind === 'failed' ? `Moving leadership failed (${handOff.cause}).` : '';
  const goesOnceItFollows = acceptsDowntime(c) && c.remainingHealthyVoters.length > 0;
  if (hasTooFewVoters(c) && !goesOnceItFollows) {
    const { cause, ...advice } = shortage(c);
    const without = `Without it, etcd ${wouldKeep(c)}. ${dataAtStake(c)}`;
    return { ...advice, why: [`${leads} and can't be ${done}: ${cause}.`, failed, without] };
  }
  if (c.answer?.kind !== 'status') {
    // Only the leader itself can transfer leadership.
    return {
      why: [`${leads}, say the others, but doesn't answer (${whyNotHealthy(c)}).`, failed],
      next: [['retry in a few seconds: if it is down, they elect another']],
    };
  }
  if (c.view?.corruptUnnamed === true && c.guard !== null) {
    const { cause, next } = UNNAMED_CORRUPTION;
    return { why: [`${leads}, and leadership is not handed off: ${cause}.`], next: next(c.guard) };
  }
  const followers = c.remainingHealthyVoters.flatMap((member) => member.pods.slice(0, 1)).sort();
  return {
    why: [`${leads}.`, failed],
    next: [evictInstead(c) ?? moveFirst(c), [`or delete a follower: ${names(followers)}`]],
  };
}

/** Suggests `etcd-guard handoff`. Unlike etcdctl, it takes the certificates, keys and user from the guard. */
function moveFirst(c: Case): Advice {
  const { namespace, name } = c.situation.target;
  // The guard's pod has no terminal for a confirmation prompt.
  const how = c.guard?.podsFrom === 'addresses' ? '--guards FILE' : '--yes';
  const command = guardCommand(`handoff ${name} -n ${namespace} ${how}`, c.guard);
  return [`move leadership${thenRetry(c)}`, command];
}

/**
 * Suggests an eviction, which needs access only to pods, not to etcd. Returns null if an eviction
 * would be denied too.
 */
function evictInstead({ guard, own, situation: { request, target } }: Case): Advice | null {
  if (guard === null || own !== null) return null;
  const moves = getsHandOff(guard.policy, 'eviction', request.user);
  // If this request was already eligible for a hand-off, an eviction would fail in the same way.
  if (!moves || getsHandOff(guard.policy, request.operation, request.user)) return null;
  const { namespace, name } = target;
  // kubectl has no evict command, and drain affects the whole node.
  return [
    'evict it, which moves leadership first (kubectl drain does the same)',
    `echo '{"metadata":{"name":"${name}"}}' | kubectl create --raw /api/v1/namespaces/${namespace}/pods/${name}/eviction -f -`,
  ];
}
