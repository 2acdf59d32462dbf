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
import type { Rule, Words } from './rules/rule.ts';
import * as spared from './rules/spared.ts';
import * as suspended from './rules/suspended.ts';
import * as unverifiable from './rules/unverifiable.ts';
import type { Reason } from './situation.ts';

/**
 * The decision table. The first rule that matches wins.
 *
 * A denial needs no proof, time or ledger, so the rules that require those come after every denial.
 * Otherwise `unknown: Allow` would allow deleting a leader whose hand-off timed out.
 */
const ROWS: readonly (readonly Rule[])[] = [
  [notGuarded.rule],
  [alreadyGoing.rule],
  [suspended.rule, suspended.withStatefulSet],
  [notRunningHere.neverRan, notRunningHere.finished],
  [preconditionStale.rule],
  [breakGlass.rule],
  [exemptCaller.rule],
  [ambiguousGuard.rule],
  [knownDown.rule],
  [notAMember.noSign],
  [
    unverifiable.notAsked,
    unverifiable.lastCopy,
    unverifiable.noList,
    unverifiable.foreignCluster,
    unverifiable.leaderUnclear,
  ],
  [notAMember.rule],
  [learner.rule],
  [quorumAtRisk.onlyVoterWarned],
  [leaderProtected.leader, leaderProtected.handOffTarget, leaderProtected.namesItselfLeader],
  [quorumLost.rule],
  [quorumAtRisk.lagUnproven, quorumAtRisk.tooFewLeft, quorumAtRisk.reservationUnused],
  [unverifiable.obstacle, unverifiable.unproven],
  [nothingToLose.rule],
  [quorumAtRisk.tooFewLeftWarned],
  [spared.rule],
];

/** All rules in evaluation order, each with its 1-based row number. */
export const RULES: readonly (Rule & { readonly row: number })[] = ROWS.flatMap((rules, index) =>
  rules.map((rule) => ({ ...rule, row: index + 1 })),
);

/** The message builders for each reason. */
export const WORDS: Readonly<Record<Reason, Words>> = {
  NotGuarded: notGuarded.words,
  AlreadyGoing: alreadyGoing.words,
  Suspended: suspended.words,
  NotRunningHere: notRunningHere.words,
  PreconditionStale: preconditionStale.words,
  BreakGlass: breakGlass.words,
  ExemptCaller: exemptCaller.words,
  AmbiguousGuard: ambiguousGuard.words,
  KnownDown: knownDown.words,
  Unverifiable: unverifiable.words,
  NotAMember: notAMember.words,
  Learner: learner.words,
  LeaderProtected: leaderProtected.words,
  QuorumLost: quorumLost.words,
  NothingToLose: nothingToLose.words,
  QuorumAtRisk: quorumAtRisk.words,
  Spared: spared.words,
};
