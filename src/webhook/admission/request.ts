import type { Caller, RequestFacts } from '../../decision/situation.ts';
import { parseDeleteOptions, parseEviction, type DeleteOptions } from '../../objects/kinds.ts';
import { parsePod } from '../../objects/pod.ts';
import { parsePodSnapshot, type PodSnapshot } from '../../pods/pod.ts';
import { getNewDeadlineMs, restartsEtcd } from '../../pods/running-pod-updates.ts';
import { asRecord, toList, nonEmpty, toRecord, toText, type Json } from '../../text/json.ts';
import { getRetryAfterSeconds } from './lost-node-retry.ts';
import { REVIEW_API_VERSION, type ReviewId } from './response.ts';

/** The timing of a review: the caller's timeout, and `performance.now()` when the request arrived. */
export interface ReviewTiming {
  readonly timeoutMs: number;
  readonly arrivedAtMs: number;
  /** Set if the review had to wait for others before it could start. */
  readonly wasQueued?: true | undefined;
}

/** The fields that all AdmissionReviews have, whatever their resource. */
export interface Envelope extends ReviewId {
  readonly request: Json;
}

/** Validates an AdmissionReview. Returns a string that describes the problem if it is malformed. Never throws. */
export function parseEnvelope(body: unknown): Envelope | string {
  const review = asRecord(body);
  if (review === null) return 'the body is not a JSON object';
  const request = asRecord(review['request']);
  if (request === null) return 'the review has no request';
  const { uid } = request;
  if (typeof uid !== 'string') return 'request.uid is not a string';
  if (uid === '') return 'request.uid is empty';
  const { apiVersion, kind } = review;
  return apiVersion === REVIEW_API_VERSION && (kind ?? 'AdmissionReview') === 'AdmissionReview'
    ? { uid, request }
    : `the body is not an AdmissionReview of ${REVIEW_API_VERSION}`;
}

/** Returns the requesting user. Fields that the API server did not send are empty. */
export function parseCaller(request: Json): Caller {
  const user = toRecord(request['userInfo']);
  return {
    name: toText(user['username']),
    groups: toList(user['groups']).filter((group) => typeof group === 'string'),
  };
}

/** True for a dry run. `kubectl drain --dry-run=server` sets the flag only in the Eviction's delete options. */
export function isDryRun(request: Json, deleteOptions: DeleteOptions = {}): boolean {
  return request['dryRun'] === true || (deleteOptions.dryRun ?? []).includes('All');
}

/** True if the request is for pods or one of their subresources. */
export function isPodRequest(request: Json): boolean {
  const { resource, group, version } = toRecord(request['resource']);
  return resource === 'pods' && (group ?? '') === '' && (version ?? 'v1') === 'v1';
}

/** The pod that a request would disrupt. */
export interface TargetPod {
  readonly namespace: string;
  readonly name: string;
  /** The pod as sent with a DELETE; null if the request only names it. */
  readonly pod: PodSnapshot | null;
  /** The user who made the request. Absent if the pod is read outside of a review. */
  readonly user?: Caller;
}

/** A request that would delete, evict or terminate a pod, or restart its etcd. */
export interface GuardedRequest extends RequestFacts, TargetPod {
  readonly user: Caller;
  readonly uid: string;
  readonly gracePeriodSeconds: number | null;
  /** If set, a denial tells the caller to ask again after this time, unless the Node shows that it is not lost. */
  readonly retryAfterSeconds?: number;
}

/**
 * Parses the request of a review. Returns null if it disrupts no pod, and an error message if it does not identify a
 * pod. Never throws.
 */
export function parsePodRequest(uid: string, request: Json): GuardedRequest | string | null {
  if (!isPodRequest(request)) return null;
  const { operation, subResource } = request;
  const isMainResource = (subResource ?? '') === '';
  if (operation === 'DELETE' && isMainResource) return parseDeleteRequest(uid, request);
  if (operation === 'CREATE' && subResource === 'eviction') return parseEvictionRequest(uid, request);
  const isUpdate = operation === 'UPDATE' && (isMainResource || subResource === 'resize');
  return isUpdate ? parseUpdateRequest(uid, request) : null;
}

/** Parses a pod update. One that terminates or restarts etcd is treated as an eviction; any other returns null. */
function parseUpdateRequest(uid: string, request: Json): GuardedRequest | string | null {
  const [oldObject, object] = [parsePod(request['oldObject']), parsePod(request['object'])];
  const activeDeadlineAtMs = getNewDeadlineMs(oldObject, object);
  const restarts = restartsEtcd(oldObject, object);
  if (activeDeadlineAtMs === null && !restarts) return null;
  const eviction = parseEvictionRequest(uid, request);
  if (typeof eviction === 'string') return eviction;
  // An update that both sets a deadline and restarts etcd counts as a termination. A terminated pod loses its ephemeral
  // data, whereas a container restart keeps the pod's volumes.
  return {
    ...eviction,
    ...(activeDeadlineAtMs === null ? { restart: true } : { activeDeadlineAtMs }),
  };
}

function parseDeleteRequest(uid: string, request: Json): GuardedRequest | string {
  const pod = parsePodSnapshot(request['oldObject'], toText(request['namespace']));
  if (pod === null) {
    return 'the DELETE carries no usable pod: request.oldObject needs metadata with a name and a namespace';
  }
  const { namespace, name } = pod;
  const common = parseCommonFields(request, parseDeleteOptions(request['options']));
  const retryAfterSeconds = getRetryAfterSeconds(common.user, request['oldObject']);
  const retry = retryAfterSeconds !== null && { retryAfterSeconds };
  return { uid, operation: 'delete', namespace, name, pod, ...common, ...retry };
}

function parseEvictionRequest(uid: string, request: Json): GuardedRequest | string {
  const { metadata = {}, deleteOptions } = parseEviction(request['object']);
  const namespace = toText(request['namespace']) || metadata.namespace;
  const name = toText(request['name']) || metadata.name;
  if (!name || !namespace) {
    return 'the eviction names no pod: the request needs a name and a namespace';
  }
  const common = parseCommonFields(request, deleteOptions);
  return { uid, operation: 'eviction', namespace, name, pod: null, ...common };
}

/** Parses the fields that deletions and evictions share. */
function parseCommonFields(request: Json, deleteOptions: DeleteOptions = {}) {
  const { gracePeriodSeconds = null, preconditions, propagationPolicy } = deleteOptions;
  return {
    dryRun: isDryRun(request, deleteOptions),
    user: parseCaller(request),
    preconditionUid: nonEmpty(preconditions?.uid),
    ...(nonEmpty(propagationPolicy) !== null && { hasPropagationPolicy: true as const }),
    gracePeriodSeconds,
  };
}
