import { createTimeBudget } from '../webhook/admission/deadline.ts';
import { createAdviceWebhook } from '../webhook/admission/advice-webhook.ts';
import type { GuardFilter } from '../webhook/admission/deletion-queue.ts';
import type { RecordEvent } from '../webhook/admission/events.ts';
import type { FlowControl } from '../webhook/admission/flow-control.ts';
import type { RecordIncident } from '../webhook/admission/trial-incident.ts';
import { CommandError } from '../cli/command.ts';
import { connectOrThrow, NO_CONFIG_HINT } from '../cli/guards/from-kubernetes.ts';
import { validateGuard } from '../kubernetes/guards/validate-guard.ts';
import type { ServeConfig } from '../cli/options.ts';
import type { IsBusy } from '../concurrency/yield.ts';
import type { CachedGuard } from '../status/watched-guards.ts';
import { type KubernetesApi, API_TIMEOUT_MS, onApiError } from '../kubernetes/api/api.ts';
import type { KubernetesConnection } from '../kubernetes/api/client.ts';
import { findClusterAccess } from '../kubernetes/api/kube-config.ts';
import { withCachedReads } from '../kubernetes/api/cached-reads.ts';
import { EventRecorder } from '../kubernetes/events/events.ts';
import { ClusterReader, type ClusterReaderContext } from '../kubernetes/guards/cluster-reader.ts';
import { createNodeFilesReader } from '../kubernetes/connections/connection-sources.ts';
import { guardsIn } from '../kubernetes/guards/guard-resource.ts';
import { KubernetesSource } from '../kubernetes/guards/kubernetes-source.ts';
import { readWebhookScope } from '../kubernetes/guards/protection.ts';
import { readProtection } from '../kubernetes/guards/unprotected-pods.ts';
import { createOperatorCheck } from '../kubernetes/members/operator-check.ts';
import { readUnprotectedClaims } from '../status/deletion-protection.ts';
import { readMissedClaims } from '../status/missed-names.ts';
import { buildGuardSnapshot } from '../status/guard-snapshot.ts';
import { readLeftovers } from '../status/leftovers/read.ts';
import { NodeCache } from '../status/placement.ts';
import { observe, type StatusSource } from '../status/observation.ts';
import type { Logger } from '../telemetry/logger.ts';
import type { CommandContext } from '../cli/context.ts';
import { loadHooks } from '../cli/hooks.ts';
import type { Backend } from './backend.ts';
import type { Telemetry } from './telemetry.ts';
import { createControllers } from './controllers.ts';
import { collectHandlers, type AddOn } from './add-on.ts';

interface KubernetesBackendContext extends Telemetry, Pick<CommandContext, 'environment'> {
  readonly config: ServeConfig;
  readonly addOns: readonly AddOn[];
  readonly isBusy: IsBusy;
  readonly flowControl: FlowControl;
}

const EVENT_FLUSH_TIMEOUT_MS = 2_000;
const OLDEST_MINOR_VERSION = 30;

/**
 * Opens the backend that reads EtcdGuards from Kubernetes. Throws a CommandError if the Kubernetes configuration is
 * missing or unusable, or if the server is too old for auto-protect.
 */
export async function openKubernetesBackend(
  kubeconfig: string | null,
  context: KubernetesBackendContext,
): Promise<Backend> {
  const { metrics, traces, environment, config } = context;
  const { controlPlane } = config;
  const webhookConfiguration = config.certificate.configuration;
  const readNodeFiles = controlPlane === null ? undefined : createNodeFilesReader(controlPlane);
  const access = findClusterAccess(kubeconfig, environment);
  const api = await connectOrThrow(access, NO_CONFIG_HINT);
  if (config.autoProtect !== null) await requireSupportedServer(api);
  const createReader = (readerApi: ClusterReaderContext['api']): ClusterReader =>
    new ClusterReader({
      api: readerApi,
      connect: (settings) => traces.connect(settings, metrics),
      askByMetrics: traces.connectToMetrics(metrics),
      readNodeFiles,
      readsAllSecrets: config.readsAllSecrets,
      nowMs: () => Date.now(),
      onView: (guard, view) => controllers.recordReview(guard, view),
    });
  const reader = createReader(api);
  const source = new KubernetesSource(reader, 'name', (namespace) => controllers.listWatchedGuards(namespace));
  const checkOperator = createOperatorCheck(api);
  const events = createEventRecorder(api, context.log);
  const recordEvent: RecordEvent = (newEvent) => events.recordEvent(newEvent);
  const recordIncident: RecordIncident = (incident) => controllers.recordIncident(incident);
  const mayWrite = (): boolean => controllers.mayWrite();
  const isRecordedVolume = (namespace: string, uid: string, filter: GuardFilter): boolean =>
    controllers.isRecordedVolume(namespace, uid, filter);
  const addOnContext = {
    ...context,
    mode: config.mode,
    api,
    reader,
    checkOperator,
    recordEvent,
    recordIncident,
    webhookConfiguration,
    mayWrite,
    isRecordedVolume,
  };
  const runningAddOns = (await loadHooks(context.addOns, 'serveKubernetes')).map((serve) => serve(addOnContext));
  const podNamespace = access?.kind === 'service-account' ? api.namespace : null;
  const namespace = environment['POD_NAMESPACE'] || podNamespace;
  const readMinorVersion = (): Promise<number> => api.readMinorVersion(API_TIMEOUT_MS);
  const controllers = createControllers({ ...addOnContext, running: runningAddOns, namespace, readMinorVersion });
  const status = createStatusSource(api, createReader, controllers.listGuards, webhookConfiguration);
  const adviceWebhook = createAdviceWebhook(
    runningAddOns.flatMap(({ advise }) => advise ?? []),
    validateGuard,
  );
  return {
    source,
    isKnownMember: controllers.isKnownMember,
    checkOperator,
    extraHandlers: collectHandlers([...runningAddOns, adviceWebhook], context.flowControl),
    recordEvent,
    recordIncident,
    status,
    certificates: {
      api,
      namespace: environment['POD_NAMESPACE'] || api.namespace || 'etcd-guard',
      addOnConfigurations: runningAddOns.flatMap(({ configurationRef }) => configurationRef ?? []),
    },
    start: () => controllers.start(),
    async close() {
      await Promise.all(runningAddOns.map(async (addOn) => addOn.close?.()));
      await Promise.all([controllers.stop(), events.close(EVENT_FLUSH_TIMEOUT_MS)]);
      reader.close();
      status.close();
      api.close();
    },
  };
}

