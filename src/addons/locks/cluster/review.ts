import type { ApiReader, KubernetesObject } from '../../../kubernetes/api/api.ts';
import { toObjectKey } from '../../../kubernetes/guards/names.ts';
import { wrapApiError } from '../../../kubernetes/guards/kubernetes-source.ts';
import { toObjectFacts, getIdentity, type Change } from '../change.ts';
import { isEssential, type ChangeWithOldObject } from '../essential.ts';
import { allow, mayApply, evaluateChange, type Lock, type LockVerdict } from '../evaluate.ts';
import { parseLock, getLockResource, toResource } from './resource.ts';

/**
 * The timeout of one API request. A review has 10 s and makes at most three requests in sequence:
 * it lists the locks, reads the changed object, and reads the matching locks again.
 */
const API_TIMEOUT_MS = 2_500;

/** The next step that a denial suggests, by the code of the ApiError. */
const ADVICE_BY_ERROR_CODE = {
  forbidden:
    'give etcd-guard that permission and retry, or delete the webhook configuration etcd-guard-locks to turn off all locks.',
  'not-found':
    'install the CustomResourceDefinition of ExclusiveLock, or delete the webhook configuration etcd-guard-locks if you no longer want locks.',
};

/**
 * Evaluates a change against the ExclusiveLocks of its namespace. If the changed object had to be read, the returned
 * change includes it. Rejects with a GuardSourceError.
 */
export async function reviewChange(
  change: Change,
  api: ApiReader,
  readTimeoutMs: number,
): Promise<readonly [change: Change, verdict: LockVerdict]> {
  // Locks never deny a change that Kubernetes needs in order to work. Check for such a change before any API request,
  // because kubelets and controllers write status constantly.
  if (isOldObjectKnown(change) && isEssential(change)) return [change, allow('Essential')];
  const timeoutMs = Math.min(API_TIMEOUT_MS, readTimeoutMs);
  const { namespace } = change.location;
  const listing = api.list(getLockResource(namespace), { cached: true }, timeoutMs);
  const cachedLocks = await wrapApiError(
    listing,
    `which ExclusiveLocks there are in ${namespace}`,
    ADVICE_BY_ERROR_CODE,
  );
  const candidates = cachedLocks.flatMap(toActiveLocks).filter((lock) => mayApply(lock, change, Date.now()));
  const changeWithOldObject = candidates.length > 0 ? await readMissingObject(change, api, timeoutMs) : null;
  // Either no lock can apply, or the object does not exist, in which case the API server rejects the request itself.
  if (changeWithOldObject === null) return [change, allow('NotLocked')];
  // Read each matching lock again, uncached: by now it may have been deleted, or may allow other users.
  const matchingLocks = evaluateChange(changeWithOldObject, candidates, Date.now()).locks;
  const lockRequests = matchingLocks.map((lock) => {
    const request = api.get(getLockResource(namespace), lock.name, timeoutMs);
    return wrapApiError(request, `what ExclusiveLock ${toObjectKey(lock)} says`, ADVICE_BY_ERROR_CODE);
  });
  const currentLocks = (await Promise.all(lockRequests)).filter((object) => object !== null);
  return [changeWithOldObject, evaluateChange(changeWithOldObject, currentLocks.flatMap(toActiveLocks), Date.now())];
}

/** Returns the lock as a one-element list, or an empty list if the lock is unusable or terminating. */
function toActiveLocks(object: KubernetesObject): readonly Lock[] {
  const { enforceable, terminating } = parseLock(object);
  return enforceable === null || terminating ? [] : [enforceable];
}

/** Reads the object if the review does not include it. Returns null if the object does not exist. */
async function readMissingObject(
  change: Change,
  api: ApiReader,
  timeoutMs: number,
): Promise<ChangeWithOldObject | null> {
  if (isOldObjectKnown(change)) return change;
  const { resource, namespace, name } = change.location;
  const request = api.get(toResource(change.location), name, timeoutMs);
  const object = await wrapApiError(request, `what labels ${resource} ${namespace}/${name} has`, ADVICE_BY_ERROR_CODE);
  return object && { ...change, before: toObjectFacts(object), object: getIdentity(object) };
}

/** True if the change already includes the old object, or is a creation and has no old object. */
function isOldObjectKnown(change: Change): change is ChangeWithOldObject {
  return change.before !== 'unread';
}
