import { parseJson } from '../../text/json.ts';
import { refusal, saysNoSuchObject, type ApiReply } from './api-failure.ts';
import type { KubernetesApi, KubernetesObject, WriteAs } from './api.ts';
import { CredentialSource } from './credentials.ts';
import { discover, type ResourceDiscovery } from './discovery.ts';
import { dryRun, dryRunAction, type DryRunAnswer, type DryRunRequest } from './dry-run.ts';
import type { ClusterAccess } from './kube-config.ts';
import { listAll, objectIn, type TypedCall } from './objects.ts';
import { untypedResource } from './resources.ts';
import { readAnswer, Transport, type Call } from './transport.ts';
import { Watch, WATCH_TIMING } from './watch.ts';

export interface KubernetesConnection extends KubernetesApi, ResourceDiscovery {
  /** The namespace of the context or service account, or null if there is none. */
  readonly namespace: string | null;
  /**
   * Sends a deletion or eviction as a dry run and returns the result of the whole admission chain. Does not retry,
   * even after Retry-After.
   */
  dryRun(request: DryRunRequest, withinMs: number): Promise<DryRunAnswer>;
  /**
   * Stops waiting for a long Retry-After, such as a starting API server sends. For callers that retry anyway and
   * report progress meanwhile.
   */
  failFast(): void;
}

/**
 * Reads the configuration and returns a client that connects on first use. Rejects with an ApiError if the
 * configuration is unusable. This module loads client-node, so import it only where Kubernetes is used. ADR 0017
 * says why client-node's own clients are not used.
 */
export async function connectKubernetes(
  access: ClusterAccess,
  timing = WATCH_TIMING,
): Promise<KubernetesConnection> {
  const credentials = await CredentialSource.open(access);
  const transport = new Transport(credentials);
  const exchange = (call: Call, withinMs: number): Promise<ApiReply> =>
    transport.within(call, withinMs, (deadline) => transport.exchange(call, deadline));
  const write = async <T extends KubernetesObject>(
    call: TypedCall<T>,
    withinMs: number,
  ): Promise<T> => objectIn(call, await exchange(call, withinMs));
  return {
    namespace: credentials.config.namespace,
    async get(resource, name, withinMs) {
      const call = { verb: 'get', resource, name } as const;
      const answer = await exchange(call, withinMs);
      return saysNoSuchObject(answer, name) ? null : objectIn(call, answer);
    },
    async list(resource, options, withinMs) {
      const call = { verb: 'list', resource } as const;
      const { objects } = await transport.within(call, withinMs, (deadline) =>
        listAll(transport, call, options, deadline),
      );
      return objects;
    },
    create: (resource, body, withinMs, as = {}) =>
      write({ verb: 'create', resource, body, ...queryOf(as) }, withinMs),
    replace(resource, body, { subresource, withinMs }) {
      const { name, namespace = null } = body.metadata;
      const place = { ...resource, namespace: resource.namespace ?? namespace };
      return write({ verb: 'update', resource: place, name, subresource, body }, withinMs);
    },
    patch(resource, name, body, { subresource, withinMs, ...as }) {
      const contentType = subresource && 'application/strategic-merge-patch+json';
      const call = { verb: 'patch', resource, name, subresource, body, contentType } as const;
      return write({ ...call, ...queryOf(as) }, withinMs);
    },
    async delete(resource, { metadata: { name, uid, resourceVersion } }, withinMs) {
      const preconditions = { uid, resourceVersion };
      const body = { apiVersion: 'v1', kind: 'DeleteOptions', preconditions };
      const call: Call = { verb: 'delete', resource, name, body };
      const answer = await exchange(call, withinMs);
      if (answer.status >= 300 && !saysNoSuchObject(answer, name)) throw refusal(call, answer);
    },
    watch(resource, options, events) {
      const watch = new Watch(transport, { resource, options, timing }, events);
      void watch.run();
      return watch;
    },
    dryRun: (request, withinMs) =>
      transport.within(dryRunAction(request), withinMs, ({ signal }) =>
        dryRun(request, (call) => transport.open(call, signal, readAnswer)),
      ),
    served(group, withinMs) {
      const prefix = group === '' ? '/api/v1' : `/apis/${group}`;
      const call: Call = { verb: 'get', resource: untypedResource(prefix, 'API', null) };
      return transport.within(call, withinMs, (deadline) =>
        discover(group, async (path) => {
          const answer = await transport.exchange({ ...call, path }, deadline);
          if (answer.status >= 300 && answer.status !== 404) throw refusal(call, answer);
          return parseJson(answer.text);
        }),
      );
    },
    failFast: () => transport.failFast(),
    close: () => transport.close(),
  };
}

function queryOf(as: WriteAs): Pick<Call, 'query'> {
  return { query: { fieldManager: as.fieldManager, dryRun: as.dryRun ? 'All' : undefined } };
}
