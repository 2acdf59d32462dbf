import { describeRuns, formatAllCounts, formatDiscards, formatHeadlines } from '../clients/summary.ts';
import { WRITES_PER_SECOND } from '../clients/writer.ts';
import { PART_NAMES, type PartName } from '../part-names.ts';
import * as costs from './costs.ts';
import { formatDecimal, formatTable } from './markdown.ts';
import type { Figures, Results } from './results.ts';

type Clients = NonNullable<Figures['clients']>;

/** Returns the Markdown for each marker in the docs that belongs to a part that ran. */
export function buildPassages(results: Results): ReadonlyMap<string, string> {
  const passages = describeRun(results);
  const add = <T>(marker: string, part: PartName, figures: T | undefined, format: (figures: T) => string): void => {
    if (!results.parts.includes(part)) return;
    // Older figures would pass for those of this run and this machine.
    const failed = `There are no figures here, because the \`${part}\` part of the benchmark failed.`;
    passages.set(marker, figures === undefined ? failed : format(figures));
  };
  const { figures, versions } = results;
  add('comparison', 'clients', figures.clients, ({ runs }) => formatHeadlines(runs));
  add('comparison-runs', 'clients', figures.clients, (clients) => describeHeadlines(clients, results));
  add('clients-runs', 'clients', figures.clients, describeCounts);
  add('clients', 'clients', figures.clients, ({ runs }) => formatAllCounts(runs));
  add('discards', 'clients', figures.clients, ({ runs }) => formatDiscards(runs));
  add('cost', 'apiserver', figures.requestMs, costs.describeCost);
  add('requests', 'apiserver', figures.requestMs, costs.formatRequests);
  add('evictions', 'apiserver', figures.evictions, costs.formatEvictions);
  add('drain', 'apiserver', figures.evictions, costs.formatDrain);
  add('overload', 'overload', figures.overload, costs.formatOverload);
  add('cpu-at-rest', 'overload', figures.overload, costs.formatCpuAtRest);
  add('deletions', 'overload', figures.deletions, costs.formatDeletions);
  add('bursts', 'overload', figures.overloadComparison, costs.formatBursts);
  add('overload-comparison', 'overload', figures.overloadComparison, (bursts) =>
    costs.formatOverloadComparison(bursts, versions),
  );
  add('pvc-bursts', 'overload/pvcs', figures.claimBursts, costs.formatBursts);
  add('pvc-comparison', 'overload/pvcs', figures.claimBursts, (bursts) =>
    costs.formatClaimComparison(bursts, versions),
  );
  add('secured', 'secured', figures.secured, costs.formatSecured);
  add('secured-reviews', 'secured', figures.secured, costs.formatSecuredReviews);
  add('reviews', 'one', figures.reviewMs, costs.formatReviews);
  add('throughput', 'load', figures.throughput, costs.formatThroughput);
  add('hang', 'hang', figures.hangMs, costs.formatHang);
  add('crowd', 'crowd', figures.crowd, costs.formatCrowd);
  add('startup', 'startup', figures.startup, costs.formatStartup);
  add('growth', 'growth', figures.growthFromFile, costs.formatGrowth);
  add('growth-cluster', 'growth-cluster', figures.growthInCluster, costs.formatGrowth);
  add('auto-protect', 'auto-protect', figures.autoProtect, costs.formatAutoProtect);
  return passages;
}

/** The part `secured` names its run and its missed targets separately, so it can be published without the others. */
function describeRun(results: Results): Map<string, string> {
  const { parts, targets } = results;
  const passages = new Map<string, string>();
  if (parts.some((part) => part !== 'secured')) {
    passages.set('machine', describeMachine(results));
    passages.set('targets', describeTargets(targets.filter(({ part }) => part !== 'secured')));
  }
  if (parts.includes('secured')) {
    passages.set('secured-machine', describeSecuredMachine(results));
    passages.set('secured-targets', describeTargets(targets.filter(({ part }) => part === 'secured')));
  }
  return passages;
}

function describeMachine(results: Results): string {
  const { parts, machine } = results;
  const isComplete = parts.length === PART_NAMES.length;
  const subject = isComplete ? 'Unless a section names its run, the figures on this page' : 'The latest figures';
  return [
    `${subject} come from one run of \`${formatCommand(results)}\` on ${describeHardware(results)}.`,
    `That run used Node.js ${machine.nodeVersion}, and etcd ${machine.etcdVersion} for the measurements of costs.`,
    ...(isComplete ? [] : ['The figures of the other parts come from an earlier run, possibly on another machine.']),
  ].join('\n');
}

function describeSecuredMachine(results: Results): string {
  const { parts, machine } = results;
  const run = parts.length === 1 ? 'a separate run' : 'one run';
  return [
    `These figures come from ${run} of \`${formatCommand(results)}\` on ${describeHardware(results)}.`,
    `That run used Node.js ${machine.nodeVersion} and etcd ${machine.etcdVersion}.`,
  ].join('\n');
}

function formatCommand({ isQuick, parts }: Results): string {
  const only = parts.length === PART_NAMES.length ? [] : ['--only', parts.join(',')];
  const flags = [...(isQuick ? ['--quick'] : []), ...only];
  return ['npm run bench', ...(flags.length > 0 ? ['--', ...flags] : [])].join(' ');
}

function describeHardware({ machine }: Results): string {
  return `a machine with ${machine.cpus} CPU${machine.cpus === 1 ? '' : 's'} (${machine.model})`;
}

function describeTargets(targets: Results['targets']): string {
  const missed = targets.filter(({ met }) => !met);
  if (missed.length === 0) return 'That run met all of its targets.';
  const lines = missed.map(({ what, figure, target }) =>
    target === ''
      ? [what, 'failed with an error', 'no error']
      : [what, Number.isNaN(figure) ? 'no valid run' : formatDecimal(figure, Number.isInteger(figure) ? 0 : 2), target],
  );
  return formatTable(['Target that the run missed', 'Result', 'Target'], lines);
}

function describeHeadlines(clients: Clients, results: Results): string {
  const { runs } = clients;
  return [
    `Each figure is the mean of ${describeRuns(runs, 'headlines')} on ${describeHardware(results)}.`,
    describeSetup(clients),
  ].join('\n');
}

function describeCounts(clients: Clients): string {
  return [
    describeSetup(clients),
    `Each cell shows the mean of ${describeRuns(clients.runs, 'all')}, with the lowest and the highest value in parentheses if they differ.`,
  ].join('\n');
}

function describeSetup({ etcdVersion, kubernetesVersion }: Clients): string {
  return `A client sent ${WRITES_PER_SECOND} writes per second to etcd ${etcdVersion} on Kubernetes ${kubernetesVersion}.`;
}
