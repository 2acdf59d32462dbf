import { buildClusterView } from '../../decision/cluster-view.ts';
import { isInForce, usesClient, withoutMetrics } from '../../decision/etcd-access.ts';
import { describeInitInPod, describeLocalInit } from '../../decision/messages/guard-command.ts';
import type { Guard } from '../../decision/situation.ts';
import type { NewEvent } from '../../webhook/admission/events.ts';
import { toGuardReference, type ObjectReference } from '../../webhook/admission/guard-source.ts';
import type { ConfigOf } from '../options.ts';
import { isAutoMade } from '../../kubernetes/guards/auto-made.ts';
import { checkByReads } from '../../status/check-by-reads.ts';
import type { GuardSnapshot } from '../../status/observation.ts';
import { toObjectKey } from '../../kubernetes/guards/names.ts';
import { toSingleLine } from '../../text/sanitize.ts';
import { defineCommand, CommandError, describeError } from '../command.ts';
import { filterEffectiveGuards, isGuarding, READ_TIMEOUT_MS } from '../guards/guards.ts';
import { openGuards } from '../guards/open-guards.ts';
import type { GuardAccess } from '../guards/access.ts';
import type { Streams } from '../streams.ts';
import { MEMBER_TIMEOUT_MS, executeMove } from './move.ts';
import {
  planMove,
  describeEtcdctlFallback,
  type SelectedCluster,
  type Move,
  type Plan,
  type MoveRequest,
} from './plan.ts';

/** `etcd-guard handoff`. Moves etcd's leadership to another member. */
export const handOff = defineCommand(openGuards, moveLeadership);

/** Runs the hand-off. Resolves with the exit code or rejects with a CommandError. */
export async function moveLeadership(
  config: ConfigOf<'handoff'>,
  guards: GuardAccess,
  streams: Streams,
): Promise<number> {
  const { pod, to, timeoutMs } = config;
  const { out, err, stop } = streams;
  if (!config.yes && !config.dryRun && streams.ask === null) {
    throw new CommandError(['confirmation requires a terminal: pass --yes']);
  }
  const selectedCluster = await selectGuard(config, guards);
  const guardKey = toObjectKey(selectedCluster.cluster.guard);
  const initialPlan = await queryAndPlan({ pod, to }, selectedCluster);
  if (initialPlan.kind === 'done') {
    const state = pod === null || pod === initialPlan.leader ? 'leads already' : `leads, not ${pod}`;
    out(`${guardKey}: nothing to do: ${initialPlan.leader} ${state}\n`);
    return 0;
  }
  const { from } = initialPlan;
  const { plan, leaderUid } = await refreshPlan(from, to, selectedCluster, guards);
  const direction = `from ${from.pod} to ${plan.to.pod}`;
  if (config.dryRun) {
    out(`${guardKey}: leadership would be moved ${direction}\n`);
    return 0;
  }
  await confirm(`Move leadership of ${guardKey} ${direction}? [y/N] `, config, streams);
  // Log in and read everything again, because the confirmation may have taken minutes.
  await guards.api?.logIn();
  const replan = () => refreshPlan(from, plan.to.pod, selectedCluster, guards);
  const leader = await executeMove({ timeoutMs, stop, replan }).catch((error: unknown) => {
    if (error instanceof CommandError) throw error;
    throw new CommandError([`leadership was not moved: ${describeError(error)}`], 1, error);
  });
  out(`${guardKey}: leadership moved from ${from.pod} to ${leader}\n`);
  const formerLeader = { namespace: guards.namespace, name: from.pod, uid: leaderUid };
  const failure = await guards.recordEvent(buildEvent(formerLeader, leader, selectedCluster));
  if (failure !== null) {
    err(`etcd-guard: the Event about it could not be written: ${toSingleLine(failure)}\n`);
  }
  return 0;
}

/** Returns the named guard, the guard of the named pod, or the only guard in the namespace. */
async function selectGuard(
  { pod, guard, kubectl }: ConfigOf<'handoff'>,
  guards: GuardAccess,
): Promise<SelectedCluster> {
  const { namespace } = guards;
  const snapshots = listEffectiveGuards(await guards.find(namespace), guard);
  const nameMatches = snapshots.filter(({ cluster }) => guard === null || cluster.guard.name === guard);
  const candidates = nameMatches.filter(
    // A guard that cannot be read might select any pod.
    ({ cluster: { pods, failure } }) => pod === null || failure !== undefined || pods.some(({ name }) => name === pod),
  );
  const [selected, second] = candidates;
  if (selected === undefined) {
    const subject = guard === null ? 'no EtcdGuard' : `no EtcdGuard '${guard}'`;
    const withPod = pod === null || nameMatches.length === 0 ? '' : ` with a pod ${pod}`;
    throw new CommandError([`${subject}${withPod} in namespace ${namespace}`], 4);
  }
  if (second !== undefined) {
    const names = candidates.map(({ cluster }) => cluster.guard.name).join(', ');
    throw new CommandError([`several EtcdGuards match: set --guard to one of ${names}`]);
  }
  return { ...selected, kubectl };
}

