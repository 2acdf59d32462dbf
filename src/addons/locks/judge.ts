import {
  matchesLabels,
  selectorText,
  type LabelSelector,
} from '../../cluster/guards/label-selector.ts';
import { oneLine } from '../../text/plain.ts';
import { refusalText, type Advice } from '../../text/refusal.ts';
import { resourceName, type Change, type ObjectFacts } from './change.ts';
import { isEssential, type KnownChange } from './essential.ts';

/** A user, group or service account that may change locked objects. */
export type Actor =
  | { readonly kind: 'User' | 'Group'; readonly name: string }
  | { readonly kind: 'ServiceAccount'; readonly namespace: string; readonly name: string };

/** An ExclusiveLock: only the listed actors may change objects that match the selector. */
export interface Lock {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  readonly operations: readonly Change['operation'][];
  readonly selector: LabelSelector;
  /** Plural resource names, with their API group if they have one: `pods`, `statefulsets.apps`. */
  readonly resources: readonly string[];
  readonly exclusive: readonly Actor[];
  readonly reason: string;
  /** When the lock expires, in milliseconds since the epoch, or null if it never does. */
  readonly untilMs: number | null;
  readonly enforcement: 'Deny' | 'Warn';
  /** The first problem in the lock's spec, or null if the spec is valid. */
  readonly fault: string | null;
}

/** Formats an actor: `ServiceAccount default/jonny-op`, `User alice`. */
export function actorText(actor: Actor): string {
  const namespace = actor.kind === 'ServiceAccount' ? `${actor.namespace}/` : '';
  return `${actor.kind} ${namespace}${actor.name}`;
}

/** The result of evaluating a change against the locks of its namespace. */
export interface LockVerdict {
  readonly kind: 'allow' | 'deny';
  /** `Essential`: allowed regardless of locks. `Exclusive`: every matching lock lists the actor. */
  readonly reason: 'NotLocked' | 'Exclusive' | 'Essential' | 'Warned' | 'Locked';
  /** The denial message, or null if the change is allowed. */
  readonly message: string | null;
  readonly warnings: readonly string[];
  /** The lock that denies, or else warns, or else matches. Ties are broken by name. */
  readonly lock: Lock | null;
  /** All locks that match the change. */
  readonly locks: readonly Lock[];
}

/**
 * Evaluates a change against the locks of its namespace. Every matching lock must list the actor.
 * An update is matched by both its old and its new labels, so relabelling can't move an object out
 * of a lock or into one.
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

/**
 * True if the lock could apply to the change, ignoring labels. If no lock could, the object need
 * not be read.
 */
export function concerns(lock: Lock, change: Change, nowMs: number): boolean {
  return (
    isInForce(lock, nowMs) &&
    lock.namespace === change.place.namespace &&
    lock.operations.includes(change.operation) &&
    lock.resources.includes(resourceName(change.place))
  );
}

/** True if the lock has not expired. */
export function isInForce({ untilMs }: Lock, nowMs: number): boolean {
  return untilMs === null || nowMs < untilMs;
}

/** Builds a verdict that allows the change without warnings. */
export function allow(reason: LockVerdict['reason'], locks: readonly Lock[] = []): LockVerdict {
  return { kind: 'allow', reason, message: null, warnings: [], lock: locks[0] ?? null, locks };
}

function holds(lock: Lock, change: KnownChange): boolean {
  const sides: readonly (ObjectFacts | null)[] = [change.before, change.after];
  return sides.some((side) => side !== null && matchesLabels(lock.selector, side.labels));
}

function isActor(actor: Actor, { user }: Change): boolean {
  if (actor.kind === 'ServiceAccount') {
    // Compare the full user name: any namespace can have a service account with the same name.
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
