import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { timeLeft } from '../../webhook/admission/deadline.ts';
import type { NewEvent } from '../../webhook/admission/events.ts';
import { decodePod } from '../../pods/pod.ts';
import type { ClusterConfig } from '../options.ts';
import { knownGuard } from '../../status/watched-guards.ts';
import { ApiError, type KubernetesApi, type KubernetesObject } from '../../cluster/api/api.ts';
import { connectKubernetes, type KubernetesConnection } from '../../cluster/api/client-node-api.ts';
import { findClusterAccess, type ClusterAccess } from '../../cluster/api/kube-config.ts';
import { podsIn } from '../../cluster/api/resources.ts';
import { withSharedReads } from '../../cluster/api/shared-reads.ts';
import { Events } from '../../cluster/events/events.ts';
import { ClusterReader } from '../../cluster/guards/cluster-reader.ts';
import { guardsIn } from '../../cluster/guards/guard-resource.ts';
import { KubernetesSource } from '../../cluster/guards/kubernetes-source.ts';
import { findScope } from '../../cluster/guards/protection.ts';
import { unprotectedNow } from '../../cluster/guards/unprotected-pods.ts';
import { clusterSnapshot } from '../../status/cluster-snapshot.ts';
import type { GuardSnapshot } from '../../status/observation.ts';
import { Semaphore } from '../../sharing/semaphore.ts';
import { explained, CommandError } from '../command.ts';
import { connectForCommand } from '../connect.ts';
import type { Surroundings } from '../surroundings.ts';
import { loadHooks } from '../hooks.ts';
import { isGuarding, READ_MS } from './guards.ts';
import type { Guards } from './access.ts';

interface ClusterGuards extends Guards {
  readonly api: KubernetesConnection;
  readonly reader: ClusterReader;
}

/** Longer than the timeout of one write, so that a failed write is reported. */
const EVENT_MS = 6_000;
const AT_ONCE = 8;

/**
 * Loads the Kubernetes configuration without connecting. Throws a CommandError with a hint if there
 * is no usable configuration. Importing this file loads client-node.
 */
export async function openCluster(
  { cluster, namespace }: { readonly cluster: ClusterConfig; readonly namespace: string | null },
  { environment, addOns }: Omit<Surroundings, 'streams'>,
  otherwise = 'give --kubeconfig FILE or set KUBECONFIG',
): Promise<ClusterGuards> {
  const api = await connectTo(accessFor(cluster, environment), otherwise);
  const reader = new ClusterReader({
    api,
    connect: connectForCommand,
    readsAllSecrets: environment['ETCD_GUARD_READS_ALL_SECRETS'] === 'true',
    nowMs: () => Date.now(),
    viewed: () => undefined,
  });
  const here = namespace ?? api.namespace ?? 'default';
  return {
    api,
    reader,
    source: new KubernetesSource(reader),
    namespace: here,
    find: (place, name = null) => findGuards({ api, reader }, place, name),
    async others(place) {
      const lists = await loadHooks(addOns, 'listObjects');
      return (await Promise.all(lists.map((list) => list(api, place, Date.now())))).flat();
    },
    async pod(name) {
      const object = await api.get(podsIn(here), name, READ_MS);
      return object === null ? null : decodePod(object);
    },
    recordEvent: (newEvent) => recordOnce(api, newEvent),
    close() {
      reader.close();
      api.close();
    },
  };
}

/** The hint for a missing configuration, for commands that also accept guards from files. */
export const OR_FILES = 'give --kubeconfig FILE, set KUBECONFIG, or use --guards FILE';

/** Creates the API client. Throws a CommandError if the configuration is missing or unusable. */
export async function connectTo(
  access: ClusterAccess | null,
  otherwise: string,
): Promise<KubernetesConnection> {
  if (access === null) throw new CommandError([`no Kubernetes configuration: ${otherwise}`]);
  try {
    return await connectKubernetes(access);
  } catch (error) {
    throw error instanceof ApiError ? new CommandError([error.message]) : error;
  }
}

/** Finds the configuration as kubectl does: the user's own file comes before the service account of the pod. */
function accessFor(
  { kubeconfig, context }: ClusterConfig,
  environment: Surroundings['environment'],
): ClusterAccess | null {
  const { HOME: home = '', KUBECONFIG: named = '' } = environment;
  const own = join(home, '.kube', 'config');
  const file = kubeconfig ?? (named === '' && home !== '' && existsSync(own) ? own : null);
  // HOME is cleared because its kubeconfig was already considered above.
  const found = findClusterAccess(file, { ...environment, HOME: '' });
  if (found === null || context === null) return found;
  if (found.kind === 'kubeconfig') return { ...found, context };
  throw new CommandError(['--context needs a kubeconfig; this pod has only its service account']);
}

async function findGuards(
  { api, reader }: Pick<ClusterGuards, 'api' | 'reader'>,
  place: string | null,
  wanted: string | null,
): Promise<readonly GuardSnapshot[]> {
  const objects = await api.list(guardsIn(place), {}, READ_MS);
  const others = objects.filter((object) => isGuarding({ object })).map(knownGuard);
  // Share reads, so that each namespace and the webhook configuration are fetched once for all
  // guards.
  const reads = withSharedReads(api, Infinity);
  const read = async (object: KubernetesObject): Promise<GuardSnapshot> => {
    const { namespace = '' } = object.metadata;
    const resolved = await reader.resolve(object, timeLeft(READ_MS, READ_MS));
    const pods = resolved.reading?.live ?? [];
    const unprotected = await unprotectedNow(reads, namespace, findScope(reads), pods);
    return clusterSnapshot({ ...resolved, others, unprotected });
  };
  const slots = new Semaphore(AT_ONCE);
  const chosen = objects.filter(({ metadata }) => wanted === null || metadata.name === wanted);
  return Promise.all(chosen.map((object) => slots.run(() => read(object))));
}

async function recordOnce(api: KubernetesApi, newEvent: NewEvent): Promise<string | null> {
  let failure: string | null = null;
  const events = new Events(api, {
    onFailing: (error) => void (failure = explained(error)),
    onWrittenAgain: () => undefined,
    onDropped: () => undefined,
  });
  events.recordEvent(newEvent);
  await events.close(EVENT_MS);
  return failure;
}
