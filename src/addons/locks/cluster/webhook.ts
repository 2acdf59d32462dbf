import {
  AUDITED_LOG_FIELDS,
  isAudited,
  reportAuditedDenial,
  type AuditedDenial,
} from '../../../webhook/admission/audit-mode.ts';
import { getReadTimeoutMs } from '../../../webhook/admission/deadline.ts';
import { formatUserName, type NewEvent } from '../../../webhook/admission/events.ts';
import type { ObjectReference } from '../../../webhook/admission/guard-source.ts';
import { allowed, denied, errored } from '../../../webhook/admission/response.ts';
import { PATHS, createReviewHandler } from '../../../webhook/admission/review-handler.ts';
import type { KubernetesApi } from '../../../kubernetes/api/api.ts';
import { toObjectKey } from '../../../kubernetes/guards/names.ts';
import type { AddOnContext } from '../../../serve/add-on.ts';
import type { Json } from '../../../text/json.ts';
import { parseChange, formatResourceName, formatResourceWithSubresource, type Change } from '../change.ts';
import type { Lock, LockVerdict } from '../evaluate.ts';
import { DenialRecorder } from './denial-recorder.ts';
import { createDenialCounter } from './metrics.ts';
import { listLockWarnings, API_VERSION } from './resource.ts';
import { reviewChange } from './review.ts';
import { parseAnyObject } from '../../../objects/metadata.ts';
import { ExpectedError } from '../../../text/error.ts';

/** How long a replica may spend at shutdown writing the pending denials to the status of their ExclusiveLocks. */
const FLUSH_TIMEOUT_MS = 2_000;

const INTERNAL_ERROR_MESSAGE =
  'etcd-guard failed to check this request against the ExclusiveLocks here. Next: retry; its log has the cause.';

type LocksContext = Pick<AddOnContext, 'recordEvent' | 'metrics' | 'log' | 'mode'> & {
  readonly api: KubernetesApi;
};

/** Builds the webhook that evaluates changes against the ExclusiveLocks of their namespace. */
export function serveLocks({ api, metrics, log, recordEvent, mode }: LocksContext) {
  const countDenial = createDenialCounter(metrics);
  const denials = new DenialRecorder(api, (error, dropped) =>
    log.warn({ err: error, denials: dropped }, 'the status of a lock lacks some denials'),
  );
  const logFailure = (fields: Json): void => log.error(fields, 'could not judge by ExclusiveLocks');

  function report(change: Change, verdict: LockVerdict): void {
    const { kind: decision, reason, message, lock } = verdict;
    const audited = isAudited(decision, mode);
    const lockNames = verdict.locks.map(({ name }) => name);
    const fields = { ...buildLogFields(change), decision, reason, ...(audited && AUDITED_LOG_FIELDS) };
    // Most changes match no lock, and kubelets make such changes constantly.
    if (lockNames.length === 0) log.debug(fields, 'decided by locks');
    else log.info({ ...fields, locks: lockNames }, 'decided by locks');
    if (audited)
      return reportAuditedDenial(toAuditedDenial(change, lock, reason, message ?? ''), { metrics, recordEvent });
    for (const event of buildEvents(change, verdict)) recordEvent(event);
    const { operation, location, user, dryRun } = change;
    if (decision === 'allow' || lock === null || dryRun) return;
    const resource = formatResourceName(location);
    countDenial({ operation, resource, namespace: lock.namespace, lock: lock.name });
    denials.record(lock, { user: user.name, resource, name: location.name });
  }

  const handle = createReviewHandler({
    parse: parseRequest,
    async evaluate({ reviewId, request, timing }) {
      const [change, enforced] = await reviewChange(request.change, api, getReadTimeoutMs(timing));
      const verdict = isAudited(enforced.kind, mode) ? toAuditVerdict(enforced) : enforced;
      report(change, verdict);
      const { kind: decision, reason, message, warnings, lock } = verdict;
      const audit = lock === null ? {} : { decision, reason, lock: toObjectKey(lock) };
      // `operation: 'delete'` selects HTTP 403, also for an eviction. A 429 would invite retries, which don't help
      // while the lock applies.
      return message === null
        ? allowed(reviewId, { warnings: [...warnings, ...request.specWarnings], audit })
        : denied(reviewId, { operation: 'delete', message, reason, warnings, audit });
    },
    onError({ reviewId, request: { change } }, error, message) {
      const denial = message ?? INTERNAL_ERROR_MESSAGE;
      const audited = mode === 'audit';
      logFailure({ ...buildLogFields(change), ...(audited && AUDITED_LOG_FIELDS), err: error });
      if (audited)
        reportAuditedDenial(toAuditedDenial(change, null, 'InternalError', denial), { metrics, recordEvent });
      return errored(reviewId, denial);
    },
    onMalformed: (error) => logFailure({ err: new ExpectedError(error) }),
  });
  return { path: PATHS.locks, handle, close: () => denials.close(FLUSH_TIMEOUT_MS) };
}

