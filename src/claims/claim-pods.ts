import {
  ApiError,
  onApiError,
  orApiError,
  type ApiGetter,
  type ApiReader,
  type KubernetesObject,
  type Stored,
} from '../kubernetes/api/api.ts';
import { readClaimStates } from '../kubernetes/members/claims.ts';
import { readCurrentDataRetention } from '../kubernetes/members/data-loss.ts';
import { parseSelector, type GuardSpec } from '../kubernetes/guards/guard-resource.ts';
import { toLivePod, getMemberPort, type LivePod } from '../kubernetes/members/live-pod.ts';
import type { StatefulSet } from '../objects/kinds.ts';
import { formatSelector } from '../kubernetes/guards/label-selector.ts';
import { withPodNameLabel } from '../pods/labels.ts';
import { mergeSelectors } from '../kubernetes/guards/merge-selectors.ts';
import type { Pod } from '../objects/pod.ts';
import { areDependentsCollected, getLifecycle } from '../kubernetes/members/stateful-set-lifecycle.ts';
import { isStatefulSet, podsIn, statefulSetsIn } from '../kubernetes/api/resources.ts';

/** A guarded pod, with the client and the timeout for reading the objects that it refers to. */
interface GuardedPod {
  readonly pod: LivePod;
  readonly spec: GuardSpec;
  readonly api: ApiGetter;
  readonly remainingMs: () => number;
}

/**
 * The maximum number of pod LIST requests per claim. More than one is allowed because a single request for two
 * EtcdGuards whose selectors share no label key would list all pods of the namespace.
 */
const MAX_POD_LISTS = 3;

/** The key is the first object of a list. Reviews that share a read get the same objects, and no other review does. */
const podSelectorsByList = new WeakMap<KubernetesObject, readonly string[]>();

/**
 * Returns the label selectors that find the pods of all EtcdGuards in the result of one LIST. An invalid selector
 * matches all pods. In a burst, this is computed once for each shared read, and not for each review.
 */
export function getPodSelectors(guards: readonly KubernetesObject[]): readonly string[] {
  const [first] = guards;
  if (first === undefined) return [];
  const known = podSelectorsByList.get(first);
  if (known !== undefined) return known;
  const selectors = guards.map((guard) => parseSelector(guard) ?? {});
  const merged = mergeSelectors(selectors, MAX_POD_LISTS).map(formatSelector);
  podSelectorsByList.set(first, merged);
  return merged;
}

/**
 * Lists the guarded pods that mount the claim. A failed LIST is ignored if another LIST finds such a pod, so that one
 * guard's failure does not affect another guard's claims.
 */
export async function listMountingPods(
  claim: { readonly namespace: string; readonly name: string },
  {
    labelSelectors,
    isGuarded,
  }: {
    readonly labelSelectors: readonly string[];
    readonly isGuarded: (pod: LivePod) => boolean;
  },
  api: ApiReader,
  remainingMs: () => number,
): Promise<readonly LivePod[]> {
  const filter = ({ spec }: Pod): boolean =>
    (spec?.volumes ?? []).some((volume) => volume.persistentVolumeClaim?.claimName === claim.name);
  const lists = await Promise.all(
    labelSelectors.map((labelSelector) =>
      orApiError(api.list(podsIn(claim.namespace), { labelSelector, filter }, remainingMs())),
    ),
  );
  const pods = lists
    .flatMap((list) => (list instanceof ApiError ? [] : list))
    .flatMap((pod) => toLivePod(pod) ?? [])
    .filter(isGuarded);
  const failure = lists.find((list) => list instanceof ApiError);
  if (pods.length === 0 && failure !== undefined) throw failure;
  return [...new Map(pods.map((pod) => [pod.name, pod])).values()];
}

/** True if the pod stores, or might store, its etcd data on the claim. */
export async function keepsDataOn(claim: string, { pod, spec, api, remainingMs }: GuardedPod): Promise<boolean> {
  const port = getMemberPort(spec, pod);
  // Assume that only this claim is deleted, and check whether the data would be lost with it.
  const claimStates = new Map([[claim, { outlivesPod: false, description: `PVC ${claim}` }]]);
  const data = await readCurrentDataRetention(pod, { spec, port, claimStates }, api, remainingMs);
  return data.kind !== 'retained' && data.viaClaimDeletion === true;
}

/**
 * True if the pod is already certain to lose its data because one of its claims is being deleted. False if the loss is
 * only possible. A possible loss excludes the member from the remaining voters (`PodFacts.dataAtRisk`), but does not
 * justify deleting the member's data.
 */
