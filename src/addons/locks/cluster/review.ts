import type { ApiReader, KubernetesObject } from '../../../cluster/api/api.ts';
import { guardKey } from '../../../cluster/guards/guard-name.ts';
import { orRefuse } from '../../../cluster/guards/kubernetes-source.ts';
import { factsOf, identityOf, type Change } from '../change.ts';
import { isEssential, type KnownChange } from '../essential.ts';
import { allow, concerns, judgeChange, type Lock, type LockVerdict } from '../judge.ts';
import { decodeLock, locksIn, resourceOf } from './resource.ts';

/**
 * The timeout of one API request. A review has 10 s and makes at most three requests in sequence:
 * the list of locks, the object, and the matching locks.
 */
const API_MS = 2_500;

const HELP = {
  forbidden:
    'give etcd-guard that permission and retry, or delete the webhook configuration etcd-guard-locks to be rid of all locks.',
  'not-found':
    'install the CustomResourceDefinition of ExclusiveLock, or delete the webhook configuration etcd-guard-locks if locks are to go.',
};

/**
 * Evaluates a change against the locks. Returns the verdict, and the change with its object if that
 * had to be read. Rejects with a GuardSourceError.
 */
export async function reviewChange(
  change: Change,
  api: ApiReader,
  readMs: number,
): Promise<readonly [Change, LockVerdict]> {
  // Check this before any API request, because kubelets and controllers write status constantly.
  if (isKnown(change) && isEssential(change)) return [change, allow('Essential')];
  const withinMs = Math.min(API_MS, readMs);
  const { namespace } = change.place;
  const listing = api.list(locksIn(namespace), { cached: true }, withinMs);
  const cached = await orRefuse(listing, `which ExclusiveLocks there are in ${namespace}`, HELP);
  const concerned = cached.flatMap(holding).filter((lock) => concerns(lock, change, Date.now()));
  const whole = concerned.length > 0 ? await withObject(change, api, withinMs) : null;
  // If the object does not exist, the API server rejects the request itself.
  if (whole === null) return [change, allow('NotLocked')];
  // Read each matching lock again, uncached: it may have been deleted or list other actors by now.
  const readings = judgeChange(whole, concerned, Date.now()).locks.map((lock) => {
    const reading = api.get(locksIn(namespace), lock.name, withinMs);
    return orRefuse(reading, `what ExclusiveLock ${guardKey(lock)} says`, HELP);
  });
  const live = (await Promise.all(readings)).filter((object) => object !== null);
  return [whole, judgeChange(whole, live.flatMap(holding), Date.now())];
}

/** Returns the lock as a list of one, or an empty list if it is unusable or terminating. */
function holding(object: KubernetesObject): readonly Lock[] {
  const { lock, terminating } = decodeLock(object);
  return lock === null || terminating ? [] : [lock];
}

/** Reads the object if the review does not include it. Returns null if the object does not exist. */
async function withObject(
  change: Change,
  api: ApiReader,
  withinMs: number,
): Promise<KnownChange | null> {
  if (isKnown(change)) return change;
  const { resource, namespace, name } = change.place;
  const reading = api.get(resourceOf(change.place), name, withinMs);
  const object = await orRefuse(reading, `what labels ${resource} ${namespace}/${name} has`, HELP);
  return object && { ...change, before: factsOf(object), object: identityOf(object) };
}

function isKnown(change: Change): change is KnownChange {
  return change.before !== 'unread';
}
