import { getReadTimeoutMs } from '../../../webhook/admission/deadline.ts';
import { isPodRequest } from '../../../webhook/admission/request.ts';
import { nonEmpty, toStringMap, type Json } from '../../../text/json.ts';
import { INTERNAL_ERROR_MESSAGE, PATHS, createReviewHandler } from '../../../webhook/admission/review-handler.ts';
import { allowed, patched } from '../../../webhook/admission/response.ts';
import { MIRROR_ANNOTATION } from '../../../pods/pod.ts';
import { ApiError, orApiError, type ApiReader, API_TIMEOUT_MS } from '../../../kubernetes/api/api.ts';
import { guardsIn } from '../../../kubernetes/guards/guard-resource.ts';
import { preferUserGuards } from '../../../kubernetes/guards/precedence.ts';
import { findSelectingGuards } from '../../../kubernetes/guards/selecting-guards.ts';
import type { AddOnContext } from '../../../serve/add-on.ts';
import type { WriteContext } from '../../../status/reconcile-hook.ts';
import { createInjectionCounter } from './metrics.ts';
import { ReadinessGates } from './readiness-gates.ts';
import { OPT_IN, inject, type InjectionResult, type InjectedFile } from '../inject.ts';
import { configMapsIn } from '../../../kubernetes/api/resources.ts';
import { parsePod, type Pod } from '../../../objects/pod.ts';
import type { Metadata } from '../../../objects/metadata.ts';
import { ExpectedError } from '../../../text/error.ts';

type InjectionContext = Pick<AddOnContext, 'metrics' | 'log' | 'webhookConfiguration'> & {
  readonly api: ApiReader;
};

/** The patch for a pod that opted in. */
interface PodPatch extends InjectionResult {
  /** The guard's key, such as `default/etcd`, or null if nothing is injected. */
  readonly guard: string | null;
}

/**
 * Builds the webhook that injects into new pods what their EtcdGuard specifies. It never denies a
 * pod.
 */
export function createInjectionWebhook({ api, metrics, log, webhookConfiguration }: InjectionContext) {
  const countOutcome = createInjectionCounter(metrics);
  const report = ({ uid, namespace, name }: PodCreation, patch: PodPatch): void => {
    const { guard, operations, warnings } = patch;
    const injected = operations.map(({ path }) => path);
    const fields = { requestId: uid, operation: 'inject', namespace, pod: name, guard, injected };
    if (warnings.length > 0) {
      countOutcome('incomplete');
      log.warn({ ...fields, warnings }, 'injected, with warnings');
    } else {
      countOutcome(operations.length > 0 ? 'injected' : 'unchanged');
      log.info(fields, 'injected');
    }
  };
  const reportFailure = (error: unknown, creation?: PodCreation): void => {
    const { uid, namespace, name } = creation ?? {};
    countOutcome('failed');
    log.error({ requestId: uid, namespace, pod: name, err: error }, 'could not inject');
  };
  const handle = createReviewHandler<PodCreation>({
    parse: parsePodCreation,
    async evaluate({ reviewId, request, timing }) {
      const patch = await computePatch(request, Math.min(API_TIMEOUT_MS, getReadTimeoutMs(timing)), api);
      report(request, patch);
      const { guard, operations, warnings } = patch;
      // The audit annotations must be the same if the API server reinvokes the webhook for this
      // pod.
      return patched(reviewId, operations, { warnings, audit: guard === null ? {} : { guard } });
    },
    onError({ reviewId, request }, error) {
      reportFailure(error, request);
      const cause = error instanceof ApiError ? error.message : INTERNAL_ERROR_MESSAGE;
      return allowed(reviewId, { warnings: [`Nothing is injected: ${cause}`] });
    },
    onMalformed: (error) => reportFailure(new ExpectedError(error)),
  });
  return {
    path: PATHS.injection,
    handle,
    configurationRef: {
      kind: 'MutatingWebhookConfiguration' as const,
      name: `${webhookConfiguration}-injection`,
      ifMissing: 'nothing is injected into new pods',
    },
    createReconcileHook: (context: WriteContext) => new ReadinessGates(context),
  };
}

