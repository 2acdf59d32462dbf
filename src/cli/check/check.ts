import type { ConfigOf } from '../options.ts';
import {
  leads,
  memberName,
  votersToKeep,
  type ClusterView,
  type MemberView,
  quorumOf,
} from '../../decision/cluster-view.ts';
import { names } from '../../decision/words/wording.ts';
import type { DryRun } from '../../status/dry-run.ts';
import { byName } from '../../text/by-name.ts';
import { oneLine } from '../../text/plain.ts';
import { openGuards } from '../guards/guards.ts';
import { printedDocument } from '../printed-document.ts';
import { command, CommandError } from '../command.ts';
import { askAboutNamed, EXIT_CODES, outcomeOf, verdictWords } from './dry-run.ts';

/** `etcd-guard check` */
export const check = command(openGuards, async (config: ConfigOf<'check'>, guards, streams) => {
  const { pod, via, output } = config;
  const { namespace } = guards;
  const operation = config.eviction ? 'eviction' : 'delete';
  const finding = await askAboutNamed(pod, { guards, via, operation, note: streams.err });
  if (finding === null) {
    throw new CommandError([`there is no pod ${pod} in namespace ${namespace}`], 4);
  }
  const { guard, decision, reason, message, warnings, view } = finding;
  const report = {
    pod,
    namespace,
    guard: guard?.name ?? null,
    operation,
    decision,
    reason,
    message,
    warnings,
    ...clusterFacts(view),
    ...(finding.via === 'webhook' && { via: finding.via }),
  };
  streams.out(output === 'text' ? asText(pod, finding) : printedDocument(report, output));
  return EXIT_CODES[outcomeOf(finding)];
});

function asText(pod: string, finding: DryRun): string {
  const { message, warnings, view } = finding;
  const lines = [
    `${verdictWords(finding)}: ${message}`,
    ...arithmetic(pod, view).map((line) => `  ${line}`),
    ...warnings.map((warning) => `Warning: ${warning}`),
  ];
  return `${lines.join('\n')}\n`;
}

const NOTHING_KNOWN = { leader: null, term: null, healthy: null, voters: null, quorum: null };

/** Returns the cluster's figures for the JSON output. Unknown values are null. */
function clusterFacts(view: ClusterView | null) {
  if (view === null || view.list !== 'agreed') return NOTHING_KNOWN;
  return {
    leader: view.leader.kind === 'confirmed' ? view.leader.id : null,
    term: view.term === null ? null : Number(view.term),
    healthy: view.healthyVoters,
    voters: view.voters,
    quorum: view.quorum,
  };
}

/** How many members a line names before it says "and N more". */
const NAMES_SHOWN = 7;

/**
 * Returns the lines that show the quorum arithmetic behind a verdict. Empty if etcd was not asked
 * or no member list was agreed.
 */
export function arithmetic(pod: string, view: ClusterView | null): readonly string[] {
  if (view === null || view.list !== 'agreed') return [];
  const voters = view.members
    .filter(({ learner }) => !learner)
    .toSorted((a, b) => byName(nameOf(a), nameOf(b)));
  const healthy = voters.filter(({ health }) => health === 'Healthy');
  const others = voters
    .filter(({ health }) => health !== 'Healthy')
    .map((member) => `${nameOf(member)} (${oneLine(member.why)})`);
  return [
    `leader: ${leaderOf(view)}`,
    `voters: ${view.voters}, so the quorum is ${view.quorum}${expected(view)}`,
    `healthy now: ${healthy.length}${healthy.length === 0 ? '' : ` (${names(healthy.map(nameOf), NAMES_SHOWN)})`}`,
    ...(others.length === 0 ? [] : [`not healthy: ${names(others, NAMES_SHOWN)}`]),
    without(pod, view, healthy),
  ];
}

function leaderOf(view: ClusterView): string {
  const leader = view.members.find(({ id }) => leads(view, id));
  if (leader !== undefined) return `${nameOf(leader)}, named by a quorum`;
  return view.leader.kind === 'leaderless'
    ? 'none; the voters that answer report none'
    : 'not confirmed; no quorum of voters agrees on one';
}

function expected({ voters, expectedVoters }: ClusterView): string {
  if (voters >= expectedVoters) return '';
  return `; ${expectedVoters} are expected, so ${quorumOf(expectedVoters)} have to stay`;
}

/**
 * Describes the quorum without the pod. If the pod could be one of several members, uses the worst
 * case.
 */
function without(pod: string, view: ClusterView, healthy: readonly MemberView[]): string {
  const readings = view.readingsOf(pod);
  const [{ left, needed } = { left: healthy.length, needed: view.quorum }] = readings
    .map((reading) => {
      const leaving = healthy.find(({ id }) => id === reading) ?? null;
      const staying = healthy.length - (leaving === null ? 0 : 1);
      return { left: staying, needed: votersToKeep(view, leaving) };
    })
    .toSorted((a, b) => a.left - a.needed - (b.left - b.needed));
  const sure = readings.length > 1 ? ' (whichever member it is)' : '';
  return `without ${pod}${sure}: ${left} ${left >= needed ? '>=' : '<'} ${needed}, so ${outcome(left, needed, view.quorum)}`;
}

function outcome(left: number, needed: number, quorum: number): string {
  if (left >= needed) return 'the quorum stays';
  return left >= quorum ? 'too few voters stay' : 'the quorum is lost';
}

function nameOf(member: MemberView): string {
  return oneLine(memberName(member));
}