/** Words a denial like the warning of a lock with `enforcement: Warn`: "would be denied by ExclusiveLock …". */
function toAuditVerdict(denial: LockVerdict): LockVerdict {
  return { ...denial, message: `would be ${denial.message}` };
}

/** Parses the request into a change, with warnings if the object being written is itself a lock. */
function parseRequest(uid: string, request: Json) {
  const change = parseChange(uid, request);
  if (change === null) return null;
  const writesLock =
    change.operation !== 'DELETE' && formatResourceWithSubresource(change) === 'exclusivelocks.etcd-guard.io';
  return {
    change,
    specWarnings: writesLock ? listLockWarnings(parseAnyObject(request['object'])) : [],
  };
}

/** Builds the log fields. The object's content is left out, because the object may be a Secret. */
function buildLogFields(change: Change): Json {
  const { requestId, operation, location, user, dryRun } = change;
  return {
    requestId,
    operation,
    namespace: location.namespace,
    resource: formatResourceWithSubresource(change),
    name: location.name,
    user: user.name,
    ...(dryRun && { dryRun }),
  };
}

/** Builds the Events for a denial or warning, on both the object and the lock. */
export function buildEvents(change: Change, verdict: LockVerdict): readonly NewEvent[] {
  const { reason, message, warnings, lock } = verdict;
  const needsEvent = reason === 'Locked' || reason === 'Warned';
  if (change.dryRun || lock === null || !needsEvent) return [];
  const summary = describeChange(change);
  const common = { involvedObjects: listEventObjects(change, lock), type: 'Warning' } as const;
  if (message !== null) {
    const deniedMessage = `${summary} denied: ${message}`;
    return [{ ...common, reason: 'Locked', action: 'Refused', message: deniedMessage }];
  }
  const warningMessage = `${summary} allowed: ${warnings.join('; ')}`;
  return [{ ...common, reason: 'LockedAllowed', action: 'Allowed', message: warningMessage }];
}

/** `lock` is null if the review failed. */
function toAuditedDenial(change: Change, lock: Lock | null, reason: string, message: string): AuditedDenial {
  return {
    kind: 'ExclusiveLock',
    namespace: change.location.namespace,
    guard: lock?.name ?? null,
    reason,
    message,
    description: describeChange(change),
    caller: change.user.name,
    involvedObjects: listEventObjects(change, lock),
    dryRun: change.dryRun,
  };
}

function describeChange(change: Change): string {
  const { operation, location, user } = change;
  return `${operation} of ${formatResourceWithSubresource(change)} ${location.name} by ${formatUserName(user.name)}`;
}

function listEventObjects({ object, location }: Change, lock: Lock | null): readonly ObjectReference[] {
  // An object that is still being created can't have Events.
  const changed = object === null ? [] : [{ ...object, namespace: location.namespace, name: location.name }];
  if (lock === null) return changed;
  const { namespace, name, uid } = lock;
  return [...changed, { apiVersion: API_VERSION, kind: 'ExclusiveLock', namespace, name, uid }];
}
