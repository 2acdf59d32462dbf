import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  countHurtWrites,
  countLeaderChanges,
  countLostWrites,
  countSecondsWithoutQuorum,
  type Counts,
} from './counts.ts';
import { PODS } from './manifests.ts';
import type { Scene } from './scenes.ts';
import type { Etcd } from './world.ts';
import { Writer } from './writer.ts';

/** How long clients write before and after a scene. */
const BEFORE_MS = 1_000;
const AFTER_MS = 200;

/** Plays a scene once, and returns what the etcd's clients went through. */
export async function runScene(scene: Scene, etcd: Etcd): Promise<Counts> {
  const { namespace, members } = etcd;
  await namespace.waitUntilSettled();
  await members.makeLeader(scene.leader);
  await scene.prepare?.(etcd);
  members.getsSigterm = scene.getsSigterm;
  const changesBefore = countLeaderChanges(await members.readLog());
  const prefix = `${randomUUID()}/`;
  const writer = new Writer(prefix, () => members.listReadyUrls());
  try {
    await sleep(BEFORE_MS);
    await scene.play(etcd);
    await sleep(AFTER_MS);
  } catch (error) {
    await writer.stop();
    throw error;
  }
  const writes = await writer.stop();
  return {
    leaderChanges: countLeaderChanges(await members.readLog()) - changesBefore,
    hurtWrites: countHurtWrites(writes),
    secondsWithoutQuorum: countSecondsWithoutQuorum(writes),
    lostWrites: countLostWrites(writes, await members.readKeys(prefix)),
    membersLeftDown: PODS.length - members.listReadyUrls().length,
  };
}
