import { setTimeout as sleep } from 'node:timers/promises';
import type { Dice } from '../dice.ts';
import type { Outcome } from './episodes.ts';
import { filterEvents } from './history.ts';
import { undoSlips, waitForProtection } from './undo.ts';
import { pickRetention, SLIP_NAMES, Slips, type Slip } from './slips.ts';
import type { World } from './world.ts';

const SLIPS_PER_EPISODE = 6;
/** How long the retries go on after the last slip has begun and the disturbance has ended. */
const RETRYING_MS = 3_000;

/** Disturbs the cluster, and resolves to a description once the disturbance is over. */
export type Disturbance = (world: World, dice: Dice, durationMs: number) => Promise<string>;

/** Plays slips in random order, and finally deletes all PVCs. The disturbance starts before or during the slips. */
export async function playSlips(world: World, dice: Dice, disturb?: Disturbance): Promise<Outcome> {
  await waitForProtection(world);
  const retention = await pickRetention(world, dice);
  const names = new Set<Slip>([...dealSlips(world, dice), 'allClaims']);
  const [delayMs, durationMs] = [dice.pick([0, 0, 1_500, 3_000]), dice.pickBetween(5_000, 9_000)];
  const slips = new Slips(world, dice.fork());
  const disturbing = sleep(delayMs).then(() => disturb?.(world, dice, durationMs));
  for (const name of names) await slips.begin(name);
  const disturbance = (await disturbing) ?? 'nothing else';
  await sleep(RETRYING_MS);
  for (const played of await slips.end()) world.history.add({ kind: 'slip', ...played });
  return { detail: `${retention}; ${[...names].join(', ')}; ${disturbance}`, repair: undoSlips };
}

/**
 * Plays slips with a StatefulSet that deletes its PVCs, and finally deletes the EtcdGuard, the namespace and all PVCs.
 * The disturbance starts while the denied requests are being retried.
 */
export async function disturbRetries(
  world: World,
  dice: Dice,
  disturb: Disturbance,
  leftOut: readonly Slip[] = [],
): Promise<Outcome> {
  await waitForProtection(world);
  await pickRetention(world, dice, ['Delete']);
  const dealt = new Set<Slip>([...dealSlips(world, dice), 'guard', 'namespace', 'allClaims']);
  const names = [...dealt].filter((name) => !leftOut.includes(name));
  const slips = new Slips(world, dice.fork());
  try {
    for (const name of names) await slips.begin(name);
    const disturbance = await disturb(world, dice, dice.pickBetween(5_000, 9_000));
    await sleep(RETRYING_MS);
    return { detail: `${names.join(', ')}; ${disturbance}`, repair: undoSlips };
  } finally {
    for (const played of await slips.end()) world.history.add({ kind: 'slip', ...played });
  }
}

/** Picks the slips that were played least often, not counting missed ones, so that a run covers all of them. */
function dealSlips({ history }: World, dice: Dice): Slip[] {
  const played = filterEvents(history.events, 'slip').filter(({ outcome }) => outcome !== 'missed');
  const count = (slip: Slip): number => played.filter(({ name }) => name === slip).length;
  const rarest = dice.shuffle(SLIP_NAMES).toSorted((a, b) => count(a) - count(b));
  return dice.shuffle(rarest.slice(0, SLIPS_PER_EPISODE));
}

export const stopGuard: Disturbance = async ({ installation, history }, _dice, durationMs) => {
  const startSuccessors = await installation.kill(installation.processes.length);
  history.addNote('the guard is down');
  await sleep(durationMs);
  await startSuccessors();
  return 'the guard was down';
};

export const slowDownGuard: Disturbance = async ({ installation, proxy, history }, dice, durationMs) => {
  const { processes } = installation;
  const delayMs = dice.pick([null, 1_000, 2_200, 4_000]);
  if (delayMs === null) for (const process of processes) process.pause();
  else proxy.slowDown(delayMs);
  history.addNote('the guard is slow');
  // Longer than the webhooks' timeout.
  await sleep(durationMs + 6_000);
  for (const process of processes) process.resume();
  proxy.heal();
  return delayMs === null ? 'the guard hung' : `the guard's API calls took ${delayMs} ms`;
};

export const crashMembers: Disturbance = async ({ members }, dice, durationMs) => {
  const crashed = dice.shuffle(members).slice(0, dice.pick([1, 1, 2, 3]));
  // One after the other, so that their volumes differ.
  for (const member of crashed) {
    member.hold = dice.pick(['crash', 'pending'] as const);
    await member.stop(0);
    await sleep(durationMs / crashed.length);
  }
  for (const member of crashed) member.hold = null;
  return `${crashed.map(({ name }) => name).join(' and ')} crashed`;
};