/**
 * Computes the patch for a new pod. Guards are read uncached, because a pod can be injected only at
 * creation.
 */
async function computePatch(creation: PodCreation, timeoutMs: number, api: ApiReader): Promise<PodPatch> {
  const { namespace, pod } = creation;
  const objects = await api.list(guardsIn(namespace), {}, timeoutMs);
  // An EtcdGuard that a user wrote takes precedence over one that auto-protect created. That holds even before the
  // user's guard is in force, because etcd might need the injected files to form its first quorum.
  const guards = findSelectingGuards(objects, creation, preferUserGuards);
  const [candidate, second] = guards;
  if (candidate === undefined) {
    return buildEmptyPatch(`no EtcdGuard in namespace ${namespace} selects this pod`);
  }
  if (second !== undefined) {
    const names = guards.map(({ object }) => object.metadata.name).join(', ');
    return buildEmptyPatch(`several EtcdGuards select this pod: ${names}`);
  }
  if (candidate.guard === null) return buildEmptyPatch(candidate.problem);
  const guard = `${namespace}/${candidate.guard.name}`;
  const injection = candidate.guard.spec.inject;
  if (injection === undefined) return buildEmptyPatch(`EtcdGuard ${guard} has no spec.inject`);
  const { operations, warnings } = inject(pod, injection);
  const onePerConfigMap = new Map(injection.files.map((file) => [file.configMap, file]));
  const configMapWarnings = await Promise.all(
    [...onePerConfigMap.values()].map((file) => checkConfigMap(file, namespace, timeoutMs, api)),
  );
  const injectionWarnings = warnings.map((text) => `EtcdGuard ${guard}: ${text}.`);
  return { guard, operations, warnings: [...injectionWarnings, ...configMapWarnings.flat()] };
}

function buildEmptyPatch(cause: string): PodPatch {
  return { guard: null, operations: [], warnings: [`Nothing is injected: ${cause}.`] };
}

/** Returns a warning if the ConfigMap is missing or can't be read. The pod is created regardless. */
async function checkConfigMap(
  { configMap, mountPath }: InjectedFile,
  namespace: string,
  timeoutMs: number,
  api: ApiReader,
): Promise<readonly string[]> {
  const subject = `ConfigMap ${namespace}/${configMap}`;
  const configMaps = configMapsIn(namespace);
  const result = await orApiError(api.get(configMaps, configMap, timeoutMs));
  if (result instanceof ApiError) return [`It is not known whether ${subject} exists: ${result.message}`];
  return result === null ? [`${subject} does not exist: ${mountPath} is empty until it does.`] : [];
}

/** A request to create a pod that opted in to injection. */
interface PodCreation {
  readonly uid: string;
  readonly namespace: string;
  /** The name for logs. With generateName, it is the prefix followed by an asterisk. */
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly pod: Pod;
}

/**
 * Parses an admission request. Returns null if it does not create a pod that opted in. Never
 * throws.
 */
function parsePodCreation(uid: string, request: Json): PodCreation | null {
  if (!isPodCreation(request)) return null;
  const pod = parsePod(request['object']);
  const { metadata = {} } = pod;
  const labels = toStringMap(metadata.labels);
  // A mirror pod must match its manifest on the node, and is forbidden to reference a ConfigMap.
  const isMirrorPod = metadata.annotations?.[MIRROR_ANNOTATION] !== undefined;
  if (isMirrorPod || labels[OPT_IN.label] !== OPT_IN.value) return null;
  return {
    uid,
    namespace: nonEmpty(request['namespace']) ?? metadata.namespace ?? '',
    name: nonEmpty(request['name']) ?? formatPodName(metadata),
    labels,
    pod,
  };
}

function formatPodName({ name = '', generateName = '' }: Metadata): string {
  return name === '' && generateName !== '' ? `${generateName}*` : name;
}

function isPodCreation(request: Json): boolean {
  const { operation, subResource } = request;
  return operation === 'CREATE' && (subResource ?? '') === '' && isPodRequest(request);
}
