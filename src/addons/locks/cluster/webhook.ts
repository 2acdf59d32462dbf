import { shownUser, type NewEvent } from '../../../webhook/admission/events.ts';
import type { ObjectReference } from '../../../webhook/admission/guard-source.ts';
import type { AddOnContext, RunningAddOn } from '../../../serve/add-on.ts';
import { countDenials } from './metrics.ts';
import { PATHS } from '../../../webhook/admission/review-handler.ts';
import { resourceName, targetName, type Change } from '../change.ts';
import type { Lock, LockVerdict } from '../judge.ts';
import { createLockHandler, type LockObserver } from './answer.ts';
import { DenialLedger } from './denial-ledger.ts';
import { LockReader } from './reader.ts';

/** The time that a replica has when it stops to write its denials to the status of locks. */
const LAST_DENIALS_MS = 2_000;

type LocksContext = Pick<AddOnContext, 'api' | 'recordEvent' | 'metrics' | 'log'>;

/** Judges changes by the ExclusiveLocks of a cluster. */
export function serveLocks(context: LocksContext): RunningAddOn {
  const { api, log } = context;
  const denials = new DenialLedger(api, (error, count) =>
    log.warn({ err: error, denials: count }, 'the status of a lock lacks some denials'),
  );
  return {
    path: PATHS.locks,
    handle: createLockHandler(new LockReader(api), observer(context, denials)),
    close: () => denials.close(LAST_DENIALS_MS),
  };
}

function observer(
  { metrics, log, recordEvent }: LocksContext,
  denials: DenialLedger,
): LockObserver {
  const count = countDenials(metrics);
  return {
    judged(change, verdict) {
      const { kind: decision, reason, lock } = verdict;
      const locks = verdict.locks.map(({ name }) => name);
      const line = { ...described(change), decision, reason };
      // Most changes are held by no lock, and kubelets make them all the time.
      if (locks.length === 0) log.debug(line, 'decided by locks');
      else log.info({ ...line, locks }, 'decided by locks');
      for (const one of eventsFor(change, verdict)) recordEvent(one);
      const { operation, place, user, dryRun } = change;
      if (decision === 'allow' || lock === null || dryRun) return;
      const resource = resourceName(place);
      count({ operation, resource, namespace: lock.namespace, lock: lock.name });
      denials.denied(lock, { user: user.name, resource, name: place.name });
    },
    failed: (change, error) =>
      log.error(
        { ...(change !== null && described(change)), err: error },
        'could not judge by ExclusiveLocks',
      ),
  };
}

/** Names only: a review of a Secret carries what is in it. */
function described(change: Change): Readonly<Record<string, unknown>> {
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

/** What there is to tell of a verdict, on the object and on the lock that stood against it. */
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
  const allowed = `${asked} allowed: ${warnings.join('; ')}`;
  return [{ ...told, reason: 'LockedAllowed', action: 'Allowed', message: allowed }];
}

function objectsOf({ object, place }: Change, lock: Lock): readonly ObjectReference[] {
  const { namespace, name } = place;
  const of: ObjectReference = {
    apiVersion: 'etcd-guard.io/v1alpha1',
    kind: 'ExclusiveLock',
    namespace: lock.namespace,
    name: lock.name,
    uid: lock.uid,
  };
  // What is only being made has no Events yet.
  return object === null ? [of] : [{ ...object, namespace, name }, of];
}
