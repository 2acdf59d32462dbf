/** Plays each scene once without a fault, and then again for each fault of each call to the API server or to etcd. */
import { expect, onTestFinished, vi } from 'vitest';
import type { KubernetesObject } from '../../src/kubernetes/api/api.ts';
import { getEtcdAccess } from '../../src/kubernetes/guards/etcd-access.ts';
import { hasDeletionProtection } from '../../src/kubernetes/guards/deletion-protection.ts';
import {
  getRawLedger,
  parseGuard,
  parseGuardStatus,
  parseSelector,
} from '../../src/kubernetes/guards/guard-resource.ts';
import { parseTrialRecord } from '../../src/kubernetes/guards/trial-record.ts';
import { parseClaimOnlyRecords, parseVolumeRecords } from '../../src/kubernetes/guards/volume-records.ts';
import { LEFTOVER_CONDITIONS } from '../../src/status/leftovers/leftovers.ts';
import { inject, listInjections, RIVAL_CLAIM, type Injection } from './faults.ts';
import type { Step } from './steps.ts';
import { REVIEW_TIMEOUT_MS, GuardedStatefulSet } from './guarded-stateful-set.ts';
import { sampleInShortRun } from '../harness/runner/once.ts';

export type Request = (guarded: GuardedStatefulSet) => Promise<string>;
/** A title, the outcome without a fault, the request, and what has happened before. */
export type ReviewScene = [string, string, Request, ...Step[]];
/** A title, what the EtcdGuard gains and loses without a fault, and what has happened before. */
export type ControllerScene = [string, readonly string[], ...Step[]];

/** All harm that is accepted, as `SCENE: CALL FAULT: HARM`. The quoted titles are those of docs/dev/decision.md. */
const EXCEPTIONS: readonly RegExp[] = [
  // "EtcdGuards that are not in force": AllowUntilSeen allows while no quorum answers, or a permission is missing.
  /never seen: (ask etcd .* all members.*|get secrets is forbidden): allowed$/,
  // "Expected voters": etcd's own quorum is enough if the replicas can't be read, or the member is not healthy.
  /were five: (get statefulsets .*|ask etcd .* at member 1): allowed$/,
  // "StatefulSets": this webhook fails open, and each pod still gets its own review.
  /^StatefulSet .*: list etcdguards .*: allowed$/,
  /^StatefulSet scaled .*: get statefulsets .*: allowed$/,
  // "StatefulSets": no loss is known of pods that can't be read.
  /scaled to 0 with an emptyDir: list pods .*: allowed$/,
  // "StatefulSets": without the permission to list PVCs, the retention policy decides.
  /idle PVCs: list persistentvolumeclaims is forbidden: allowed$/,
  // "A cluster of its own": if only one of the clusters shows a quorum, it is judged as the only one.
  /scaled back (past a silent pod|to an empty founder): ask etcd .* at member \d: allowed$/,
  // ADR 0004: an entry is left to expire if another review may rely on it, or if it can't be removed.
  /^(?!hand-off that etcd refuses).*: replace etcdguards (loses its answer|ends after the deadline): refused with \+/,
  /^hand-off.*: \w+ etcdguards ((times out|conflicts) from then on|is forbidden): refused with \+/,
  // ADR 0004: an allow that no quorum depends on is reserved only if that is possible.
  /^dead pod .*: replace etcdguards .*: allowed without \+/,
  // "A container that is down": a ConfigMap that may not be read can hide that the WAL is elsewhere.
  /WAL by (envFrom|a computed config file): get configmaps is forbidden: allowed$/,
  // "A lost node": such a ConfigMap hides the directory, so the mounts decide.
  /by envFrom misses its PVC: get configmaps is forbidden: allowed$/,
  // A PVC that can't be read may exist. If it does not, the garbage collector takes it off the owners.
  /^a deleted PVC: get persistentvolumeclaims .*: \+owner/,
  // A condition that is kept without the permission to check it would never end.
  /^a reported restore, replacement and override: \w+ (persistentvolumeclaims|statefulsets) is forbidden: -(RestoreF|ReplacementF|OverridesE)/,
];

/** Lists what the EtcdGuard holds that protects the quorum or data, its record of a trial, and its leftovers. */
function listState({ api }: GuardedStatefulSet, sinceMs: number): readonly string[] {
  const guard = api.find('EtcdGuard', 'etcd');
  if (guard === null) return [];
  return [
    'guard',
    ...(parseSelector(guard)?.matchLabels?.['app'] === 'etcd' ? ['selector'] : []),
    ...(hasDeletionProtection(guard) ? ['protection'] : []),
    ...(guard.metadata.ownerReferences ?? []).map(({ name }) => `owner ${name}`),
    ...Object.values(parseVolumeRecords(guard)).flatMap(({ claim, removed }) => (removed ? [] : `record ${claim}`)),
    ...Object.values(parseClaimOnlyRecords(guard)).map(({ claim, spare }) => `${spare ? 'spare' : 'kept'} ${claim}`),
    ...(getEtcdAccess(guard).kind === 'none' ? ['data-only'] : []),
    ...(getEtcdAccess(guard).kind === 'metrics' ? [`metrics of ${parseGuardStatus(guard).expectedVoters} voters`] : []),
    ...Object.keys(getRawLedger(guard)).map((uid) => `reservation ${uid}`),
    ...listRecentEntries(guard, sinceMs).map((uid) => `recent ${uid}`),
    ...listTrial(guard),
    ...LEFTOVER_CONDITIONS.filter((name) => parseGuardStatus(guard).conditions?.some(({ type }) => type === name)),
  ];
}

