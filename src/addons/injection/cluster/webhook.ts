import { readMs } from '../../../webhook/admission/deadline.ts';
import { isAboutPods } from '../../../webhook/admission/request.ts';
import { nonEmpty, stringsOf, type Json } from '../../../text/json.ts';
import { OUR_FAILURE, PATHS, reviewHandler } from '../../../webhook/admission/review-handler.ts';
import { allowed, patched } from '../../../webhook/admission/response.ts';
import { MIRROR_ANNOTATION } from '../../../pods/pod.ts';
import { ApiError, orApiError, type ApiReader, API_MS } from '../../../cluster/api/api.ts';
import { guardsIn } from '../../../cluster/guards/guard-resource.ts';
import { preferUserGuards } from '../../../cluster/guards/auto-made.ts';
import { selectingOf } from '../../../cluster/guards/selecting-guards.ts';
import type { AddOnContext } from '../../../serve/add-on.ts';
import type { FollowerContext } from '../../../status/look-follower.ts';
import { countInjections } from './metrics.ts';
import { ReadinessGates } from './readiness-gates.ts';
import { ASKING, inject, type Injected, type InjectedFile } from '../inject.ts';
import { configMapsIn } from '../../../cluster/api/resources.ts';
import { parsePod, type Pod } from '../../../objects/pod.ts';
import type { Metadata } from '../../../objects/metadata.ts';

type InjectionContext = Pick<AddOnContext, 'metrics' | 'log' | 'webhookConfiguration'> & {
  readonly api: ApiReader;
};

/** The patch for a pod that opted in. */
interface PodPatch extends Injected {
  /** The guard's key, such as `default/etcd`, or null if nothing is injected. */
  readonly guard: string | null;
}

/**
 * Builds the webhook that injects into new pods what their EtcdGuard specifies. It never denies a
 * pod.
 */
export function serveInjection({ api, metrics, log, webhookConfiguration }: InjectionContext) {
  const count = countInjections(metrics);
  const tell = ({ uid, namespace, name }: Creation, given: PodPatch): void => {
    const { guard, operations, warnings } = given;
    const injected = operations.map(({ path }) => path);
    const line = { requestId: uid, operation: 'inject', namespace, pod: name, guard, injected };
    if (warnings.length > 0) {
      count('incomplete');
      log.warn({ ...line, warnings }, 'injected, with warnings');
    } else {
      count(operations.length > 0 ? 'injected' : 'unchanged');
      log.info(line, 'injected');
    }
  };
  const tellFailure = (error: unknown, creation?: Creation): void => {
    const { uid, namespace, name } = creation ?? {};
    count('failed');
    log.error({ requestId: uid, namespace, pod: name, err: error }, 'could not inject');
  };
  const handle = reviewHandler<Creation>({
    read: creationIn,
    async judge({ asked, request, at }) {
      const given = await givenTo(request, Math.min(API_MS, readMs(at)), api);
      tell(request, given);
      const { guard, operations, warnings } = given;
      // The audit annotations must be the same if the API server reinvokes the webhook for this
      // pod.
      return patched(asked, operations, { warnings, audit: guard === null ? {} : { guard } });
    },
    failed({ asked, request }, error) {
      tellFailure(error, request);
      const why = error instanceof ApiError ? error.message : OUR_FAILURE;
      return allowed(asked, { warnings: [`Nothing is injected: ${why}`] });
    },
    unreadable: (error) => tellFailure(new Error(error)),
  });
  return {
    path: PATHS.injection,
    handle,
    registration: {
      kind: 'MutatingWebhookConfiguration' as const,
      name: `${webhookConfiguration}-injection`,
      without: 'nothing is injected into new pods',
    },
    followerOf: (context: FollowerContext) => new ReadinessGates(context),
  };
}

/**
 * Computes the patch for a new pod. Guards are read uncached, because a pod can be injected only at
 * creation.
 */
async function givenTo(creation: Creation, withinMs: number, api: ApiReader): Promise<PodPatch> {
  const { namespace, pod } = creation;
  const objects = await api.list(guardsIn(namespace), {}, withinMs);
  // A user guard injects before it has seen a quorum: its etcd may need the files to form one.
  const guards = selectingOf(objects, creation, preferUserGuards);
  const [only, second] = guards;
  if (only === undefined) {
    return nothing(`no EtcdGuard in namespace ${namespace} selects this pod`);
  }
  if (second !== undefined) {
    const names = guards.map(({ object }) => object.metadata.name).join(', ');
    return nothing(`several EtcdGuards select this pod: ${names}`);
  }
  if (only.guard === null) return nothing(only.fault);
  const guard = `${namespace}/${only.guard.name}`;
  const injection = only.guard.spec.inject;
  if (injection === undefined) return nothing(`EtcdGuard ${guard} has no spec.inject`);
  const { operations, warnings } = inject(pod, injection);
  const onePerConfigMap = new Map(injection.files.map((file) => [file.configMap, file]));
  const doubts = await Promise.all(
    [...onePerConfigMap.values()].map((file) => doubtAbout(file, namespace, withinMs, api)),
  );
  const left = warnings.map((text) => `EtcdGuard ${guard}: ${text}.`);
  return { guard, operations, warnings: [...left, ...doubts.flat()] };
}

function nothing(why: string): PodPatch {
  return { guard: null, operations: [], warnings: [`Nothing is injected: ${why}.`] };
}

/** Returns a warning if the ConfigMap is missing or can't be read. The pod is created regardless. */
async function doubtAbout(
  { configMap, mountPath }: InjectedFile,
  namespace: string,
  withinMs: number,
  api: ApiReader,
): Promise<readonly string[]> {
  const what = `ConfigMap ${namespace}/${configMap}`;
  const configMaps = configMapsIn(namespace);
  const found = await orApiError(api.get(configMaps, configMap, withinMs));
  if (found instanceof ApiError)
    return [`It is not known whether ${what} exists: ${found.message}`];
  return found === null ? [`${what} does not exist: ${mountPath} is empty until it does.`] : [];
}

/** A request to create a pod that opted in to injection. */
interface Creation {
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
function creationIn(uid: string, request: Json): Creation | null {
  if (!makesAPod(request)) return null;
  const pod = parsePod(request['object']);
  const { metadata = {} } = pod;
  const labels = stringsOf(metadata.labels);
  // A mirror pod must match its manifest on the node, and may not reference a ConfigMap.
  const mirror = metadata.annotations?.[MIRROR_ANNOTATION] !== undefined;
  if (mirror || labels[ASKING.label] !== ASKING.value) return null;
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

function makesAPod(request: Json): boolean {
  const { operation, subResource } = request;
  return operation === 'CREATE' && (subResource ?? '') === '' && isAboutPods(request);
}