/**
 * Returns the guards that are neither being deleted nor overridden by another. Throws a CommandError if the guard
 * called `name` is overridden.
 */
function listEffectiveGuards(snapshots: readonly GuardSnapshot[], name: string | null): readonly GuardSnapshot[] {
  const effective = filterEffectiveGuards(snapshots);
  const named = snapshots.filter(isGuarding).find(({ cluster }) => cluster.guard.name === name);
  if (named === undefined || effective.includes(named)) return effective;
  const podNames = new Set(named.pods.map((pod) => pod.name));
  const others = effective
    .filter(({ pods }) => pods.some((pod) => podNames.has(pod.name)))
    .map(({ cluster }) => cluster.guard.name);
  const until = isAutoMade(named.object.metadata) ? '' : ' until it has seen a quorum';
  const message = `EtcdGuard '${name}' does not apply${until}: its pods are guarded by ${others.join(', ')}. Pass that name to --guard`;
  throw new CommandError([message], 4);
}

function describeMissingClient(guard: Guard): string {
  const access = withoutMetrics(guard.access);
  if (access.kind === 'client' && !isInForce({ access }))
    return `etcd-guard reaches etcd cluster ${toObjectKey(guard)} only by its metrics, so it can't move its leadership. To see why, run \`kubectl describe etcdguard ${guard.name} -n ${guard.namespace}\``;
  const describeInit =
    access.kind === 'none' && access.cause === 'NeedsPassword' ? describeInitInPod : describeLocalInit;
  return `etcd-guard can't log in to etcd cluster ${toObjectKey(guard)}, so it can't move its leadership. To give it the credentials, ${describeInit(guard)}`;
}

/**
 * Asks etcd and plans the move to a member that has just served a read. Rejects with a CommandError if there is none.
 */
async function queryAndPlan(request: MoveRequest, selectedCluster: SelectedCluster): Promise<Plan> {
  const { cluster } = selectedCluster;
  if (!usesClient(cluster.guard)) throw new CommandError([describeMissingClient(cluster.guard)], 3);
  if (cluster.failure === undefined) {
    const answers = await cluster.etcd.ask(cluster.endpoints, MEMBER_TIMEOUT_MS);
    const round = { answers, view: buildClusterView(cluster, answers) };
    const view = await checkByReads(cluster, round, MEMBER_TIMEOUT_MS);
    return planMove(request, selectedCluster, { answers, view });
  }
  const advice = describeEtcdctlFallback(selectedCluster);
  const suffix = advice === null ? '' : ` Meanwhile you can run this ${advice}`;
  const message = `${toObjectKey(cluster.guard)} can't be queried: ${cluster.failure}.${suffix}`;
  throw new CommandError([message], 3);
}

/**
 * Plans the move again from fresh data. Reads the EtcdGuard, its ledger, the pods and the nodes in the same way as a
 * review of the leader's pod. If `to` is null, any eligible member may be chosen.
 */
async function refreshPlan(
  from: Move['from'],
  to: string | null,
  selectedCluster: SelectedCluster,
  { source }: GuardAccess,
) {
  const { namespace, name } = selectedCluster.cluster.guard;
  const leaderPod = { namespace, name: from.pod, pod: null };
  const { clusters, target } = await source.read(leaderPod, READ_TIMEOUT_MS);
  const [selectingCluster] = clusters;
  if (selectingCluster === undefined || clusters.length > 1 || selectingCluster.guard.name !== name) {
    const guardKey = toObjectKey(selectedCluster.cluster.guard);
    const message = `${guardKey} does not select ${from.pod}, or another EtcdGuard does too; nothing was moved`;
    throw new CommandError([message], 1);
  }
  const cluster = {
    ...selectingCluster,
    pods: (await selectingCluster.withSuccessorFacts?.(READ_TIMEOUT_MS)) ?? selectingCluster.pods,
  };
  const plan = await queryAndPlan({ pod: from.pod, to }, { ...selectedCluster, cluster });
  if (plan.kind === 'move' && plan.from.id === from.id) {
    return { cluster, plan, leaderUid: target.uid };
  }
  throw new CommandError(['another member has become the leader; nothing was moved, try again'], 1);
}

async function confirm(question: string, { yes }: ConfigOf<'handoff'>, { ask }: Streams): Promise<void> {
  if (yes || ask === null) return;
  const answer = await ask(question);
  if (!/^\s*y(es)?\s*$/i.test(answer ?? '')) throw new CommandError(['nothing was moved'], 1);
}

/** Builds the Event recorded on the former leader's pod and on the EtcdGuard. */
function buildEvent(from: Omit<ObjectReference, 'kind'>, to: string, { cluster }: SelectedCluster): NewEvent {
  return {
    involvedObjects: [{ kind: 'Pod', ...from }, toGuardReference(cluster)],
    type: 'Normal',
    reason: 'LeadershipMoved',
    action: 'MovedLeadership',
    message: `Leadership of etcd cluster ${toObjectKey(cluster.guard)} was moved from ${from.name} to ${to} by hand (etcd-guard handoff).`,
  };
}
