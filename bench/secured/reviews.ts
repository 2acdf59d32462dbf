import { setTimeout as delay } from 'node:timers/promises';
import { measureCpuMs } from '../apiserver/cpu-time.ts';
import type { Installation } from '../apiserver/installation.ts';
import { IN_A_ROW, LIST_WAIT_MS } from '../apiserver/latency.ts';
import type { Pod } from '../apiserver/pod.ts';
import { resumeBackgroundWork, stopBackgroundWork } from '../counters.ts';
import { isLeaderProtected, timeAnswer, type Answer } from '../overload/answers.ts';
import type { Fleet } from '../overload/fleet.ts';
import { mapInTurn, mapTogether, type ByAccess } from './accesses.ts';

/** The time of one deletion at the API server, and the CPU time that it cost. */
export interface Review {
  readonly ms: number;
  readonly guardMs: number;
  readonly etcdMs: number;
}

export type Reviews = Readonly<Record<'leader' | 'follower', Review>>;

/** Deletes the leader and a follower in each installation in turn. Meanwhile, no replica has the Lease. */
export async function measureReviews(installations: ByAccess<Installation>, fleets: ByAccess<Fleet>, turns: number) {
  await mapTogether((access) => stopBackgroundWork(installations[access].api, installations[access].replica));
  const takeTurn = (pauseMs: number) =>
    mapInTurn((access) => deleteLeaderAndFollower(installations[access], fleets[access], pauseMs));
  // These warm the replicas up.
  for (let turn = 0; turn < IN_A_ROW; turn += 1) await takeTurn(0);
  const measured: ByAccess<Reviews>[] = [];
  while (measured.length < turns) measured.push(await takeTurn(LIST_WAIT_MS));
  await mapTogether((access) => resumeBackgroundWork(installations[access].api, installations[access].replica));
  return measured;
}

async function deleteLeaderAndFollower(installation: Installation, fleet: Fleet, pauseMs: number): Promise<Reviews> {
  const review = async (pod: Pod | undefined, isExpected: (answer: Answer) => boolean): Promise<Review> => {
    if (pod === undefined) throw new Error('the fleet has no cluster');
    await delay(pauseMs);
    const { result, ...cpu } = await measureCpuMs(installation, () => timeAnswer(pod.delete()));
    if (!isExpected(result)) throw new Error('a deletion got the wrong verdict', { cause: result.error });
    await pod.replaceIfDisrupted();
    return { ms: result.ms, ...cpu };
  };
  return {
    leader: await review(fleet.leader, isLeaderProtected),
    follower: await review(fleet.followers[0], ({ error }) => error === null),
  };
}
