import { readMs } from '../../../webhook/admission/deadline.ts';
import { recordOf } from '../../../text/json.ts';
import {
  allowed,
  denied,
  errored,
  type ReviewId,
  type ReviewAnswer,
} from '../../../webhook/admission/response.ts';
import { reviewHandler, type ReviewHandler } from '../../../webhook/admission/review-handler.ts';
import { changeIn, factsOf, identityOf, resourceName, type Change } from '../change.ts';
import { isEssential, type KnownChange } from '../essential.ts';
import { allow, concerns, judgeChange, type LockVerdict } from '../judge.ts';
import type { LockReader } from './reader.ts';
import { adviceOn } from './resource.ts';

/** Reads locks and the objects that they hold; live reads reject with a GuardSourceError. */
export type LockSource = Pick<LockReader, 'locksIn' | 'readAgain' | 'read'>;

/** Told of every change that was judged; must not throw. */
export interface LockObserver {
  judged(change: Change, verdict: LockVerdict): void;
  failed(change: Change | null, error: unknown): void;
}

const OUR_FAILURE =
  'etcd-guard failed to judge this request by the ExclusiveLocks here, so it is refused. Next: retry; its log has the cause.';

/** Answers AdmissionReviews by the locks of their namespace. */
export function createLockHandler(source: LockSource, observer: LockObserver): ReviewHandler {
  return reviewHandler<{ readonly change: Change; readonly advice: readonly string[] }>({
    read(uid, request) {
      const change = changeIn(uid, request);
      if (change === null) return null;
      const advice = writesLock(change) ? adviceOn(recordOf(request['object'])) : [];
      return { change, advice };
    },
    async judge({ asked, request: { change, advice }, at }) {
      const [whole, verdict] = await judged(change, readMs(at), source);
      observer.judged(whole, verdict);
      return respond(asked, verdict, advice);
    },
    failed({ asked, request }, error, message) {
      observer.failed(request.change, error);
      return errored(asked, message ?? OUR_FAILURE);
    },
    unreadable: (error) => observer.failed(null, new Error(error)),
  });
}

function writesLock({ place, subresource, operation }: Change): boolean {
  return (
    operation !== 'DELETE' &&
    subresource === '' &&
    resourceName(place) === 'exclusivelocks.etcd-guard.io'
  );
}

/** The change with what had to be read for it, and what the locks say of it. */
async function judged(
  change: Change,
  withinMs: number,
  source: LockSource,
): Promise<readonly [Change, LockVerdict]> {
  // Before anything is read: kubelets and controllers write status all the time.
  if (isKnown(change) && isEssential(change)) return [change, allow('Essential')];
  const { namespace } = change.place;
  const locks = await source.locksIn(namespace, withinMs);
  const concerned = locks.filter((lock) => concerns(lock, change, Date.now()));
  const whole = concerned.length > 0 ? await withObject(change, withinMs, source) : null;
  // Where there is no object, the API server says so itself.
  if (whole === null) return [change, allow('NotLocked')];
  const verdict = judgeChange(whole, concerned, Date.now());
  if (verdict.locks.length === 0) return [whole, verdict];
  // A lock that holds is read as it is now: it may have been ended, or name other actors.
  const now = await source.readAgain(verdict.locks, withinMs);
  return [whole, judgeChange(whole, now, Date.now())];
}

/** Reads the object where the review does not carry it; null: there is none. */
async function withObject(
  change: Change,
  withinMs: number,
  source: LockSource,
): Promise<KnownChange | null> {
  if (isKnown(change)) return change;
  const object = await source.read(change.place, withinMs);
  if (object === null) return null;
  return { ...change, before: factsOf(object), object: identityOf(object) };
}

function isKnown(change: Change): change is KnownChange {
  return change.before !== 'unread';
}

function respond(
  asked: ReviewId,
  { kind, reason, message, warnings, lock }: LockVerdict,
  advice: readonly string[],
): ReviewAnswer {
  const audit =
    lock === null ? {} : { decision: kind, reason, lock: `${lock.namespace}/${lock.name}` };
  if (message === null) return allowed(asked, { warnings: [...warnings, ...advice], audit });
  // 403 for an eviction too: a lock stands until it is removed, so that retrying is no use.
  return denied(asked, { operation: 'delete', message, warnings, audit });
}