function listTrial(guard: KubernetesObject): readonly string[] {
  const record = parseTrialRecord(guard);
  if (record === null) return [];
  const { gaps = [], endTime, wouldDeny = [], wouldTransfer } = record;
  return [
    'trial',
    ...gaps.map((_, index) => `trial gap ${index + 1}`),
    ...(endTime === undefined ? [] : ['trial end']),
    ...wouldDeny.map(({ count }) => `would deny ${count}`),
    ...(wouldTransfer === undefined ? [] : [`would transfer ${wouldTransfer.count}`]),
  ];
}

/** Lists the pods whose entries still cover a deletion, so that a renewal shows as a change. */
function listRecentEntries(guard: KubernetesObject, sinceMs: number): readonly string[] {
  const entries = Object.entries(parseGuard(guard).guard?.ledger ?? {});
  return entries.flatMap(([uid, { time, claim }]) => (claim === undefined && Date.parse(time) >= sinceMs ? uid : []));
}

const without = (items: readonly string[], others: readonly string[]) => items.filter((item) => !others.includes(item));

/** Returns the calls of the work, and a function that lists what the EtcdGuard has gained (+) and lost (-). */
async function play(steps: readonly Step[], injection: Injection | null, work: Step) {
  const guarded = new GuardedStatefulSet();
  for (const step of steps) step(guarded);
  const rival = injection?.fault.name.startsWith('conflicts') ? [`reservation uid-of-${RIVAL_CLAIM}`] : [];
  const sinceMs = Date.now() - 60_000;
  const before = [...listState(guarded, sinceMs), ...rival];
  const calls = await inject(guarded, injection, async () => {
    await work(guarded);
    // Late writes and releases end within this time.
    await vi.advanceTimersByTimeAsync(60_000);
  });
  vi.clearAllTimers();
  const listChanges = () => {
    const now = listState(guarded, sinceMs);
    const lost = without(before, now.length === 0 ? rival : now);
    return [...without(now, before).map((item) => `+${item}`), ...lost.map((item) => `-${item}`)];
  };
  return { guarded, calls, listChanges };
}

async function playReview(steps: readonly Step[], injection: Injection | null, request: Request) {
  let outcome = 'late';
  const { guarded, calls, listChanges } = await play(steps, injection, async (given) => {
    const answer = request(given);
    await vi.advanceTimersByTimeAsync(REVIEW_TIMEOUT_MS);
    outcome = await Promise.race([answer, Promise.resolve(outcome)]);
  });
  return { outcome, calls, changes: listChanges(), leader: guarded.etcd.leader };
}

/** Returns all harm that the faults do, except what is accepted. */
async function sweep(title: string, calls: readonly string[], listHarm: (at: Injection) => Promise<readonly string[]>) {
  const lines = new Set<string>();
  for (const at of sampleInShortRun(listInjections(calls))) {
    for (const harm of await listHarm(at)) lines.add(`${title}: ${at.call} ${at.fault.name}: ${harm}`);
  }
  return [...lines].filter((line) => !EXCEPTIONS.some((exception) => exception.test(line)));
}

/** Returns the faults that turn a refusal into an allow, or after which the ledger does not match the answer. */
export async function sweepReview([title, expected, request, ...steps]: ReviewScene) {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const usual = await playReview(steps, null, request);
  expect(usual.outcome).toBe(expected);
  return sweep(title, usual.calls, async (injection) => {
    const { outcome, changes, leader } = await playReview(steps, injection, request);
    if (outcome === 'late') return ['no answer in time'];
    if (outcome !== 'allowed') return changes.map((change) => `refused with ${change}`);
    if (expected !== 'allowed') return ['allowed'];
    return [
      ...(leader === 'etcd-0' && usual.leader !== leader ? ['allowed while it leads'] : []),
      ...without(usual.changes, changes).map((change) => `allowed without ${change}`),
      ...without(changes, usual.changes).map((change) => `allowed with ${change}`),
    ];
  });
}

/** Returns the faults that make a controller change something else, or that its next run does not make up for. */
export async function sweepController(run: Step, [title, expected, ...steps]: ControllerScene) {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const usual = await play(steps, null, run);
  expect(usual.listChanges()).toEqual(expected);
  return sweep(title, usual.calls, async (injection) => {
    const { guarded, listChanges } = await play(steps, injection, run);
    const unexpected = without(listChanges(), expected);
    if (without(expected, listChanges()).length > 0) await run(guarded);
    return [...unexpected, ...without(expected, listChanges()).map((change) => `the next run lacks ${change}`)];
  });
}
