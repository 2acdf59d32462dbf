import { setTimeout as sleep } from 'node:timers/promises';
import type { SeededRandom } from '../seeded-random.ts';
import type { Outcome } from './episodes.ts';
import { filterEvents } from './history.ts';
import { undoMistakes, waitForProtection } from './undo.ts';
import { pickRetention, MISTAKE_NAMES, Mistakes, type Mistake } from './mistakes.ts';
import type { DataChaosCluster } from './data-chaos-cluster.ts';

const MISTAKES_PER_EPISODE = 6;
/** How long the retries go on after the last slip has begun and the disturbance has ended. */
const RETRYING_MS = 3_000;

/** Disturbs the cluster, and resolves to a description once the disturbance is over. */
export type Disturbance = (chaosCluster: DataChaosCluster, random: SeededRandom, durationMs: number) => Promise<string>;

/** Plays mistakes in random order, and finally deletes all PVCs. The disturbance starts before or during the mistakes. */
export async function playMistakes(
  chaosCluster: DataChaosCluster,
  random: SeededRandom,
  disturb?: Disturbance,
): Promise<Outcome> {
  await waitForProtection(chaosCluster);
  const retention = await pickRetention(chaosCluster, random);
  const names = new Set<Mistake>([...dealMistakes(chaosCluster, random), 'allClaims']);
  const [delayMs, durationMs] = [random.pick([0, 0, 1_500, 3_000]), random.pickBetween(5_000, 9_000)];
  const mistakes = new Mistakes(chaosCluster, random.fork());
  const disturbing = sleep(delayMs).then(() => disturb?.(chaosCluster, random, durationMs));
  for (const name of names) await mistakes.begin(name);
  const disturbance = (await disturbing) ?? 'nothing else';
  await sleep(RETRYING_MS);
  for (const played of await mistakes.end()) chaosCluster.history.add({ kind: 'slip', ...played });
  return { detail: `${retention}; ${[...names].join(', ')}; ${disturbance}`, repair: undoMistakes };
}

/**
 * Plays mistakes with a StatefulSet that deletes its PVCs, and finally deletes the EtcdGuard, the namespace and all PVCs.
 * The disturbance starts while the denied requests are being retried.
 */
export async function disturbRetries(
  chaosCluster: DataChaosCluster,
  random: SeededRandom,
  disturb: Disturbance,
  leftOut: readonly Mistake[] = [],
): Promise<Outcome> {
  await waitForProtection(chaosCluster);
  await pickRetention(chaosCluster, random, ['Delete']);
  const dealt = new Set<Mistake>([...dealMistakes(chaosCluster, random), 'guard', 'namespace', 'allClaims']);
  const names = [...dealt].filter((name) => !leftOut.includes(name));
  const mistakes = new Mistakes(chaosCluster, random.fork());
  try {
    for (const name of names) await mistakes.begin(name);
    const disturbance = await disturb(chaosCluster, random, random.pickBetween(5_000, 9_000));
    await sleep(RETRYING_MS);
    return { detail: `${names.join(', ')}; ${disturbance}`, repair: undoMistakes };
  } finally {
    for (const played of await mistakes.end()) chaosCluster.history.add({ kind: 'slip', ...played });
  }
}

/** Picks the mistakes that were played least often, not counting missed ones, so that a run covers all of them. */
function dealMistakes({ history }: DataChaosCluster, random: SeededRandom): Mistake[] {
  const played = filterEvents(history.events, 'slip').filter(({ outcome }) => outcome !== 'missed');
  const count = (slip: Mistake): number => played.filter(({ name }) => name === slip).length;
  const rarest = random.shuffle(MISTAKE_NAMES).toSorted((a, b) => count(a) - count(b));
  return random.shuffle(rarest.slice(0, MISTAKES_PER_EPISODE));
}

export const stopGuard: Disturbance = async ({ installation, history }, _dice, durationMs) => {
  const startSuccessors = await installation.kill(installation.processes.length);
  history.addNote('the guard is down');
  await sleep(durationMs);
  await startSuccessors();
  return 'the guard was down';
};

export const slowDownGuard: Disturbance = async ({ installation, proxy, history }, random, durationMs) => {
  const { processes } = installation;
  const delayMs = random.pick([null, 1_000, 2_200, 4_000]);
  if (delayMs === null) for (const process of processes) process.pause();
  else proxy.slowDown(delayMs);
  history.addNote('the guard is slow');
  // Longer than the webhooks' timeout.
  await sleep(durationMs + 6_000);
  for (const process of processes) process.resume();
  proxy.heal();
  return delayMs === null ? 'the guard hung' : `the guard's API calls took ${delayMs} ms`;
};

export const crashMembers: Disturbance = async ({ members }, random, durationMs) => {
  const crashed = random.shuffle(members).slice(0, random.pick([1, 1, 2, 3]));
  // One after the other, so that their volumes differ.
  for (const member of crashed) {
    member.hold = random.pick(['crash', 'pending'] as const);
    await member.stop(0);
    await sleep(durationMs / crashed.length);
  }
  for (const member of crashed) member.hold = null;
  return `${crashed.map(({ name }) => name).join(' and ')} crashed`;
};