/**
 * On an older server, kubectl installs everything but the admission policies, which protect etcd's data and limit what
 * auto-protect can change. A version that can't be read stops nothing.
 */
async function requireSupportedServer(api: KubernetesConnection): Promise<void> {
  const minor = await api.readMinorVersion(API_TIMEOUT_MS).catch(onApiError(0));
  if (minor === 0 || minor >= OLDEST_MINOR_VERSION) return;
  api.close();
  const problem = `needs Kubernetes 1.${OLDEST_MINOR_VERSION} or newer, and this cluster has 1.${minor}`;
  throw new CommandError([`${problem}. Upgrade Kubernetes, or uninstall etcd-guard (docs/install/uninstall.md)`], 1);
}

/** Creates the Event recorder. Its failures never block a review. */
function createEventRecorder(api: KubernetesApi, log: Logger): EventRecorder {
  return new EventRecorder(api, {
    onFailing: (error) => log.warn({ err: error }, 'could not write Events; no answer depends on them'),
    onWrittenAgain: () => log.info('Events are written again'),
    onDropped: ({ reason, message }, dropped) => log.debug({ reason, message, dropped }, 'an Event was not written'),
  });
}

/** How long an API read is reused. The pods of one guard are evaluated together and need the same objects. */
const READ_CACHE_MS = 500;
/** How long the webhook configuration is reused after it was read. */
const CONFIGURATION_CACHE_MS = 2_000;
/** The total timeout for reading one guard and its pods. */
const OBSERVATION_TIMEOUT_MS = 10_000;

/** Creates the data source of the status page, with its own API reads and etcd connections. */
function createStatusSource(
  api: KubernetesApi,
  createReader: (api: ClusterReaderContext['api']) => ClusterReader,
  listGuards: () => readonly CachedGuard[],
  webhookConfiguration: string,
): StatusSource & { close(): void } {
  const reader = createReader(withCachedReads(api, READ_CACHE_MS));
  const source = new KubernetesSource(reader);
  // The webhook configuration rarely changes, so it is cached for longer.
  const configurationApi = withCachedReads(api, CONFIGURATION_CACHE_MS);
  const nodeCache = new NodeCache(api);
  return {
    // Each observation costs about ten API reads, so this limit is lower than the limit for guards from files.
    observationsPerSecond: 10,
    listGuards,
    async observe({ namespace, name }) {
      const object = await reader.api.get(guardsIn(namespace), name, API_TIMEOUT_MS);
      if (object === null || object.metadata.deletionTimestamp !== undefined) return null;
      const resolved = await reader.resolve(object, createTimeBudget(OBSERVATION_TIMEOUT_MS, API_TIMEOUT_MS));
      const scope = readWebhookScope(configurationApi, webhookConfiguration);
      const pods = resolved.snapshot?.livePods ?? [];
      const protection = await readProtection(reader.api, namespace, scope, pods);
      const [nodes, unprotectedClaims, missedClaims, leftovers] = await Promise.all([
        nodeCache.read(pods),
        readUnprotectedClaims(resolved, protection),
        readMissedClaims(resolved),
        readLeftovers(resolved),
      ]);
      const guardWithContext = {
        ...resolved,
        namespaceGuards: listGuards(),
        nodes,
        unprotectedClaims,
        missedClaims,
        leftovers,
        ...protection,
      };
      return observe(buildGuardSnapshot(guardWithContext), { source });
    },
    close: () => reader.close(),
  };
}
