import type { NewEvent } from '../../webhook/admission/events.ts';
import { referenceTo, type ObjectReference } from '../../webhook/admission/guard-source.ts';
import type { ConfigOf } from '../options.ts';
import { guardKey } from '../../cluster/guards/guard-name.ts';
import { oneLine } from '../../text/plain.ts';
import { command, CommandError, explained } from '../command.ts';
import { guardsThatCount, openGuards, READ_MS } from '../guards/guards.ts';
import type { Guards } from '../guards/access.ts';
import type { Streams } from '../streams.ts';
import { ASK_MS, move } from './move.ts';
import {
  planFor,
  recordedWay,
  type ChosenCluster,
  type Move,
  type Plan,
  type WantedMove,
} from './plan.ts';

/** `etcd-guard handoff` */
export const handOff = command(openGuards, moveLeadership);

/** Runs the hand-off. Resolves with the exit code or rejects with a CommandError. */
export async function moveLeadership(
  config: ConfigOf<'handoff'>,
  guards: Guards,
  streams: Streams,
): Promise<number> {
  const { pod, to, timeoutMs } = config;
  const { out, err, stop } = streams;
  if (!config.yes && !config.dryRun && streams.ask === null) {
    throw new CommandError(['there is no terminal to confirm it: give --yes']);
  }
  const found = await choose(config, guards);
  const title = guardKey(found.cluster.guard);
  const first = await planOf({ pod, to }, found);
  if (first.kind === 'done') {
    const already = pod === null || pod === first.leader ? 'leads already' : `leads, not ${pod}`;
    out(`${title}: nothing to do: ${first.leader} ${already}\n`);
    return 0;
  }
  const { from } = first;
  const { plan, leaderUid } = await planAnew(from, to, found, guards);
  const words = `from ${from.pod} to ${plan.to.pod}`;
  if (config.dryRun) {
    out(`${title}: leadership would be moved ${words}\n`);
    return 0;
  }
  await confirm(`Move leadership of ${title} ${words}? [y/N] `, config, streams);
  // Read everything again, because the confirmation may have taken minutes.
  const again = () => planAnew(from, plan.to.pod, found, guards);
  const leader = await move({ timeoutMs, stop, plan: again }).catch((error: unknown) => {
    if (error instanceof CommandError) throw error;
    throw new CommandError([`leadership was not moved: ${explained(error)}`], 1);
  });
  out(`${title}: leadership moved from ${from.pod} to ${leader}\n`);
  const former = { namespace: guards.namespace, name: from.pod, uid: leaderUid };
  const failure = await guards.recordEvent(eventFor(former, leader, found));
  if (failure !== null) {
    err(`etcd-guard: the Event about it could not be written: ${oneLine(failure)}\n`);
  }
  return 0;
}

/** Returns the named guard, the guard of the named pod, or the only guard. */
async function choose({ pod, guard }: ConfigOf<'handoff'>, guards: Guards): Promise<ChosenCluster> {
  const { namespace } = guards;
  const all = guardsThatCount(await guards.find(namespace));
  const named = all.filter(({ cluster }) => guard === null || cluster.guard.name === guard);
  const having = named.filter(
    // A guard that cannot be read might select any pod.
    ({ cluster: { pods, fault } }) =>
      pod === null || fault !== undefined || pods.some(({ name }) => name === pod),
  );
  const [only, second] = having;
  if (only === undefined) {
    const what = guard === null ? 'no EtcdGuard' : `no EtcdGuard '${guard}'`;
    const withPod = pod === null || named.length === 0 ? '' : ` with a pod ${pod}`;
    throw new CommandError([`${what}${withPod} in namespace ${namespace}`], 4);
  }
  if (second !== undefined) {
    const names = having.map(({ cluster }) => cluster.guard.name).join(', ');
    throw new CommandError([`which EtcdGuard? --guard takes one of ${names}`]);
  }
  return only;
}

/** Asks etcd and plans the move. Rejects with a CommandError if leadership cannot be moved. */
async function planOf(wanted: WantedMove, found: ChosenCluster): Promise<Plan> {
  const { cluster } = found;
  if (cluster.fault === undefined) {
    return planFor(wanted, found, await cluster.etcd.ask(cluster.endpoints, ASK_MS));
  }
  const way = recordedWay(found);
  const otherwise = way === '' ? '' : ` What can be run meanwhile, ${way}`;
  const why = `${guardKey(cluster.guard)} can't be asked: ${cluster.fault}.${otherwise}`;
  throw new CommandError([why], 3);
}

/**
 * Plans the move again from the current guard, ledger, pods and cordons, read as for a request
 * about the leader's pod. If `to` is null, any eligible member may be chosen.
 */
async function planAnew(
  from: Move['from'],
  to: string | null,
  found: ChosenCluster,
  { source }: Guards,
) {
  const { namespace, name } = found.cluster.guard;
  const subject = { namespace, name: from.pod, pod: null };
  const { clusters, target } = await source.read(subject, READ_MS);
  const [only] = clusters;
  if (only === undefined || clusters.length > 1 || only.guard.name !== name) {
    const title = guardKey(found.cluster.guard);
    const why = `${title} is not the one EtcdGuard that selects ${from.pod}; nothing was moved`;
    throw new CommandError([why], 1);
  }
  const cluster = { ...only, pods: (await only.withCordons?.(READ_MS)) ?? only.pods };
  const plan = await planOf({ pod: from.pod, to }, { ...found, cluster });
  if (plan.kind === 'move' && plan.from.id === from.id) {
    return { cluster, plan, leaderUid: target.uid };
  }
  throw new CommandError(['another member leads by now; nothing was moved, try again'], 1);
}

async function confirm(
  question: string,
  { yes }: ConfigOf<'handoff'>,
  { ask }: Streams,
): Promise<void> {
  if (yes || ask === null) return;
  const answer = await ask(question);
  if (!/^\s*y(es)?\s*$/i.test(answer ?? '')) throw new CommandError(['nothing was moved'], 1);
}

/** Builds the Event recorded on the former leader's pod and on the guard. */
function eventFor(
  from: Omit<ObjectReference, 'kind'>,
  to: string,
  { cluster }: ChosenCluster,
): NewEvent {
  return {
    about: [{ kind: 'Pod', ...from }, referenceTo(cluster)],
    type: 'Normal',
    reason: 'LeadershipMoved',
    action: 'MovedLeadership',
    message: `Leadership of etcd cluster ${guardKey(cluster.guard)} was moved from ${from.name} to ${to} by hand (etcd-guard handoff).`,
  };
}
