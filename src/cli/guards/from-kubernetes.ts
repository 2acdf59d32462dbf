import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { createTimeBudget } from '../../webhook/admission/deadline.ts';
import type { NewEvent } from '../../webhook/admission/events.ts';
import { parsePodSnapshot } from '../../pods/pod.ts';
import type { KubernetesConfig } from '../options.ts';
import { toCachedGuard } from '../../status/watched-guards.ts';
import { ApiError, type KubernetesApi, type KubernetesObject } from '../../kubernetes/api/api.ts';
import { connectKubernetes, type KubernetesConnection } from '../../kubernetes/api/client.ts';
import { findClusterAccess, KUBECONFIG_HINT, type ClusterAccess } from '../../kubernetes/api/kube-config.ts';
import { podsIn } from '../../kubernetes/api/resources.ts';
import type { RequestSettings } from '../../kubernetes/api/transport.ts';
import { withCachedReads } from '../../kubernetes/api/cached-reads.ts';
import { EventRecorder } from '../../kubernetes/events/events.ts';
import { ClusterReader } from '../../kubernetes/guards/cluster-reader.ts';
import { guardsIn } from '../../kubernetes/guards/guard-resource.ts';
import { KubernetesSource } from '../../kubernetes/guards/kubernetes-source.ts';
import { discoverWebhookScope } from '../../kubernetes/guards/protection.ts';
import { readProtection } from '../../kubernetes/guards/unprotected-pods.ts';
import { readUnprotectedClaims } from '../../status/deletion-protection.ts';
import { readMissedClaims } from '../../status/missed-names.ts';
import { buildGuardSnapshot } from '../../status/guard-snapshot.ts';
import { readLeftovers } from '../../status/leftovers/read.ts';
import type { GuardSnapshot } from '../../status/observation.ts';
import { NodeCache } from '../../status/placement.ts';
import { ExpiringCache } from '../../concurrency/expiring-cache.ts';
import { Semaphore } from '../../concurrency/semaphore.ts';
import { describeError, CommandError } from '../command.ts';
import { connectForCommand, connectToMetricsForCommand } from '../connect.ts';
import type { CommandContext } from '../context.ts';
import { loadHooks } from '../hooks.ts';
import type { SkippedCluster, UnguardedCluster } from '../status/report.ts';
import { isGuarding, READ_TIMEOUT_MS } from './guards.ts';
import type { GuardAccess } from './access.ts';

interface KubernetesGuardAccess extends GuardAccess {
  readonly api: KubernetesConnection;
  readonly reader: ClusterReader;
}

/** How long to wait for an Event to be written. Longer than the write's own timeout, so that a failure is reported. */
const EVENT_TIMEOUT_MS = 6_000;
const MAX_CONCURRENT_READS = 8;
/** A list of Events is expensive for the API server, so `status --watch` must not repeat it every second. */
const SKIPPED_CLUSTERS_CACHE_MS = 30_000;
/** A list of all pods is more expensive still. */
const SEARCH_CACHE_MS = 600_000;

/**
 * Loads the Kubernetes configuration and logs in, without connecting. Throws a CommandError with a hint if there
 * is no usable configuration. Importing this file loads @kubernetes/client-node.
 */
export async function openKubernetes(
  { cluster, namespace }: { readonly cluster: KubernetesConfig; readonly namespace: string | null },
  { environment, addOns, streams, isCompleting }: CommandContext,
  hint = KUBECONFIG_HINT,
): Promise<KubernetesGuardAccess> {
  const access = resolveAccess(cluster, environment);
  const { impersonation, requestTimeoutMs } = cluster;
  const log = cluster.logsRequests && streams.err;
  const loginStreams = isCompleting ? undefined : streams;
  const settings = { environment, impersonation, requestTimeoutMs, log, loginStreams, compressesLists: true };
  const api = await connectOrThrow(access && { ...access, ...settings }, hint);
  if (!isCompleting) await api.logIn();
  const reader = new ClusterReader({
    api,
    connect: connectForCommand,
    askByMetrics: connectToMetricsForCommand(),
    readsAllSecrets: environment['ETCD_GUARD_READS_ALL_SECRETS'] === 'true',
    nowMs: () => Date.now(),
    onView: () => undefined,
  });
  const defaultNamespace = namespace ?? api.namespace ?? 'default';
  const nodeCache = new NodeCache(api);
  const skippedClusters = new ExpiringCache<Promise<readonly SkippedCluster[]>>(SKIPPED_CLUSTERS_CACHE_MS);
  const searches = new ExpiringCache<Promise<readonly UnguardedCluster[]>>(SEARCH_CACHE_MS);
  return {
    api,
    reader,
    source: new KubernetesSource(reader),
    namespace: defaultNamespace,
    find: (searchNamespace, name = null, labelSelector) =>
      readGuards({ api, reader }, nodeCache, searchNamespace, { name, labelSelector }),
    async listAddOnObjects(searchNamespace) {
      const listHooks = await loadHooks(addOns, 'listObjects');
      return (await Promise.all(listHooks.map((list) => list(api, searchNamespace, Date.now())))).flat();
    },
    listSkippedClusters: (searchNamespace) =>
      skippedClusters.get(searchNamespace ?? '', async () => {
        const listHooks = await loadHooks(addOns, 'listSkippedClusters');
        return (await Promise.all(listHooks.map((list) => list(api, searchNamespace)))).flat();
      }),
    searchUnguardedClusters: (searchNamespace) =>
      searches.get(searchNamespace ?? '', async () => {
        const searchHooks = await loadHooks(addOns, 'searchUnguardedClusters');
        return (await Promise.all(searchHooks.map((search) => search(api, searchNamespace)))).flat();
      }),
    async readPod(name) {
      const object = await api.get(podsIn(defaultNamespace), name, READ_TIMEOUT_MS);
      return object === null ? null : parsePodSnapshot(object);
    },
    recordEvent: (newEvent) => writeEvent(api, newEvent),
    close() {
      reader.close();
      api.close();
    },
  };
}

