import {
  matchesLabels,
  selectorText,
  type LabelSelector,
} from '../../cluster/guards/label-selector.ts';
import { oneLine } from '../../text/plain.ts';
import { refusalText, type Advice } from '../../text/refusal.ts';
import { resourceName, type Change, type ObjectFacts } from './change.ts';
import { isEssential, type KnownChange } from './essential.ts';

/** An actor that may pass a lock. */
export type Actor =
  | { readonly kind: 'User' | 'Group'; readonly name: string }
  | { readonly kind: 'ServiceAccount'; readonly namespace: string; readonly name: string };

/** An ExclusiveLock: what carries these labels may be changed by these actors only. */
export interface Lock {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  readonly operations: readonly Change['operation'][];
  readonly selector: LabelSelector;
  /** Plural names, with their group where there is one: `pods`, `statefulsets.apps`. */
  readonly resources: readonly string[];
  readonly exclusive: readonly Actor[];
  readonly reason: string;
  /** Milliseconds since the epoch from which on the lock is as if it were not there; null: never. */
  readonly untilMs: number | null;
  readonly enforcement: 'Deny' | 'Warn';
  /** What of it can't be read, the first of its faults; null: all of it can. */
  readonly fault: string | null;
}

/** `ServiceAccount default/jonny-op`, `User alice` */
export function actorText(actor: Actor): string {
  const namespace = actor.kind === 'ServiceAccount' ? `${actor.namespace}/` : '';
  return `${actor.kind} ${namespace}${actor.name}`;
}

/** What the locks of a namespace say of a change. */
export interface LockVerdict {
  readonly kind: 'allow' | 'deny';
  /** `Essential`: whatever the locks say. `Exclusive`: its actor may pass all that hold. */
  readonly reason: 'NotLocked' | 'Exclusive' | 'Essential' | 'Warned' | 'Locked';
  /** Why it is denied; null: it is not. */
  readonly message: string | null;
  readonly warnings: readonly string[];
  /** The lock that denies, or else warns, or else holds; of several, the first by name. */
  readonly lock: Lock | null;
  /** Those that it was held against. */
  readonly locks: readonly Lock[];
}

/**
 * Judges one change by all locks of its namespace: each that holds must let the actor pass. An update
 * is held against the labels before and after it, so that nothing slips out of a lock or into one.
 */
export function judgeChange(
  change: KnownChange,
  locks: readonly Lock[],
  nowMs: number,
): LockVerdict {
  const holding = locks
    .filter((lock) => concerns(lock, change, nowMs) && holds(lock, change))
    .toSorted((a, b) => (a.name < b.name ? -1 : 1));
  if (holding.length === 0) return allow('NotLocked');
  const against = holding.filter((lock) => !lock.exclusive.some((actor) => isActor(actor, change)));
  const [first] = against;
  if (first === undefined) return allow('Exclusive', holding);
  if (isEssential(change)) return allow('Essential', holding);
  const warnings = against
    .filter(({ enforcement }) => enforcement === 'Warn')
    .map((lock) => `would be ${sentence(lock, change)}`);
  const denying = against.find(({ enforcement }) => enforcement === 'Deny');
  if (denying === undefined) return { ...allow('Warned', holding), warnings, lock: first };
  const message = refusalText({ why: [sentence(denying, change)], next: advice(denying) });
  return { ...allow('Locked', holding), kind: 'deny', message, warnings, lock: denying };
}

/** Whether any lock could hold a change, whatever its labels: else nothing needs to be read for it. */
export function concerns(lock: Lock, change: Change, nowMs: number): boolean {
  return (
    isInForce(lock, nowMs) &&
    lock.namespace === change.place.namespace &&
    lock.operations.includes(change.operation) &&
    lock.resources.includes(resourceName(change.place))
  );
}

/** A lock past its end is as if it were not there. */
export function isInForce({ untilMs }: Lock, nowMs: number): boolean {
  return untilMs === null || nowMs < untilMs;
}

/** Lets a change pass without a word. */
export function allow(reason: LockVerdict['reason'], locks: readonly Lock[] = []): LockVerdict {
  return { kind: 'allow', reason, message: null, warnings: [], lock: locks[0] ?? null, locks };
}

function holds(lock: Lock, change: KnownChange): boolean {
  const sides: readonly (ObjectFacts | null)[] = [change.before, change.after];
  return sides.some((side) => side !== null && matchesLabels(lock.selector, side.labels));
}

function isActor(actor: Actor, { user }: Change): boolean {
  if (actor.kind === 'ServiceAccount') {
    // Whole, never the last part: any namespace can have an account of that name.
    return user.name === `system:serviceaccount:${actor.namespace}:${actor.name}`;
  }
  return actor.kind === 'User' ? user.name === actor.name : user.groups.includes(actor.name);
}

function sentence(lock: Lock, { operation, place }: Change): string {
  const { namespace, name, selector, fault } = lock;
  const unread = `part of the lock can't be read (${oneLine(fault ?? '')}): correct or delete it`;
  const notes = [oneLine(lock.reason), fault === null ? '' : unread].filter((note) => note !== '');
  const who = `${whoMay(lock)} ${operation} ${resourceName(place)} here`;
  return [
    `denied by ExclusiveLock ${namespace}/${name} (${selectorText(selector)}): ${who}`,
    ...notes,
  ].join('; ');
}

function advice({ name, namespace, untilMs }: Lock): readonly Advice[] {
  const wait = untilMs === null ? '' : `, or wait until ${new Date(untilMs).toISOString()}`;
  const end = `kubectl delete exclusivelock ${name} -n ${namespace}`;
  return [[`ask whoever set the lock${wait}`], ['override (ends the lock for everybody)', end]];
}

function whoMay({ exclusive }: Lock): string {
  if (exclusive.length === 0) return 'nobody may';
  const names = exclusive.map(actorText);
  const last = names.pop() ?? '';
  return `only ${names.length === 0 ? last : `${names.join(', ')} or ${last}`} may`;
}
