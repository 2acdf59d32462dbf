import { timeLeft } from '../webhook/admission/deadline.ts';
import { serveAdvice } from '../webhook/admission/advice.ts';
import type { RecordEvent } from '../webhook/admission/events.ts';
import { connectTo, OR_FILES } from '../cli/guards/from-cluster.ts';
import type { ServeConfig } from '../cli/options.ts';
import type { KnownGuard } from '../status/watched-guards.ts';
import { type KubernetesApi, API_MS } from '../cluster/api/api.ts';
import { findClusterAccess } from '../cluster/api/kube-config.ts';
import { withSharedReads } from '../cluster/api/shared-reads.ts';
import { Events } from '../cluster/events/events.ts';
import { ClusterReader, type ClusterReaderContext } from '../cluster/guards/cluster-reader.ts';
import { nodeFilesReader } from '../cluster/connections/connection-sources.ts';
import { guardsIn } from '../cluster/guards/guard-resource.ts';
import { KubernetesSource } from '../cluster/guards/kubernetes-source.ts';
import { readScope } from '../cluster/guards/protection.ts';
import { unprotectedNow } from '../cluster/guards/unprotected-pods.ts';
import { clusterSnapshot } from '../status/cluster-snapshot.ts';
import { observe, type StatusSource } from '../status/observation.ts';
import type { Logger } from '../telemetry/logger.ts';
import type { Surroundings } from '../cli/surroundings.ts';
import { loadHooks } from '../cli/hooks.ts';
import type { Backend } from './backend.ts';
import type { Observers } from './observers.ts';
import { createControllers } from './controllers.ts';
import type { AddOn } from './add-on.ts';

interface ClusterContext extends Observers, Pick<Surroundings, 'environment'> {
  readonly config: ServeConfig;
  readonly addOns: readonly AddOn[];
}

const LAST_EVENTS_MS = 2_000;

/**
 * Opens the backend that reads EtcdGuards from Kubernetes. Throws a CommandError without a usable
 * configuration.
 */
export async function openCluster(
  kubeconfig: string | null,
  context: ClusterContext,
): Promise<Backend> {
  const { metrics, traces, environment, config } = context;
  const { controlPlane } = config;
  const webhookConfiguration = config.certificate.configuration;
  const nodeFiles = controlPlane === null ? undefined : nodeFilesReader(controlPlane);
  const access = findClusterAccess(kubeconfig, environment);
  const api = await connectTo(access, OR_FILES);
  const readerOf = (reads: ClusterReaderContext['api']): ClusterReader =>
    new ClusterReader({
      api: reads,
      connect: (settings) => traces.connect(settings, metrics),
      nodeFiles,
      readsAllSecrets: config.readsAllSecrets,
      nowMs: () => Date.now(),
      viewed: (guard, view) => controllers.reviewed(guard, view),
    });
  const reader = readerOf(api);
  const source = new KubernetesSource(reader, 'name');
  const events = eventsOf(api, context.log);
  const recordEvent: RecordEvent = (newEvent) => events.recordEvent(newEvent);
  const mayWrite = (): boolean => controllers.mayWrite();
  const isRecordedVolume = (namespace: string, uid: string): boolean =>
    controllers.isRecordedVolume(namespace, uid);
  const given = {
    ...context,
    api,
    reader,
    recordEvent,
    webhookConfiguration,
    mayWrite,
    isRecordedVolume,
  };
  const running = (await loadHooks(context.addOns, 'serveCluster')).map((serve) => serve(given));
  const inPod = access?.kind === 'service-account' ? api.namespace : null;
  const namespace = environment['POD_NAMESPACE'] || inPod;
  const controllers = createControllers({ ...given, running, namespace });
  const status = statusFromCluster(api, readerOf, controllers.known, webhookConfiguration);
  const advice = serveAdvice(running.flatMap(({ advise }) => advise ?? []));
  return {
    source,
    others: new Map(
      [...running, advice].flatMap(({ path, handle }) => (path && handle ? [[path, handle]] : [])),
    ),
    recordEvent,
    status,
    certificates: {
      api,
      namespace: environment['POD_NAMESPACE'] || api.namespace || 'etcd-guard',
      others: running.flatMap(({ registration }) => registration ?? []),
    },
    start: () => controllers.start(),
    async close() {
      await Promise.all(running.map(async (addOn) => addOn.close?.()));
      await Promise.all([controllers.stop(), events.close(LAST_EVENTS_MS)]);
      reader.close();
      status.close();
      api.close();
    },
  };
}

/** Creates the Event recorder. Its failures never block a review. */
function eventsOf(api: KubernetesApi, log: Logger): Events {
  return new Events(api, {
    onFailing: (error) =>
      log.warn({ err: error }, 'could not write Events; no answer depends on them'),
    onWrittenAgain: () => log.info('Events are written again'),
    onDropped: ({ reason, message }, dropped) =>
      log.debug({ reason, message, dropped }, 'an Event was not written'),
  });
}

/** How long a read is shared. The pods of one guard are evaluated together and need the same objects. */
const SHARED_MS = 500;
/** How long a read of the webhook configuration is shared. */
const SLOW_MS = 2_000;
/** The total timeout for reading one guard and its pods. */
const LOOK_MS = 10_000;

/** Creates the data source of the status page, with its own API reads and etcd connections. */
function statusFromCluster(
  api: KubernetesApi,
  readerOf: (api: ClusterReaderContext['api']) => ClusterReader,
  known: () => readonly KnownGuard[],
  webhookConfiguration: string,
): StatusSource & { close(): void } {
  const reader = readerOf(withSharedReads(api, SHARED_MS));
  const source = new KubernetesSource(reader);
  // For objects that rarely change.
  const slow = withSharedReads(api, SLOW_MS);
  return {
    // Lower than in file mode, since each observation costs about ten API reads.
    looksPerSecond: 10,
    known,
    async look({ namespace, name }) {
      const object = await reader.reads.get(guardsIn(namespace), name, API_MS);
      if (object === null || object.metadata.deletionTimestamp !== undefined) return null;
      const resolved = await reader.resolve(object, timeLeft(LOOK_MS, API_MS));
      const scope = readScope(slow, webhookConfiguration);
      const pods = resolved.reading?.live ?? [];
      const unprotected = await unprotectedNow(reader.reads, namespace, scope, pods);
      const read = { ...resolved, others: known(), unprotected };
      return observe(clusterSnapshot(read), { source });
    },
    close: () => reader.close(),
  };
}
