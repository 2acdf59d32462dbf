import type { ConfigOf } from '../options.ts';
import { defineCommand } from '../command.ts';
import { READ_TIMEOUT_MS } from '../guards/guards.ts';
import { openGuards } from '../guards/open-guards.ts';
import type { GuardAccess } from '../guards/access.ts';
import { formatStatus } from './output.ts';
import { readStatusReport, type StatusQuery } from './read-report.ts';
import type { StatusReport } from './report.ts';
import { watch } from './watch.ts';
import { NAMESPACES } from '../../kubernetes/api/resources.ts';

const EXIT_INCONCLUSIVE = 3;
const EXIT_NO_SUCH_GUARD = 4;

const SKIPPED_NOT_SHOWN = "auto-protect's reasons for skipping etcd clusters are not shown";

/** `etcd-guard status` */
export const status = defineCommand(openGuards, async (config: ConfigOf<'status'>, guards, streams) => {
  const query = { ...config, namespace: config.allNamespaces ? null : guards.namespace };
  const poll = (timeoutMs?: number): Promise<StatusReport> => readStatusReport(guards, query, timeoutMs);
  const initialReport = await poll();
  const { skippedFailure, searchFailure } = initialReport;
  if (skippedFailure !== undefined) streams.err(`etcd-guard: ${SKIPPED_NOT_SHOWN}: ${skippedFailure}\n`);
  if (searchFailure !== undefined) streams.err(`etcd-guard: ${describeFailedSearch(query)}: ${searchFailure}\n`);
  if (initialReport.guards.length === 0) {
    streams.err(`etcd-guard: ${await describeNoGuards(query, guards)}\n`);
    if (config.name !== null) return EXIT_NO_SUCH_GUARD;
  }
  if (config.watch && isWorthWatching(initialReport, config.output)) {
    // The watch polls again anyway, so a request should fail instead of waiting out a long Retry-After.
    guards.api?.failFast();
    const isLoggingIn = (): boolean => guards.api?.isLoggingIn() ?? false;
    await watch({ poll, first: initialReport, isLoggingIn }, config.output, streams);
    return 0;
  }
  streams.out(formatStatus(initialReport, config.output, streams.terminal));
  return initialReport.guards.every(({ isConclusive }) => isConclusive) ? 0 : EXIT_INCONCLUSIVE;
});

/** A table is watched only if it has an object. JSON and YAML are for programs, which may wait for the first one. */
function isWorthWatching({ guards, addOnObjects }: StatusReport, output: ConfigOf<'status'>['output']): boolean {
  return guards.length > 0 || addOnObjects.length > 0 || output === 'json' || output === 'yaml';
}

async function describeNoGuards({ name, selector, namespace }: StatusQuery, guards: GuardAccess): Promise<string> {
  if (await isNamespaceMissing(namespace, guards)) return `there is no namespace ${namespace} (-A for all)`;
  const where = namespace === null ? 'in any namespace' : `in namespace ${namespace} (-A for all)`;
  if (selector !== undefined) return `no EtcdGuard with the labels '${selector}' ${where}`;
  if (name !== null) return `no EtcdGuard '${name}' ${where}`;
  return `no EtcdGuard ${where}${namespace === null ? ', so no etcd cluster is protected' : ''}`;
}

/** `init` has no size limit, so the advice keeps it out of a replica's container. */
function describeFailedSearch({ namespace }: StatusQuery): string {
  const command = `etcd-guard init ${namespace === null ? '-A' : `-n ${namespace}`}`;
  return `unprotected etcd clusters may be missing from this output. To find them, run \`${command}\` on your own machine. The search for them has failed`;
}

/** True if the namespace does not exist. False if that is unknown, as with guards from files. */
async function isNamespaceMissing(namespace: string | null, { api }: GuardAccess): Promise<boolean> {
  if (namespace === null || api === null) return false;
  return api.get(NAMESPACES, namespace, READ_TIMEOUT_MS).then(
    (object) => object === null,
    () => false,
  );
}
