import { until } from '../harness/processes/until.ts';
import type { Actor } from './actor.ts';
import { now, type History } from './history.ts';
import type { ChaosCluster } from './chaos-cluster.ts';

/** How long the cluster may take to recover after all faults have ended. */
const WHOLE_MS = 90_000;
/** A reservation that nobody used may stand for two minutes. */
const WITHIN_MS = 150_000;
const PAUSE_MS = 500;

export interface LivenessPhase {
  readonly chaosCluster: ChaosCluster;
  readonly history: History;
  readonly actor: Actor;
  readonly round: number;
  readonly over: AbortSignal;
}

/**
 * Runs with no faults and no actors: waits until the cluster is healthy, deletes each follower in turn, and checks that
 * the leader is refused throughout.
 */
export async function runLivenessPhase(phase: LivenessPhase): Promise<void> {
  const { chaosCluster, history, round, over } = phase;
  const from = now();
  const deleted: string[] = [];
  let leaderRefused = 0;
  let trouble = '';
  const listRemaining = (): readonly string[] =>
    chaosCluster.members
      .map(({ name }) => name)
      .filter((name) => name !== chaosCluster.getLeader() && !deleted.includes(name));
  try {
    await waitUntilWhole(phase);
    await replaceLosing(phase);
    while (listRemaining().length > 0 && now() - from < WITHIN_MS && !over.aborted) {
      leaderRefused += await tryLeader(phase);
      const gone = await deleteOneOf(listRemaining(), phase);
      if (gone !== null) deleted.push(gone);
      else await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
    }
  } catch (error) {
    trouble = describeWithCause(error);
  }
  if (over.aborted) return;
  history.add({
    kind: 'liveness',
    round,
    tookMs: now() - from,
    withinMs: WHOLE_MS + WITHIN_MS,
    deleted,
    left: [...listRemaining()],
    leaderRefused,
    trouble,
  });
}

/** Replaces members as the runbook for a Terminating PVC says: one at a time, the leader last. */
async function replaceLosing(phase: LivenessPhase): Promise<void> {
  const { chaosCluster } = phase;
  for (;;) {
    const losing = await chaosCluster.claims.listLosingData(chaosCluster.members.map(({ name }) => name));
    const next = losing.find((name) => name !== chaosCluster.getLeader()) ?? losing[0];
    const member = chaosCluster.members.find(({ name }) => name === next);
    if (member === undefined || phase.over.aborted) return;
    await chaosCluster.membership.leave(member);
    const isReplaced = async (): Promise<boolean> => (await deleteOneOf([member.name], phase)) !== null;
    await until(`${member.name} is replaced`, isReplaced, { timeoutMs: 2 * WHOLE_MS });
  }
}

function describeWithCause(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error.cause === undefined ? error.message : `${error.message}: ${describeWithCause(error.cause)}`;
}

/** Returns how often the leader's deletion was refused. */
async function tryLeader({ chaosCluster, actor }: LivenessPhase): Promise<number> {
  const leader = chaosCluster.getLeader();
  return leader !== null && (await actor.do('delete', leader)) === 403 ? 1 : 0;
}

/** Deletes the first pod that is allowed, and returns its name once it is back. */
async function deleteOneOf(names: readonly string[], phase: LivenessPhase): Promise<string | null> {
  const { actor, chaosCluster, over } = phase;
  for (const name of names) {
    const uid = chaosCluster.pods.find(name)?.metadata.uid;
    if ((await actor.do('delete', name)) !== 200) continue;
    const isAnother = (): boolean => {
      const current = chaosCluster.pods.find(name)?.metadata.uid;
      return over.aborted || (current !== undefined && current !== uid);
    };
    await until(`${name} is made anew`, isAnother, { timeoutMs: WHOLE_MS });
    await waitUntilWhole(phase);
    return name;
  }
  return null;
}

async function waitUntilWhole({ chaosCluster, over }: LivenessPhase): Promise<void> {
  const is = (): boolean | Promise<boolean> => over.aborted || chaosCluster.isWhole();
  await until('the cluster is whole again', is, { timeoutMs: WHOLE_MS, intervalMs: 100 });
}
