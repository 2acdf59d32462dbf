// Asks both ways about each pod at the end of a history, and finds the differences that break a property.

import type { Verdict } from '../../../src/decision/verdict.ts';
import { NO_STATUS, reconcile, review, type Request, type Status, type Way } from './etcd-guard.ts';
import { replay, type History, type Outcome } from './history.ts';
import { findLoss, type Loss } from './losses.ts';
import { repair } from './steps.ts';
import { copyState, RESERVATION_MS, settle, type Pod, type TrueState } from './true-state.ts';

/** A request that breaks a property. */
export interface Difference extends Outcome {
  readonly target: Pod;
  /** What the allow by metrics costs. Null if the metrics deny, and that denial is a dead end. */
  readonly loss: Loss | null;
  readonly verdicts: Readonly<Record<Way, Verdict>>;
}

/** Is told each verdict, and how each denial ends that only the metrics give. */
type Observer = (event: string) => void;

/** A state with the status that each way has stored. To save time, a status is written only once a review needs it. */
class Scene {
  readonly state: TrueState;
  readonly #earlier: Scene | null;
  readonly #isRecorded: boolean;
  readonly #statuses = new Map<Way, Status>();
  #later: Scene | undefined;

  constructor(state: TrueState, earlier: Scene | null, { isRecorded }: { readonly isRecorded: boolean }) {
    this.state = state;
    this.#earlier = earlier;
    this.#isRecorded = isRecorded;
  }

  async ask(way: Way, request: Request): Promise<Verdict> {
    return review(this.state, way, await this.#getStatus(way), request);
  }

  /** The scene after all timeouts and reservations have run out. */
  get later(): Scene {
    return (this.#later ??= this.after((state) => (state.nowMs += RESERVATION_MS)));
  }

  /** Returns the scene after a change has settled. */
  after(change: (state: TrueState) => unknown): Scene {
    const state = copyState(this.state);
    change(state);
    settle(state);
    return new Scene(state, this, { isRecorded: true });
  }

  async #getStatus(way: Way): Promise<Status> {
    const stored = this.#earlier === null ? NO_STATUS : await this.#earlier.#getStatus(way);
    if (!this.#isRecorded) return stored;
    const status = this.#statuses.get(way) ?? (await reconcile(this.state, way, stored));
    this.#statuses.set(way, status);
    return status;
  }
}

/** Returns no differences for a history that is not possible. */
export async function compare(history: History, observe: Observer = () => undefined): Promise<readonly Difference[]> {
  const outcome = replay(history);
  if (outcome === null) return [];
  let recorded: Scene | null = null;
  for (const state of outcome.recorded) recorded = new Scene(state, recorded, { isRecorded: true });
  const scene = new Scene(outcome.state, recorded, { isRecorded: false });
  const differences: Difference[] = [];
  for (const target of scene.state.pods.filter(({ presence }) => presence === 'present')) {
    const difference = await compareVerdicts(scene, { pod: target, operation: history.operation }, observe);
    if (difference !== null) differences.push({ ...outcome, target, ...difference });
  }
  return differences;
}

async function compareVerdicts(scene: Scene, request: Request, observe: Observer) {
  const metrics = await scene.ask('metrics', request);
  observe(`metrics ${metrics.kind}`);
  const loss = metrics.kind === 'allow' ? findLoss(scene.state, request.pod) : null;
  // These verdicts keep both properties, whatever the client says.
  if (metrics.kind === 'allow' ? loss === null : leadsToOverride(metrics.message)) return null;
  const client = await scene.ask('client', request);
  observe(`client ${client.kind}`);
  if (client.kind === metrics.kind) return null;
  const end = metrics.kind === 'deny' ? await findEnd(scene.later, request) : null;
  if (end === null) return { loss, verdicts: { client, metrics } };
  observe(end);
  return null;
}

/** Returns how a denial by metrics ends, or null if it is a dead end. */
async function findEnd(later: Scene, request: Request): Promise<string | null> {
  const { kind, message } = await later.ask('metrics', request);
  if (kind === 'allow') return 'ends by itself';
  if ((await later.ask('client', request)).kind === 'deny') return 'the client comes to deny too';
  return followAdvice(later, request, message, MAX_REPAIRS);
}

/** A denial may name only one of several members that need a repair. */
const MAX_REPAIRS = 3;

async function followAdvice(scene: Scene, request: Request, denial: string, repairs: number): Promise<string | null> {
  if (leadsToOverride(denial)) return 'ends by the override';
  if (repairs === 0) return null;
  const repaired = scene.after((state) => repair(state, listNames(denial, request.pod)));
  const operation = denial.includes(`/pods/${request.pod.name}/eviction`) ? 'eviction' : request.operation;
  const { kind, message } = await repaired.ask('metrics', { ...request, operation });
  if (kind === 'allow') return 'ends by following its advice';
  return followAdvice(repaired, { ...request, operation }, message, repairs - 1);
}

/** A reader takes the first step. If that is a retry, and names no pod to look at, the override below it is no way out. */
function leadsToOverride(denial: string): boolean {
  return /^ {2}kubectl annotate pod .*break-glass/m.test(denial) && !/^Next: retry(?!.*etcd-\d)/m.test(denial);
}

/** Each denial names its target, and may name any pod in the figures of its last line. Neither is advice. */
function listNames(denial: string, target: Pod): ReadonlySet<string> {
  const words = new Set(denial.replace(/^\[.*\]$/m, '').match(/[\w-]+/g));
  words.delete(target.name);
  return words;
}
