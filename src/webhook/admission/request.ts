import type { Caller, RequestFacts } from '../../decision/situation.ts';
import { parseDeleteOptions, parseEviction, type DeleteOptions } from '../../objects/kinds.ts';
import { parsePod } from '../../objects/pod.ts';
import { decodePod, type PodSnapshot } from '../../pods/pod.ts';
import { newEndOf, restartsEtcd } from '../../pods/running-pod-updates.ts';
import { asRecord, listOf, nonEmpty, recordOf, stringOf, type Json } from '../../text/json.ts';
import type { ReviewId } from './response.ts';

/** The timing of a review: the caller's timeout, and `performance.now()` when the request arrived. */
export interface ReviewContext {
  readonly timeoutMs: number;
  readonly arrivedAtMs: number;
}

/** The fields that all AdmissionReviews have, whatever their resource. */
export interface Envelope extends ReviewId {
  readonly request: Json;
}

/** Validates an AdmissionReview. Returns a string that describes the problem if it is malformed. Never throws. */
export function decodeEnvelope(body: unknown): Envelope | string {
  const review = asRecord(body);
  if (review === null) return 'the body is not a JSON object';
  const request = asRecord(review['request']);
  if (request === null) return 'the review has no request';
  const { uid } = request;
  if (typeof uid !== 'string') return 'request.uid is not a string';
  if (uid === '') return 'request.uid is empty';
  const { apiVersion, kind } = review;
  const isKnown = apiVersion === 'admission.k8s.io/v1' || apiVersion === 'admission.k8s.io/v1beta1';
  return isKnown && (kind ?? 'AdmissionReview') === 'AdmissionReview'
    ? { apiVersion, uid, request }
    : 'the body is not an AdmissionReview of admission.k8s.io/v1 or admission.k8s.io/v1beta1';
}

/** Returns the requesting user. Fields that the API server did not send are empty. */
export function userIn(request: Json): Caller {
  const user = recordOf(request['userInfo']);
  return {
    name: stringOf(user['username']),
    groups: listOf(user['groups']).filter((group) => typeof group === 'string'),
  };
}

/** True for a dry run. `kubectl drain --dry-run=server` sets the flag only in the Eviction's delete options. */
export function isDryRun(request: Json, deleteOptions: DeleteOptions = {}): boolean {
  return request['dryRun'] === true || (deleteOptions.dryRun ?? []).includes('All');
}

/** True if the request is for pods or one of their subresources. */
export function isAboutPods(request: Json): boolean {
  const { resource, group, version } = recordOf(request['resource']);
  return resource === 'pods' && (group ?? '') === '' && (version ?? 'v1') === 'v1';
}

/** The pod that a request would disrupt. */
export interface Subject {
  readonly namespace: string;
  readonly name: string;
  /** The pod as sent with a DELETE; null if the request only names it. */
  readonly pod: PodSnapshot | null;
}

/** A request that would delete, evict or terminate a pod, or restart its etcd. */
export interface GuardedRequest extends RequestFacts, Subject {
  readonly uid: string;
  readonly gracePeriodSeconds: number | null;
}

/**
 * Parses the request of a review. Returns null if it disrupts no pod, and an error message if it does not identify a
 * pod. Never throws.
 */
export function decodeRequest(uid: string, request: Json): GuardedRequest | string | null {
  if (!isAboutPods(request)) return null;
  const { operation, subResource } = request;
  const isPod = (subResource ?? '') === '';
  if (operation === 'DELETE' && isPod) return decodeDelete(uid, request);
  if (operation === 'CREATE' && subResource === 'eviction') return decodeEviction(uid, request);
  const isUpdate = operation === 'UPDATE' && (isPod || subResource === 'resize');
  return isUpdate ? decodeUpdate(uid, request) : null;
}

/** Parses an update that terminates or restarts etcd as an eviction. Returns null for any other update. */
function decodeUpdate(uid: string, request: Json): GuardedRequest | string | null {
  const [oldObject, object] = [parsePod(request['oldObject']), parsePod(request['object'])];
  const endsAtMs = newEndOf(oldObject, object);
  const restarts = restartsEtcd(oldObject, object);
  if (endsAtMs === null && !restarts) return null;
  const eviction = decodeEviction(uid, request);
  if (typeof eviction === 'string') return eviction;
  // A terminated pod loses its ephemeral data, unlike a pod whose containers are only restarted.
  return { ...eviction, ...(endsAtMs === null ? { restart: true } : { endsAtMs }) };
}

function decodeDelete(uid: string, request: Json): GuardedRequest | string {
  const pod = decodePod(request['oldObject'], stringOf(request['namespace']));
  if (pod === null) {
    return 'the DELETE carries no usable pod: request.oldObject needs metadata with a name and a namespace';
  }
  const { namespace, name } = pod;
  const common = commonOf(request, parseDeleteOptions(request['options']));
  return { uid, operation: 'delete', namespace, name, pod, ...common };
}

function decodeEviction(uid: string, request: Json): GuardedRequest | string {
  const { metadata = {}, deleteOptions } = parseEviction(request['object']);
  const namespace = stringOf(request['namespace']) || metadata.namespace;
  const name = stringOf(request['name']) || metadata.name;
  if (!name || !namespace) {
    return 'the eviction names no pod: the request needs a name and a namespace';
  }
  const common = commonOf(request, deleteOptions);
  return { uid, operation: 'eviction', namespace, name, pod: null, ...common };
}

/** Parses the fields that deletions and evictions share. */
function commonOf(request: Json, deleteOptions: DeleteOptions = {}) {
  const { gracePeriodSeconds = null, preconditions } = deleteOptions;
  return {
    dryRun: isDryRun(request, deleteOptions),
    user: userIn(request),
    preconditionUid: nonEmpty(preconditions?.uid),
    gracePeriodSeconds,
  };
}
