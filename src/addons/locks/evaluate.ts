import { matchesLabels, formatSelector, type LabelSelector } from '../../kubernetes/guards/label-selector.ts';
import { toSingleLine } from '../../text/sanitize.ts';
import { formatDenial, type Advice } from '../../text/denial.ts';
import { formatResourceName, type Change, type ObjectFacts } from './change.ts';
import { isEssential, type ChangeWithOldObject } from './essential.ts';

/** A user, group or service account that may change locked objects. */
export type Actor =
  | { readonly kind: 'User' | 'Group'; readonly name: string }
  | { readonly kind: 'ServiceAccount'; readonly namespace: string; readonly name: string };

/** An ExclusiveLock: only the actors listed in `exclusive` may change objects that match the selector. */
export interface Lock {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  readonly operations: readonly Change['operation'][];
  readonly selector: LabelSelector;
  /** Plural resource names, with their API group if they have one: `pods`, `statefulsets.apps`. */
  readonly resources: readonly string[];
  /** The only actors that are allowed to change the locked objects. */
  readonly exclusive: readonly Actor[];
  readonly reason: string;
  /** When the lock expires, in milliseconds since the epoch, or null if it never does. */
  readonly untilMs: number | null;
  readonly enforcement: 'Deny' | 'Warn';
  /** The first problem in the lock's spec, or null if the spec is valid. */
  readonly problem: string | null;
}

/** Formats an actor: `ServiceAccount default/jonny-op`, `User alice`. */
export function formatActor(actor: Actor): string {
  const namespace = actor.kind === 'ServiceAccount' ? `${actor.namespace}/` : '';
  return `${actor.kind} ${namespace}${actor.name}`;
}

/** The result of evaluating a change against the locks of its namespace. */
export interface LockVerdict {
  readonly kind: 'allow' | 'deny';
  /**
   * `Essential`: Kubernetes would get stuck without the change, so no lock denies it. `Exclusive`: every matching lock
   * lists the caller as an actor.
   */
  readonly reason: 'NotLocked' | 'Exclusive' | 'Essential' | 'Warned' | 'Locked';
  /** The denial message, or null if the change is allowed. */
  readonly message: string | null;
  readonly warnings: readonly string[];
  /** The first lock, by name, that denies the change, or else that warns, or else that matches. */
  readonly lock: Lock | null;
  /** All locks that match the change. */
  readonly locks: readonly Lock[];
}

/**
 * Evaluates a change against the locks of its namespace. Every matching lock must list the caller as an actor.
 * An update is matched by both its old and its new labels, so relabelling can't move an object out
 * of a lock or into one.
 */
export function evaluateChange(change: ChangeWithOldObject, locks: readonly Lock[], nowMs: number): LockVerdict {
  const matching = locks
    .filter((lock) => mayApply(lock, change, nowMs) && matchesChange(lock, change))
    .toSorted((a, b) => (a.name < b.name ? -1 : 1));
  if (matching.length === 0) return allow('NotLocked');
  const violated = matching.filter((lock) => !lock.exclusive.some((actor) => matchesCaller(actor, change)));
  const [first] = violated;
  if (first === undefined) return allow('Exclusive', matching);
  if (isEssential(change)) return allow('Essential', matching);
  const warnings = violated
    .filter(({ enforcement }) => enforcement === 'Warn')
    .map((lock) => `would be ${describeDenial(lock, change)}`);
  const denyingLock = violated.find(({ enforcement }) => enforcement === 'Deny');
  if (denyingLock === undefined) return { ...allow('Warned', matching), warnings, lock: first };
  const message = formatDenial({
    why: [describeDenial(denyingLock, change)],
    next: buildAdvice(denyingLock),
  });
  return { ...allow('Locked', matching), kind: 'deny', message, warnings, lock: denyingLock };
}

/**
 * True if the lock could apply to the change, ignoring labels. If no lock could, the object need
 * not be read.
 */
export function mayApply(lock: Lock, change: Change, nowMs: number): boolean {
  return (
    isUnexpired(lock, nowMs) &&
    lock.namespace === change.location.namespace &&
    lock.operations.includes(change.operation) &&
    lock.resources.includes(formatResourceName(change.location))
  );
}

/** True if the lock has not expired. */
export function isUnexpired({ untilMs }: Lock, nowMs: number): boolean {
  return untilMs === null || nowMs < untilMs;
}

/** Builds a verdict that allows the change without warnings. */
export function allow(reason: LockVerdict['reason'], locks: readonly Lock[] = []): LockVerdict {
  return { kind: 'allow', reason, message: null, warnings: [], lock: locks[0] ?? null, locks };
}

function matchesChange(lock: Lock, change: ChangeWithOldObject): boolean {
  const versions: readonly (ObjectFacts | null)[] = [change.before, change.after];
  return versions.some((version) => version !== null && matchesLabels(lock.selector, version.labels));
}

function matchesCaller(actor: Actor, { user }: Change): boolean {
  if (actor.kind === 'ServiceAccount') {
    // Compare the full user name: any namespace can have a service account with the same name.
    return user.name === `system:serviceaccount:${actor.namespace}:${actor.name}`;
  }
  return actor.kind === 'User' ? user.name === actor.name : user.groups.includes(actor.name);
}

function describeDenial(lock: Lock, { operation, location }: Change): string {
  const { namespace, name, selector, problem } = lock;
  const problemNote = `part of the lock can't be read (${toSingleLine(problem ?? '')}): correct or delete it`;
  const notes = [toSingleLine(lock.reason), problem === null ? '' : problemNote].filter((note) => note !== '');
  const restriction = `${describeActors(lock)} ${operation} ${formatResourceName(location)} here`;
  return [`denied by ExclusiveLock ${namespace}/${name} (${formatSelector(selector)}): ${restriction}`, ...notes].join(
    '; ',
  );
}

function buildAdvice({ name, namespace, untilMs }: Lock): readonly Advice[] {
  const wait = untilMs === null ? '' : `, or wait until ${new Date(untilMs).toISOString()}`;
  const deleteCommand = `kubectl delete exclusivelock ${name} -n ${namespace}`;
  return [[`ask whoever set the lock${wait}`], ['override (ends the lock for everybody)', deleteCommand]];
}

function describeActors({ exclusive }: Lock): string {
  if (exclusive.length === 0) return 'nobody may';
  const names = exclusive.map(formatActor);
  const last = names.pop() ?? '';
  return `only ${names.length === 0 ? last : `${names.join(', ')} or ${last}`} may`;
}
