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

/**
 * The decision table for pods, whose rows docs/dev/decision.md describes. The first rule that matches wins.
 *
 * `unverifiable.obstacle` and `unverifiable.unproven` match if the review is out of time, can't write to the ledger, or
 * has no proof. Time, ledger and proof are needed only to allow a deletion, so these two rules come after the rules
 * that deny. Otherwise a leader whose hand-off timed out would count as unverifiable, and the policy `unknown: Allow`
 * would allow deleting its pod.
 */
const ROWS: readonly (readonly Rule[])[] = [
  [notGuarded.rule],
  [alreadyGoing.rule],
  [suspended.rule, suspended.statefulSetShutdown],
  [notRunningHere.mirrorOrUnscheduled, notRunningHere.finished],
  [preconditionStale.rule],
  [breakGlass.rule],
  [exemptCaller.rule],
  [ambiguousGuard.rule],
  [knownDown.rule, knownDown.garbageCollectionRule, knownDown.lostNodeRule],
  [notAMember.noSignOfEtcd],
  [
    unverifiable.notQueried,
    unverifiable.lastCopy,
    unverifiable.onlyVoterHangs,
    unverifiable.ownCluster,
    unverifiable.noAgreedMemberList,
    unverifiable.foreignCluster,
    unverifiable.leaderUnclear,
  ],
  [notAMember.rule],
  [learner.rule],
  [quorumAtRisk.onlyVoterWarned],
  [leaderProtected.leader, leaderProtected.handOffTarget, leaderProtected.namesItselfLeader],
  [quorumLost.rule],
  [quorumAtRisk.laggingVotersNeedProof, quorumAtRisk.tooFewVoters, quorumAtRisk.reservationUnused],
  [unverifiable.obstacle, unverifiable.unproven],
  [nothingToLose.rule],
  [quorumAtRisk.tooFewVotersWarned],
  [spared.rule],
];

/** All rules in evaluation order, each with its 1-based row number. */
export const RULES: readonly (Rule & { readonly row: number })[] = ROWS.flatMap((rules, index) =>
  rules.map((rule) => ({ ...rule, row: index + 1 })),
);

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
