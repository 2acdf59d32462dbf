import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Control } from './control.ts';
import {
  countHurtWrites,
  countLeaderChanges,
  countLostWrites,
  countSecondsWithoutWrites,
  type Counts,
} from './counts.ts';
import { hasMachineStalled } from './discards.ts';
import { PODS } from './manifests.ts';
import type { Scenario } from './scenarios.ts';
import type { Etcd } from './bench-cluster.ts';
import { Writer } from './writer.ts';

/** How long clients write before and after a scenario. */
const BEFORE_MS = 1_000;
const AFTER_MS = 200;

/** Plays a scenario once, and returns what the etcd's clients went through. */
export async function runScenario(
  scenario: Scenario,
  etcd: Etcd,
  control: Control,
): Promise<Counts & { readonly isDiscarded: boolean }> {
  const { namespace, members } = etcd;
  await namespace.waitUntilSettled();
  await members.makeLeader(scenario.leader);
  await scenario.prepare?.(etcd);
  members.getsSigterm = scenario.getsSigterm;
  const changesBefore = countLeaderChanges(await members.readLog());
  const prefix = `${randomUUID()}/`;
  const startMs = performance.now();
  const writer = new Writer(prefix, () => members.listReadyUrls());
  try {
    await sleep(BEFORE_MS);
    await scenario.play(etcd);
    await sleep(AFTER_MS);
  } catch (error) {
    await writer.stop();
    throw error;
  }
  const writes = await writer.stop();
  // Up to the last answer, since a stall can still delay the writes that are in flight when the scenario ends.
  const controlWrites = await control.listWritesSince(startMs);
  return {
    isDiscarded: hasMachineStalled(controlWrites),
    leaderChanges: countLeaderChanges(await members.readLog()) - changesBefore,
    hurtWrites: countHurtWrites(writes),
    secondsWithoutWrites: countSecondsWithoutWrites(writes),
    lostWrites: countLostWrites(writes, await members.readKeys(prefix)),
    membersLeftDown: PODS.length - members.listReadyUrls().length,
  };
}
