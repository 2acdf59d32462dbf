import * as alreadyGoing from './rules/already-going.ts';
import * as ambiguousGuard from './rules/ambiguous-guard.ts';
import * as breakGlass from './rules/break-glass.ts';
import * as exemptCaller from './rules/exempt-caller.ts';
import * as knownDown from './rules/known-down.ts';
import * as leaderProtected from './rules/leader-protected.ts';
import * as learner from './rules/learner.ts';
import * as notAMember from './rules/not-a-member.ts';
import * as notGuarded from './rules/not-guarded.ts';
import * as notRunningHere from './rules/not-running-here.ts';
import * as nothingToLose from './rules/nothing-to-lose.ts';
import * as preconditionStale from './rules/precondition-stale.ts';
import * as quorumAtRisk from './rules/quorum-at-risk.ts';
import * as quorumLost from './rules/quorum-lost.ts';
import type { Rule, RuleMessages } from './rules/rule.ts';
import * as spared from './rules/spared.ts';
import * as suspended from './rules/suspended.ts';
import * as unverifiable from './rules/unverifiable.ts';
import type { Reason } from './situation.ts';

interface Row {
  /** The name by which the specification, comments and tests cite the row. */
  readonly name: string;
  readonly rules: readonly Rule[];
}

/**
 * The decision table for pods, whose rows docs/dev/decision.md describes. The first rule that matches wins.
 *
 * `unverifiable.obstacle` and `unverifiable.unproven` match if the review is out of time, can't write to the ledger, or
 * has no proof. Time, ledger and proof are needed only to allow a deletion, so these two rules come after the rules
 * that deny. Otherwise a leader whose hand-off timed out would count as unverifiable, and the policy `unknown: Allow`
 * would allow deleting its pod.
 */
export const ROWS: readonly Row[] = [
  { name: 'not-guarded', rules: [notGuarded.rule] },
  { name: 'terminating', rules: [alreadyGoing.rule] },
  { name: 'suspended', rules: [suspended.rule, suspended.statefulSetShutdown] },
  { name: 'not-running', rules: [notRunningHere.mirrorOrUnscheduled, notRunningHere.finished] },
  { name: 'stale-precondition', rules: [preconditionStale.rule] },
  { name: 'break-glass', rules: [breakGlass.rule] },
  { name: 'exempt-caller', rules: [exemptCaller.rule] },
  { name: 'ambiguous-guard', rules: [ambiguousGuard.rule] },
  {
    name: 'known-down',
    rules: [knownDown.rule, knownDown.neverStartedRule, knownDown.garbageCollectionRule, knownDown.lostNodeRule],
  },
  { name: 'no-sign-of-etcd', rules: [notAMember.noSignOfEtcd] },
  {
    name: 'unverifiable',
    rules: [
      unverifiable.notQueried,
      unverifiable.lastCopy,
      unverifiable.onlyVoterHangs,
      unverifiable.ownCluster,
      unverifiable.noAgreedMemberList,
      unverifiable.foreignCluster,
      unverifiable.leaderUnclear,
    ],
  },
  { name: 'not-a-member', rules: [notAMember.rule] },
  { name: 'learner', rules: [learner.rule] },
  { name: 'only-voter', rules: [quorumAtRisk.onlyVoterWarned] },
  { name: 'leader', rules: [leaderProtected.leader, leaderProtected.handOffTarget, leaderProtected.namesItselfLeader] },
  { name: 'quorum-lost', rules: [quorumLost.rule] },
  {
    name: 'quorum-at-risk',
    rules: [quorumAtRisk.laggingVotersNeedProof, quorumAtRisk.tooFewVoters, quorumAtRisk.reservationUnused],
  },
  { name: 'quorum-check', rules: [unverifiable.obstacle, unverifiable.unproven] },
  { name: 'unhealthy-voter', rules: [nothingToLose.rule] },
  { name: 'quorum-warning', rules: [quorumAtRisk.tooFewVotersWarned] },
  { name: 'healthy-follower', rules: [spared.rule] },
];

/** All rules in evaluation order. */
export const RULES: readonly Rule[] = ROWS.flatMap(({ rules }) => rules);

/** The message builders for each reason. */
export const MESSAGES: Readonly<Record<Reason, RuleMessages>> = {
  NotGuarded: notGuarded.messages,
  AlreadyGoing: alreadyGoing.messages,
  Suspended: suspended.messages,
  NotRunningHere: notRunningHere.messages,
  PreconditionStale: preconditionStale.messages,
  BreakGlass: breakGlass.messages,
  ExemptCaller: exemptCaller.messages,
  AmbiguousGuard: ambiguousGuard.messages,
  KnownDown: knownDown.messages,
  Unverifiable: unverifiable.messages,
  NotAMember: notAMember.messages,
  Learner: learner.messages,
  LeaderProtected: leaderProtected.messages,
  QuorumLost: quorumLost.messages,
  NothingToLose: nothingToLose.messages,
  QuorumAtRisk: quorumAtRisk.messages,
  Spared: spared.messages,
};