/** The hint for a missing configuration, for commands that also accept guards from files. */
export const NO_CONFIG_HINT = 'give --kubeconfig FILE, set KUBECONFIG, or use --guards FILE';

/** Creates the API client. Throws a CommandError if the configuration is missing or unusable. */
export async function connectOrThrow(
  access: (ClusterAccess & RequestSettings) | null,
  hint: string,
): Promise<KubernetesConnection> {
  if (access === null) throw new CommandError([`no Kubernetes configuration: ${hint}`]);
  try {
    return await connectKubernetes({ ...access, hint });
  } catch (error) {
    throw error instanceof ApiError ? new CommandError([error.message]) : error;
  }
}

/** Finds the configuration as kubectl does: the user's kubeconfig takes precedence over the pod's service account. */
function resolveAccess(
  { kubeconfig, context, overrides = {} }: KubernetesConfig,
  environment: CommandContext['environment'],
): ClusterAccess | null {
  const { HOME: home = '', KUBECONFIG: kubeconfigVariable = '' } = environment;
  const homeKubeconfig = join(home, '.kube', 'config');
  const file =
    kubeconfig ?? (kubeconfigVariable === '' && home !== '' && existsSync(homeKubeconfig) ? homeKubeconfig : null);
  // An empty HOME stops `findClusterAccess` from falling back to ~/.kube/config, which was already checked above.
  const access = findClusterAccess(file, { ...environment, HOME: '' });
  if (access?.kind === 'kubeconfig') return { ...access, context, overrides };
  return resolveWithoutKubeconfig(access, { context, overrides }, environment);
}

function resolveWithoutKubeconfig(
  access: ClusterAccess | null,
  { context, overrides }: Required<Pick<KubernetesConfig, 'context' | 'overrides'>>,
  environment: CommandContext['environment'],
): ClusterAccess | null {
  // The token of the pod's service account is not sent to another server.
  const { server, cluster, user } = overrides;
  const fallback: ClusterAccess | null = server === undefined ? access : { kind: 'kubeconfig', files: [], environment };
  if (fallback === null) return null;
  const [option] = Object.entries({ context, cluster, user }).find(([, name]) => name) ?? [];
  if (option === undefined) return { ...fallback, overrides };
  const why = access === null ? 'there is none' : 'this pod has only its service account';
  throw new CommandError([`--${option} needs a kubeconfig; ${why}`]);
}

async function readGuards(
  { api, reader }: Pick<KubernetesGuardAccess, 'api' | 'reader'>,
  nodeCache: NodeCache,
  searchNamespace: string | null,
  { name, labelSelector }: { readonly name: string | null; readonly labelSelector: string | undefined },
): Promise<readonly GuardSnapshot[]> {
  const objects = await api.list(guardsIn(searchNamespace), {}, READ_TIMEOUT_MS);
  const namespaceGuards = objects.filter((object) => isGuarding({ object })).map(toCachedGuard);
  // Share reads, so that each namespace and the webhook configuration are fetched once for all
  // guards.
  const cachingApi = withCachedReads(api, Infinity);
  const read = async (object: KubernetesObject): Promise<GuardSnapshot> => {
    const { namespace = '' } = object.metadata;
    const resolved = await reader.resolve(object, createTimeBudget(READ_TIMEOUT_MS, READ_TIMEOUT_MS));
    const pods = resolved.snapshot?.livePods ?? [];
    const protection = await readProtection(cachingApi, namespace, discoverWebhookScope(cachingApi), pods);
    const [nodes, unprotectedClaims, missedClaims, leftovers] = await Promise.all([
      nodeCache.read(pods),
      readUnprotectedClaims(resolved, protection),
      readMissedClaims(resolved),
      readLeftovers(resolved),
    ]);
    return buildGuardSnapshot({
      ...resolved,
      namespaceGuards,
      nodes,
      unprotectedClaims,
      missedClaims,
      leftovers,
      ...protection,
    });
  };
  const semaphore = new Semaphore(MAX_CONCURRENT_READS);
  // A second list, because the guards that are not shown may still overlap with those that are.
  const labelled = labelSelector
    ? await api.list(guardsIn(searchNamespace), { labelSelector }, READ_TIMEOUT_MS)
    : objects;
  const selected = labelled.filter(({ metadata }) => name === null || metadata.name === name);
  return Promise.all(selected.map((object) => semaphore.run(() => read(object))));
}

/** Writes an Event. Returns the error message if that fails, and null otherwise. */
async function writeEvent(api: KubernetesApi, newEvent: NewEvent): Promise<string | null> {
  let failure: string | null = null;
  const events = new EventRecorder(api, {
    onFailing: (error) => void (failure = describeError(error)),
    onWrittenAgain: () => undefined,
    onDropped: () => undefined,
  });
  events.recordEvent(newEvent);
  await events.close(EVENT_TIMEOUT_MS);
  return failure;
}
