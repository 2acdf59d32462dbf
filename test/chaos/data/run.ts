import { setTimeout as sleep } from 'node:timers/promises';
import { Dice } from '../dice.ts';
import { EPISODES, type Outcome } from './episodes.ts';
import { FAULTS, filterEvents, History, type Fault } from './history.ts';
import { breaksRun, findLosses } from './judge.ts';
import { repair, restore } from './repair.ts';
import { startWorld, type World } from './world.ts';

/** A run of at least this length goes on until it has met each fault, for up to twice its time. */
const FULL_RUN_SECONDS = 300;
/** Before each fault, so that there are writes which are newer than anything the guard has seen. */
const WRITING_MS = 2_000;
const AUDIT_DELAY_MS = 3_000;

export interface DataRunOptions {
  readonly seed: number;
  readonly seconds: number;
  /** The path of the history file. */
  readonly history: string;
  /** main.js of a build; null builds the sources. */
  readonly program: string | null;
}

/** Runs one episode after the other, until the time is over or data is lost. */
export async function runDataSetting(
  options: DataRunOptions,
  print: (line: string) => void,
): Promise<void> {
  const { seed, seconds, program } = options;
  const history = new History(options.history);
  const dice = Dice.for(seed, 'episodes');
  const tokens = dice.pick(['simple', 'jwt'] as const);
  const required = seconds >= FULL_RUN_SECONDS ? [...FAULTS] : [];
  history.add({ kind: 'begin', seed, tokens, required });
  let world: World | undefined;
  try {
    world = await startWorld(history, program, tokens);
    const startedAt = Date.now();
    for (const fault of dealFaults(history, dice, required, seconds * 1_000)) {
      print(`${Math.round((Date.now() - startedAt) / 1_000)} s: ${fault}`);
      if (!(await runEpisode(world, fault, dice.fork()))) break;
    }
  } finally {
    await world?.stop();
    await history.close();
  }
}

/** Yields all faults in a random order, again and again; in overtime only the required ones that were not met. */
function* dealFaults(
  history: History,
  dice: Dice,
  required: readonly Fault[],
  durationMs: number,
): Generator<Fault> {
  const deadline = Date.now() + durationMs;
  const isOwed = (fault: Fault): boolean =>
    required.includes(fault) &&
    Date.now() < deadline + durationMs &&
    !filterEvents(history.events, 'fault').some((event) => event.fault === fault);
  while (Date.now() < deadline || required.some(isOwed)) {
    for (const fault of dice.shuffle(FAULTS))
      if (Date.now() < deadline || isOwed(fault)) yield fault;
  }
}

/** Returns false if the run can't go on: data is lost, or etcd was not repaired. */
async function runEpisode(world: World, fault: Fault, dice: Dice): Promise<boolean> {
  const { history, writer, volumes, proxy, members } = world;
  history.add({ kind: 'episode', fault });
  writer.start();
  await sleep(WRITING_MS);
  let outcome: Outcome | undefined;
  try {
    outcome = await EPISODES[fault](world, dice);
    history.add({ kind: 'fault', fault, detail: outcome.detail });
  } catch (error) {
    history.note(`${fault} did not take effect: ${String(error)}`);
  }
  proxy.heal();
  if (await hasLostData(world)) return false;

  const startedAt = Date.now();
  if (outcome?.needsRestore === true) await restore(world);
  for (const member of members) member.hold = null;
  const problem = await repair(world);
  history.add({ kind: 'repair', tookMs: Date.now() - startedAt, problem });
  if (await hasLostData(world)) return false;
  volumes.prune();
  return problem === null;
}

async function hasLostData({ volumes, audit, history }: World): Promise<boolean> {
  volumes.takeCensus();
  await audit.copyTo(history);
  if (!findLosses(history.events).some(breaksRun)) return false;
  // The API server logs a request after it has answered, so the entry that explains the loss may be missing yet.
  await sleep(AUDIT_DELAY_MS);
  await audit.copyTo(history);
  return findLosses(history.events).some(breaksRun);
}
