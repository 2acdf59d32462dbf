import { readMs } from '../../../webhook/admission/deadline.ts';
import { shownUser, type NewEvent } from '../../../webhook/admission/events.ts';
import type { ObjectReference } from '../../../webhook/admission/guard-source.ts';
import { allowed, denied, errored } from '../../../webhook/admission/response.ts';
import { PATHS, reviewHandler } from '../../../webhook/admission/review-handler.ts';
import type { KubernetesApi } from '../../../cluster/api/api.ts';
import { guardKey } from '../../../cluster/guards/guard-name.ts';
import type { AddOnContext } from '../../../serve/add-on.ts';
import type { Json } from '../../../text/json.ts';
import { changeIn, resourceName, targetName, type Change } from '../change.ts';
import type { Lock, LockVerdict } from '../judge.ts';
import { DenialLedger } from './denial-ledger.ts';
import { countDenials } from './metrics.ts';
import { adviceOn, API_VERSION } from './resource.ts';
import { reviewChange } from './review.ts';
import { parseAnyObject } from '../../../objects/metadata.ts';

/** How long a replica may spend at shutdown flushing denials to the status of locks. */
const LAST_DENIALS_MS = 2_000;

const OUR_FAILURE =
  'etcd-guard failed to judge this request by the ExclusiveLocks here, so it is refused. Next: retry; its log has the cause.';

type LocksContext = Pick<AddOnContext, 'recordEvent' | 'metrics' | 'log'> & {
  readonly api: KubernetesApi;
};

/** Builds the webhook that evaluates changes against the ExclusiveLocks of their namespace. */
export function serveLocks({ api, metrics, log, recordEvent }: LocksContext) {
  const count = countDenials(metrics);
  const denials = new DenialLedger(api, (error, lost) =>
    log.warn({ err: error, denials: lost }, 'the status of a lock lacks some denials'),
  );
  const logFailure = (fields: Json): void => log.error(fields, 'could not judge by ExclusiveLocks');

  function report(change: Change, verdict: LockVerdict): void {
    const { kind: decision, reason, lock } = verdict;
    const locks = verdict.locks.map(({ name }) => name);
    const line = { ...described(change), decision, reason };
    // Most changes match no lock, and kubelets make them constantly.
    if (locks.length === 0) log.debug(line, 'decided by locks');
    else log.info({ ...line, locks }, 'decided by locks');
    for (const one of eventsFor(change, verdict)) recordEvent(one);
    const { operation, place, user, dryRun } = change;
    if (decision === 'allow' || lock === null || dryRun) return;
    const resource = resourceName(place);
    count({ operation, resource, namespace: lock.namespace, lock: lock.name });
    denials.denied(lock, { user: user.name, resource, name: place.name });
  }

  const handle = reviewHandler({
    read: requestIn,
    async judge({ asked, request, at }) {
      const [change, verdict] = await reviewChange(request.change, api, readMs(at));
      report(change, verdict);
      const { kind: decision, reason, message, warnings, lock } = verdict;
      const audit = lock === null ? {} : { decision, reason, lock: guardKey(lock) };
      // Evictions also get 403 instead of 429: a lock stays until it is removed, so retries would
      // not help.
      return message === null
        ? allowed(asked, { warnings: [...warnings, ...request.advice], audit })
        : denied(asked, { operation: 'delete', message, warnings, audit });
    },
    failed({ asked, request }, error, message) {
      logFailure({ ...described(request.change), err: error });
      return errored(asked, message ?? OUR_FAILURE);
    },
    unreadable: (error) => logFailure({ err: new Error(error) }),
  });
  return { path: PATHS.locks, handle, close: () => denials.close(LAST_DENIALS_MS) };
}

/** Parses the request into a change, with warnings if the object being written is itself a lock. */
function requestIn(uid: string, request: Json) {
  const change = changeIn(uid, request);
  if (change === null) return null;
  const writesLock =
    change.operation !== 'DELETE' && targetName(change) === 'exclusivelocks.etcd-guard.io';
  return { change, advice: writesLock ? adviceOn(parseAnyObject(request['object'])) : [] };
}

/** Builds the log fields. They hold only names, because the review of a Secret includes its data. */
function described(change: Change): Json {
  const { requestId, operation, place, user, dryRun } = change;
  return {
    requestId,
    operation,
    namespace: place.namespace,
    resource: targetName(change),
    name: place.name,
    user: user.name,
    ...(dryRun && { dryRun }),
  };
}

/** Builds the Events for a denial or warning, on both the object and the lock. */
export function eventsFor(change: Change, verdict: LockVerdict): readonly NewEvent[] {
  const { reason, message, warnings, lock } = verdict;
  const isTold = reason === 'Locked' || reason === 'Warned';
  if (change.dryRun || lock === null || !isTold) return [];
  const { operation, place, user } = change;
  const asked = `${operation} of ${targetName(change)} ${place.name} by ${shownUser(user.name)}`;
  const told = { about: objectsOf(change, lock), type: 'Warning' } as const;
  if (message !== null) {
    const refused = `${asked} refused: ${message}`;
    return [{ ...told, reason: 'Locked', action: 'Refused', message: refused }];
  }
  const warned = `${asked} allowed: ${warnings.join('; ')}`;
  return [{ ...told, reason: 'LockedAllowed', action: 'Allowed', message: warned }];
}

function objectsOf({ object, place }: Change, lock: Lock): readonly ObjectReference[] {
  const { namespace, name } = place;
  const of: ObjectReference = {
    apiVersion: API_VERSION,
    kind: 'ExclusiveLock',
    namespace: lock.namespace,
    name: lock.name,
    uid: lock.uid,
  };
  // An object that is still being created can't have Events.
  return object === null ? [of] : [{ ...object, namespace, name }, of];
}
