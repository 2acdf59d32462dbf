import { buildEarlierProgram } from '../../test/harness/programs/earlier-program.ts';
import { RELEASES } from '../../test/harness/programs/releases.ts';
import { measureCost } from '../apiserver/drain.ts';
import type { Installation } from '../apiserver/installation.ts';
import { resumeBackgroundWork, stopBackgroundWork } from '../counters.ts';
import { resetFleet, type Fleet } from './fleet.ts';

/** How long the slow CPU takes for one eviction with 0.9.0. At this speed, 0.8.0 times out among 20. */
const SLOW_SECONDS_PER_EVICTION = 0.226;
/** Spreads the measurement over several seconds, because the speed of a shared machine changes from one to the next. */
const ROUNDS = 5;

/**
 * Returns the limit in millicores with which this machine is as fast as the slow CPU. It measures real evictions, because
 * a fixed computation doesn't predict what a review costs next to an API server. It always runs the same release,
 * because a later one would get more CPU if it became slower.
 */
export async function calibrateSlowCpu(installation: Installation, fleet: Fleet): Promise<number> {
  await resetFleet(installation, fleet, await buildEarlierProgram(RELEASES['0.9.0']));
  await stopBackgroundWork(installation.api, installation.replica);
  const { processorMs } = await measureCost(installation, Array.from({ length: ROUNDS }, () => fleet.followers).flat());
  await resumeBackgroundWork(installation.api, installation.replica);
  return Math.round(processorMs / SLOW_SECONDS_PER_EVICTION);
}
