import type { Caller, RequestFacts } from '../../decision/situation.ts';
import { parseDeleteOptions, parseEviction, type DeleteOptions } from '../../objects/kinds.ts';
import { parsePod } from '../../objects/pod.ts';
import { decodePod, type PodSnapshot } from '../../pods/pod.ts';
import { newEndOf, restartsEtcd } from '../../pods/running-pod-updates.ts';
import { asRecord, listOf, nonEmpty, recordOf, stringOf, type Json } from '../../text/json.ts';
import type { ReviewId } from './response.ts';

/** What the HTTP side knows of a review: the caller's time limit, and `performance.now()` on arrival. */
export interface ReviewContext {
  readonly timeoutMs: number;
  readonly arrivedAtMs: number;
}

/** What every AdmissionReview has, whatever it is about. */
export interface Envelope extends ReviewId {
  readonly request: Json;
}

/** Takes parsed JSON of any shape; a string says what is wrong with it. Never throws. */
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

/** Who asks; empty where the API server did not say. */
export function userIn(request: Json): Caller {
  const user = recordOf(request['userInfo']);
  return {
    name: stringOf(user['username']),
    groups: listOf(user['groups']).filter((group) => typeof group === 'string'),
  };
}

/** Whether nothing is to come of it. `kubectl drain --dry-run=server` says so in the Eviction's own options only. */
export function isDryRun(request: Json, deleteOptions: DeleteOptions = {}): boolean {
  return request['dryRun'] === true || (deleteOptions.dryRun ?? []).includes('All');
}

/** Whether it is about pods, or a subresource of theirs. */
export function isAboutPods(request: Json): boolean {
  const { resource, group, version } = recordOf(request['resource']);
  return resource === 'pods' && (group ?? '') === '' && (version ?? 'v1') === 'v1';
}

/** The pod that a request would take away. */
export interface Subject {
  readonly namespace: string;
  readonly name: string;
  /** As a DELETE shows it; null: the request only names it. */
  readonly pod: PodSnapshot | null;
}

/** A request that would take a pod away, end it, or restart its etcd. */
export interface GuardedRequest extends RequestFacts, Subject {
  readonly uid: string;
  readonly gracePeriodSeconds: number | null;
}

/**
 * Takes a review's request; null: it takes no pod away. A string is the sentence that says why there is no pod to
 * judge. Never throws.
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

/** Decodes an update that ends or restarts etcd as an eviction; null for any other. */
function decodeUpdate(uid: string, request: Json): GuardedRequest | string | null {
  const [oldObject, object] = [parsePod(request['oldObject']), parsePod(request['object'])];
  const endsAtMs = newEndOf(oldObject, object);
  const restarts = restartsEtcd(oldObject, object);
  if (endsAtMs === null && !restarts) return null;
  const eviction = decodeEviction(uid, request);
  if (typeof eviction === 'string') return eviction;
  // A pod that ends takes its data with it, unlike one whose containers are restarted.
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

/** What is read of all requests alike. */
function commonOf(request: Json, deleteOptions: DeleteOptions = {}) {
  const { gracePeriodSeconds = null, preconditions } = deleteOptions;
  return {
    dryRun: isDryRun(request, deleteOptions),
    user: userIn(request),
    preconditionUid: nonEmpty(preconditions?.uid),
    gracePeriodSeconds,
  };
}
