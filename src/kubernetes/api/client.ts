import { parseJson, toRecord, toText } from '../../text/json.ts';
import { reviewAccess, type AccessReviews } from './access-review.ts';
import { buildResponseError, isObjectNotFound, type ApiReply } from './api-failure.ts';
import { orApiError, type KubernetesApi, type KubernetesObject, type WriteParameters } from './api.ts';
import { CredentialSource } from './credentials.ts';
import { discoverResources, type ResourceDiscovery } from './discovery.ts';
import { dryRun, getDryRunAction, type DryRunAnswer, type DryRunRequest } from './dry-run.ts';
import type { ClusterAccess } from './kube-config.ts';
import { listAll, parseObjectResponse, type TypedCall } from './objects.ts';
import { untypedResource } from './resources.ts';
import { readResponse, Transport, type Call, type RequestSettings } from './transport.ts';
import { Watch, WATCH_TIMING } from './watch.ts';

/** The client for the Kubernetes API server. */
export interface KubernetesConnection extends KubernetesApi, ResourceDiscovery, AccessReviews {
  /** The namespace of the context or service account, or null if there is none. */
  readonly namespace: string | null;
  /**
   * Sends a deletion or eviction as a dry run and returns the result of the whole admission chain. Does not retry,
   * even after Retry-After.
   */
  dryRun(request: DryRunRequest, timeoutMs: number): Promise<DryRunAnswer>;
  /**
   * Makes requests fail instead of waiting out a long Retry-After. An API server sends such a header while it starts.
   * Use this in callers that have their own retry loop and report progress between attempts.
   */
  failFast(): void;
  /** Gets the credentials now, so that a login uses up no later time limit. The next request reports a failure. */
  logIn(): Promise<void>;
  /** True while a credential plugin runs, which may be using the terminal. */
  isLoggingIn(): boolean;
  /** Returns 34 for Kubernetes 1.34.3, and 0 if the API server does not say. Any client may read it. */
  readMinorVersion(timeoutMs: number): Promise<number>;
}

/**
 * Reads the configuration and returns a client that connects on first use. Rejects with an ApiError if the
 * configuration is unusable. This module loads @kubernetes/client-node, so import it only where Kubernetes is used.
 * ADR 0017 explains why that library's API clients are not used.
 */
export async function connectKubernetes(
  access: ClusterAccess & RequestSettings,
  timing = WATCH_TIMING,
): Promise<KubernetesConnection> {
  const credentials = await CredentialSource.open(access);
  const transport = new Transport(credentials, access);
  const sendRequest = (call: Call, timeoutMs: number): Promise<ApiReply> =>
    transport.withDeadline(call, timeoutMs, (deadline) => transport.sendWithRetry(call, deadline));
  const write = async <T extends KubernetesObject>(call: TypedCall<T>, timeoutMs: number): Promise<T> =>
    parseObjectResponse(call, await sendRequest(call, timeoutMs));
  return {
    namespace: credentials.config.namespace,
    async get(resource, name, timeoutMs) {
      const call = { verb: 'get', resource, name } as const;
      const response = await sendRequest(call, timeoutMs);
      return isObjectNotFound(response, name) ? null : parseObjectResponse(call, response);
    },
    async list(resource, options, timeoutMs) {
      const call = { verb: 'list', resource } as const;
      const { objects } = await transport.withDeadline(call, timeoutMs, (deadline) =>
        listAll(transport, call, options, deadline),
      );
      return objects;
    },
    create: (resource, body, timeoutMs, parameters = {}) =>
      write({ verb: 'create', resource, body, ...buildWriteQuery(parameters) }, timeoutMs),
    replace(resource, body, { subresource, timeoutMs, ...parameters }) {
      const { name, namespace = null } = body.metadata;
      const namespacedResource = { ...resource, namespace: resource.namespace ?? namespace };
      const call = { verb: 'update', resource: namespacedResource, name, subresource } as const;
      return write({ ...call, body, ...buildWriteQuery(parameters) }, timeoutMs);
    },
    patch(resource, name, body, { subresource, timeoutMs, ...parameters }) {
      const contentType = subresource && 'application/strategic-merge-patch+json';
      const call = { verb: 'patch', resource, name, subresource, body, contentType } as const;
      return write({ ...call, ...buildWriteQuery(parameters) }, timeoutMs);
    },
    async delete(resource, { metadata: { name, uid, resourceVersion } }, timeoutMs) {
      const preconditions = { uid, resourceVersion };
      const body = { apiVersion: 'v1', kind: 'DeleteOptions', preconditions };
      const call: Call = { verb: 'delete', resource, name, body };
      const response = await sendRequest(call, timeoutMs);
      if (response.status >= 300 && !isObjectNotFound(response, name)) throw buildResponseError(call, response);
    },
    watch(resource, options, events) {
      const watch = new Watch(transport, { resource, options, timing }, events);
      void watch.run();
      return watch;
    },
    dryRun: (request, timeoutMs) =>
      transport.withDeadline(getDryRunAction(request), timeoutMs, ({ signal }) =>
        dryRun(request, (call) => transport.open(call, signal, readResponse)),
      ),
    listResources(group, timeoutMs) {
      const prefix = group === '' ? '/api/v1' : `/apis/${group}`;
      // Each request below sets its own `path`, so the resource `API` is used only in error messages.
      const call: Call = { verb: 'get', resource: untypedResource(prefix, 'API', null) };
      return transport.withDeadline(call, timeoutMs, (deadline) =>
        discoverResources(group, async (path) => {
          const response = await transport.sendWithRetry({ ...call, path }, deadline);
          if (response.status >= 300 && response.status !== 404) throw buildResponseError(call, response);
          return parseJson(response.text);
        }),
      );
    },
    async readMinorVersion(timeoutMs) {
      const call: Call = { verb: 'get', resource: untypedResource('', 'version', null), path: '/version' };
      const response = await sendRequest(call, timeoutMs);
      if (response.status >= 300) throw buildResponseError(call, response);
      // Some providers append a sign, as in "34+".
      return Number.parseInt(toText(toRecord(parseJson(response.text))['minor']), 10) || 0;
    },
    isAuthorized: (query, timeoutMs) => reviewAccess(query, (call) => sendRequest(call, timeoutMs)),
    logIn: async () => void (await orApiError(credentials.getCredentials())),
    isLoggingIn: () => credentials.isLoggingIn,
    failFast: () => transport.failFast(),
    close: () => transport.close(),
  };
}

function buildWriteQuery(parameters: WriteParameters): Pick<Call, 'query'> {
  return {
    query: { fieldManager: parameters.fieldManager, dryRun: parameters.dryRun ? 'All' : undefined },
  };
}
