import {
  shownUser,
  type RecordEvent,
  type Announcement,
} from '../../../webhook/admission/announce.ts';
import type { ObjectReference } from '../../../webhook/admission/guard-source.ts';
import { countDenials } from './metrics.ts';
import { PATHS } from '../../../webhook/admission/review-handler.ts';
import type { Logger } from '../../../telemetry/logger.ts';
import type { Metrics } from '../../../telemetry/metrics.ts';
import { Warnings } from '../../../telemetry/warnings.ts';
import { resourceName, targetName, type Change } from '../change.ts';
import type { Lock, LockVerdict } from '../judge.ts';
import { createLockHandler, type LockObserver } from './answer.ts';
import { DenialLedger } from './denial-ledger.ts';
import { LockReader } from './reader.ts';
import { LockStatusReconciler, type LockStatusContext } from './status-reconciler.ts';

/** The time that a replica has when it stops to write its denials to the status of locks. */
const LAST_DENIALS_MS = 2_000;

/** What serving ExclusiveLocks needs from outside; their webhook configuration is named after the guard's own. */
export interface LocksContext extends Omit<LockStatusContext, 'known' | 'answers' | 'onFailed'> {
  readonly announce: RecordEvent;
  readonly metrics: Pick<Metrics, 'add' | 'atScrape'>;
  readonly log: Logger;
}

/** ExclusiveLocks, from the objects of a cluster. */
export function serveLocks(context: LocksContext) {
  const { api, log } = context;
  const webhookConfiguration = `${context.webhookConfiguration}-locks`;
  const denials = new DenialLedger(api, (error, count) =>
    log.warn({ err: error, denials: count }, 'the status of a lock lacks some denials'),
  );
  const warnings = new Warnings(log);
  const source = new LockReader(api, {
    onChanged: (key) => reconciler.changed(key),
    onGone: (key) => reconciler.gone(key),
    onFailed: (error) => warnings.warn('ExclusiveLocks', "can't follow the ExclusiveLocks", error),
  });
  const reconciler = new LockStatusReconciler({
    ...context,
    known: source,
    webhookConfiguration,
    answers: true,
    onFailed: (about, error) => log.warn({ about, err: error }, "can't keep the status of locks"),
  });
  source.start();
  const handle = createLockHandler(source, observer(context, denials));
  return {
    path: PATHS.locks,
    handle,
    registration: {
      kind: 'ValidatingWebhookConfiguration' as const,
      name: webhookConfiguration,
      without: 'no change is held against ExclusiveLocks',
    },
    onStartedLeading: () => reconciler.start(),
    onStoppedLeading: () => reconciler.stop(),
    async close() {
      source.stop();
      reconciler.stop();
      await denials.close(LAST_DENIALS_MS);
    },
  };
}

function observer({ metrics, log, announce }: LocksContext, denials: DenialLedger): LockObserver {
  const count = countDenials(metrics);
  return {
    judged(change, verdict) {
      const { kind: decision, reason, lock } = verdict;
      const locks = verdict.locks.map(({ name }) => name);
      const line = { ...described(change), decision, reason };
      // Most changes are held by no lock, and kubelets make them all the time.
      if (locks.length === 0) log.debug(line, 'decided by locks');
      else log.info({ ...line, locks }, 'decided by locks');
      for (const one of announcementsOf(change, verdict)) announce(one);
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
export function announcementsOf(change: Change, verdict: LockVerdict): readonly Announcement[] {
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