export async function isAlreadyLosingData({ pod, spec, api, remainingMs }: GuardedPod): Promise<boolean> {
  const port = getMemberPort(spec, pod);
  // A claim that would only be garbage-collected with its owner, or is in phase Lost, is not being deleted yet.
  const states = [...(await readClaimStates(api, pod, port, remainingMs))];
  const claimStates = new Map(states.filter(([, state]) => state?.mayBeKept !== true));
  const data = await readCurrentDataRetention(pod, { spec, port, claimStates }, api, remainingMs);
  return data.kind === 'lost' && data.viaClaimDeletion === true;
}

/**
 * Builds, from its StatefulSet's template, the pod that is about to use the claim. The claim needs protection while its
 * pod is being replaced: no pod uses the claim then, so Kubernetes would delete it within half a second. Returns null
 * if no StatefulSet wants such a pod.
 */
export async function readPodFromTemplate(
  namespace: string,
  claim: string,
  api: ApiGetter,
  remainingMs: () => number,
): Promise<LivePod | null> {
  // The name is ambiguous: in `data-my-etcd-2` the claim template may be `data` or `data-my`.
  for (const { template, set: setName, ordinal } of parseClaimName(claim)) {
    const set = await api.get(statefulSetsIn(namespace), setName, remainingMs());
    const pod = set === null ? null : buildPodFromTemplate(set, { template, ordinal, claim });
    if (pod !== null) return pod;
  }
  return null;
}

/** True if the claim is named after a StatefulSet that has replicas and is not being deleted. */
export async function hasLiveStatefulSet(
  namespace: string,
  claim: string,
  api: ApiGetter,
  remainingMs: () => number,
): Promise<boolean> {
  const checks = parseClaimName(claim).map(async ({ set: name, template }) => {
    const set = await api.get(statefulSetsIn(namespace), name, remainingMs());
    if (getLifecycle(set) !== 'Live') return false;
    const { replicas, volumeClaimTemplates = [] } = set?.spec ?? {};
    return replicas !== 0 && volumeClaimTemplates.some(({ metadata }) => metadata?.name === template);
  });
  return (await Promise.all(checks)).includes(true);
}

/** True if each pod's StatefulSet is deleted, or the pod has none and is terminating. False if that is not known. */
export async function areAllPodsGoing(
  pods: readonly LivePod[],
  api: ApiGetter,
  remainingMs: () => number,
): Promise<boolean> {
  const checks = pods.map(async ({ namespace, owner, terminating }) => {
    if (owner === null || !isStatefulSet(owner)) return terminating;
    // Looked up by name alone: a replacement of the pod's StatefulSet is about to use the same claims.
    return api
      .get(statefulSetsIn(namespace), owner.name, remainingMs())
      .then((set) => areDependentsCollected(getLifecycle(set)), onApiError(false));
  });
  return (await Promise.all(checks)).every(Boolean);
}

interface ClaimNameParts {
  readonly template: string;
  readonly ordinal: number;
}

/** Returns every way to split a claim name into TEMPLATE-STATEFULSET-ORDINAL. */
function parseClaimName(claim: string): readonly (ClaimNameParts & { readonly set: string })[] {
  const parts = claim.split('-');
  const suffix = parts.pop() ?? '';
  if (!/^\d{1,9}$/.test(suffix)) return [];
  return parts.slice(1).map((_, index) => ({
    template: parts.slice(0, index + 1).join('-'),
    set: parts.slice(index + 1).join('-'),
    ordinal: Number(suffix),
  }));
}

function buildPodFromTemplate(
  set: Stored<StatefulSet>,
  nameParts: ClaimNameParts & { readonly claim: string },
): LivePod | null {
  if (!needsClaim(set, nameParts)) return null;
  const { template, ordinal, claim } = nameParts;
  const { namespace = '', name, uid } = set.metadata;
  const { metadata, spec } = set.spec?.template ?? {};
  const volume = { name: template, persistentVolumeClaim: { claimName: claim } };
  const podName = `${name}-${ordinal}`;
  const labels = withPodNameLabel(metadata?.labels, podName);
  return toLivePod({
    metadata: { ...metadata, namespace, name: podName, labels, uid: `${uid}-${ordinal}` },
    spec: { ...spec, volumes: [...(spec?.volumes ?? []), volume] },
  });
}

/** True if the StatefulSet wants a pod of that ordinal and has a claim template of that name. */
function needsClaim(set: Stored<StatefulSet>, { template, ordinal }: ClaimNameParts): boolean {
  const { replicas = 1, ordinals, volumeClaimTemplates = [] } = set.spec ?? {};
  const index = ordinal - (ordinals?.start ?? 0);
  const isWanted = getLifecycle(set) === 'Live' && index >= 0 && index < replicas;
  return isWanted && volumeClaimTemplates.some((claim) => claim.metadata?.name === template);
}
