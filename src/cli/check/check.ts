import type { ConfigOf } from '../options.ts';
import {
  isLeader,
  getMemberName,
  countVotersToKeep,
  findRemainingVoters,
  type ClusterView,
  type MemberView,
  getQuorumSize,
} from '../../decision/cluster-view.ts';
import type { MemberId } from '../../decision/member-id.ts';
import { formatNames } from '../../decision/messages/format.ts';
import type { DryRunResult } from '../../status/dry-run.ts';
import { compareNames } from '../../text/compare-names.ts';
import { toSingleLine } from '../../text/sanitize.ts';
import { openGuards } from '../guards/open-guards.ts';
import { formatDocument } from '../format-document.ts';
import { defineCommand, CommandError } from '../command.ts';
import { dryRunByName, EXIT_CODES, toCheckResult, formatDecision } from './dry-run.ts';
import { describeHealthProblem } from '../../decision/messages/causes.ts';

/** `etcd-guard check`. Prints whether a pod may be deleted or evicted now, and why. */
export const check = defineCommand(openGuards, async (config: ConfigOf<'check'>, guards, streams) => {
  const { pod, via, output } = config;
  const { namespace } = guards;
  const operation = config.eviction ? 'eviction' : 'delete';
  const dryRun = await dryRunByName(pod, { guards, via, operation, printNote: streams.err });
  if (dryRun === null) {
    throw new CommandError([`there is no pod ${pod} in namespace ${namespace}`], 4);
  }
  const { guard, decision, reason, message, warnings, view } = dryRun;
  const report = {
    pod,
    namespace,
    guard: guard?.name ?? null,
    operation,
    decision,
    reason,
    message,
    warnings,
    ...buildClusterFacts(view),
    ...(dryRun.via === 'webhook' && { via: dryRun.via }),
  };
  streams.out(output === 'text' ? formatCheck(pod, dryRun) : formatDocument(report, output));
  return EXIT_CODES[toCheckResult(dryRun)];
});

function formatCheck(pod: string, dryRun: DryRunResult): string {
  const { message, warnings, view } = dryRun;
  const lines = [
    `${formatDecision(dryRun)}: ${message}`,
    ...explainQuorum(pod, view).map((line) => `  ${line}`),
    ...warnings.map((warning) => `Warning: ${warning}`),
  ];
  return `${lines.join('\n')}\n`;
}

const UNKNOWN_FACTS = { leader: null, term: null, healthy: null, voters: null, quorum: null };

/** Returns the cluster's figures for the JSON output. Unknown values are null. */
function buildClusterFacts(view: ClusterView | null) {
  if (view === null || view.memberListState !== 'agreed') return UNKNOWN_FACTS;
  return {
    leader: view.leader.kind === 'confirmed' ? view.leader.id : null,
    term: view.term === null ? null : Number(view.term),
    healthy: view.healthyVoters,
    voters: view.voters,
    quorum: view.quorum,
  };
}

/** How many members a line names before it says "and N more". */
const MAX_NAMES = 7;

/**
 * Returns the lines that show the quorum arithmetic behind a verdict. Empty if etcd was not asked
 * or no member list was agreed.
 */
export function explainQuorum(pod: string, view: ClusterView | null): readonly string[] {
  if (view === null || view.memberListState !== 'agreed') return [];
  const voters = view.members
    .filter(({ learner }) => !learner)
    .toSorted((a, b) => compareNames(formatMemberName(a), formatMemberName(b)));
  const healthy = voters.filter(({ health }) => health === 'Healthy');
  const unhealthy = voters
    .filter(({ health }) => health !== 'Healthy')
    .map((member) => `${formatMemberName(member)} (${toSingleLine(describeHealthProblem(member))})`);
  const { losingData } = findRemainingVoters(view);
  const uncounted = losingData.map((member) => `${formatMemberName(member)} (${member.dataAtRisk})`).sort(compareNames);
  return [
    `leader: ${describeLeader(view)}`,
    `voters: ${view.voters}, so the quorum is ${view.quorum}${describeExpectedVoters(view)}`,
    `healthy now: ${healthy.length}${healthy.length === 0 ? '' : ` (${formatNames(healthy.map(formatMemberName), MAX_NAMES)})`}`,
    ...(unhealthy.length === 0 ? [] : [`not healthy: ${formatNames(unhealthy, MAX_NAMES)}`]),
    ...(uncounted.length === 0
      ? []
      : [`not counted, because of where their data is: ${formatNames(uncounted, MAX_NAMES)}`]),
    describeRemoval(pod, view),
  ];
}

function describeLeader(view: ClusterView): string {
  const leader = view.members.find(({ id }) => isLeader(view, id));
  // In their metrics, the followers say that they have a leader, but not which.
  const evidence = view.fromMetrics === undefined ? 'named' : 'confirmed';
  if (leader !== undefined) return `${formatMemberName(leader)}, ${evidence} by a quorum`;
  return view.leader.kind === 'leaderless'
    ? 'none; the voters that answer report none'
    : 'not confirmed; no quorum of voters agrees on one';
}

function describeExpectedVoters({ voters, expectedVoters }: ClusterView): string {
  if (voters >= expectedVoters) return '';
  return `; ${expectedVoters} are expected, so ${getQuorumSize(expectedVoters)} have to stay`;
}

/**
 * Describes whether the quorum would hold without the pod. If it is unclear which member the pod runs, describes the
 * worst case.
 */
function describeRemoval(pod: string, view: ClusterView): string {
  const candidateIds = view.candidateMemberIds(pod);
  // The candidates are the members that the pod might run. Pick the one whose removal leaves the fewest voters to
  // spare. If there is no candidate, no voter is removed.
  const countWithout = (memberId: MemberId | null) => ({
    remaining: findRemainingVoters(view, [memberId]).healthy.length,
    needed: countVotersToKeep(view, view.members.find(({ id }) => id === memberId) ?? null),
  });
  const [{ remaining, needed } = countWithout(null)] = candidateIds
    .map(countWithout)
    .toSorted((a, b) => a.remaining - a.needed - (b.remaining - b.needed));
  const qualifier = candidateIds.length > 1 ? ' (whichever member it is)' : '';
  return `without ${pod}${qualifier}: ${remaining} ${remaining >= needed ? '>=' : '<'} ${needed}, so ${describeOutcome(remaining, needed, view.quorum)}`;
}

function describeOutcome(remaining: number, needed: number, quorum: number): string {
  if (remaining >= needed) return 'the quorum stays';
  return remaining >= quorum ? 'too few voters stay' : 'the quorum is lost';
}

function formatMemberName(member: MemberView): string {
  return toSingleLine(getMemberName(member));
}
