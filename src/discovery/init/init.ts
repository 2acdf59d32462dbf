import { defineCommand } from '../../cli/command.ts';
import { openKubernetes } from '../../cli/guards/from-kubernetes.ts';
import type { ConfigOf } from '../../cli/options.ts';
import { formatDocument } from '../../cli/format-document.ts';
import type { Streams } from '../../cli/streams.ts';
import type { KubernetesConnection } from '../../kubernetes/api/client.ts';
import { NODES } from '../../kubernetes/api/resources.ts';
import type { Member } from '../../kubernetes/members/member.ts';
import { Semaphore } from '../../concurrency/semaphore.ts';
import { NodeCache } from '../../status/placement.ts';
import type { Json } from '../../text/json.ts';
import { findClientUrl, servesTls } from '../client-url.ts';
import type { DiscoveredCluster } from '../clusters.ts';
import { getOperatorServiceName } from '../operators.ts';
import { OptionalReader } from '../optional-reader.ts';
import { createConnectionTest, type ConnectionTest } from '../connection-check.ts';
import { describeLabelChange } from './changes.ts';
import { proposeControlPlaneProtection } from './control-plane.ts';
import { detectControlPlane } from './distributions.ts';
import { buildNamespace, PROTECTED_NAMESPACE_LABELS } from './guard-objects.ts';
import { proposeProtection, type InitContext } from './protection.ts';
import { readEtcdNamespaces, type EtcdNamespace } from './read-namespaces.ts';

const EXIT_NOTHING_FOUND = 4;
/** How many clusters are tested concurrently. */
const CONCURRENCY = 8;
/**
 * The per-member timeout of a connection test is derived from this value, as in a review, and comes to two seconds. It
 * is kept short because every test times out when the command runs outside the pod network.
 */
const TEST_TIMEOUT_MS = 7_000;
/** The namespace of a control plane's static pods. */
const STATIC_POD_NAMESPACE = 'kube-system';

/** The command `etcd-guard init`, which finds etcd clusters and prints the manifests that would protect them. */
export const init = defineCommand(openKubernetes, (config: ConfigOf<'init'>, { api, reader }, streams) => {
  const semaphore = new Semaphore(CONCURRENCY);
  const testConnection = createConnectionTest(reader, TEST_TIMEOUT_MS);
  return propose(config, api, (...args) => semaphore.run(() => testConnection(...args)), streams);
});

/** The report on one or more clusters, and the objects that protect them. */
interface Proposal {
  readonly report: string;
  readonly objects: readonly Json[];
}

/**
 * Prints the manifests on stdout and the report on stderr, the control plane first. Returns the
 * exit code.
 */
export async function propose(
  { names, namespace, allNamespaces }: ConfigOf<'init'>,
  api: Pick<KubernetesConnection, 'get' | 'list' | 'namespace'>,
  testConnection: ConnectionTest,
  { out, err }: Pick<Streams, 'out' | 'err'>,
): Promise<number> {
  const scope = allNamespaces ? null : (namespace ?? api.namespace ?? 'default');
  const reader = new OptionalReader(api);
  const context = { reader, nodeCache: new NodeCache(api), testConnection };
  const namespaces = await readEtcdNamespaces(api, reader, scope);
  const controlPlaneProposals = isControlPlaneWanted(scope, names)
    ? await proposeForControlPlane(namespaces, reader)
    : [];
  const namespaceProposals = namespaces.map((etcdNamespace) => {
    // The proposal for the control plane covers its static pods, so they need no EtcdGuard of their own.
    const isControlPlaneCluster = ({ members }: DiscoveredCluster) =>
      controlPlaneProposals.length > 0 && etcdNamespace.name === STATIC_POD_NAMESPACE && members[0].pod.mirror;
    const clusters = findWanted(etcdNamespace.clusters, names).filter((etcd) => !isControlPlaneCluster(etcd));
    return proposeForNamespace(clusters, etcdNamespace, context);
  });
  const proposals = [...controlPlaneProposals, ...(await Promise.all(namespaceProposals))];
  for (const { report } of proposals) err(report);
  err(describeForbiddenReads(reader));
  const objects = proposals.flatMap((proposal) => proposal.objects);
  if (objects.length === 0) {
    const where = scope === null ? 'in any namespace' : `in namespace ${scope} (-A for all)`;
    const which = names.length === 0 ? '' : ` called ${names.join(' or ')}`;
    err(`etcd-guard: no etcd${which} to protect ${where}\n`);
    return EXIT_NOTHING_FOUND;
  }
  out(objects.map((object) => formatDocument(object, 'yaml')).join('---\n'));
  return 0;
}

/** Returns the proposal for the control plane, or none if its distribution is not recognised. */
async function proposeForControlPlane(namespaces: readonly EtcdNamespace[], reader: OptionalReader) {
  const clusters = namespaces.find(({ name }) => name === STATIC_POD_NAMESPACE)?.clusters ?? [];
  const members = clusters.flatMap((cluster) => cluster.members);
  const controlPlane = detectControlPlane(members, (await reader.list(NODES)) ?? []);
  if (controlPlane === null) return [];
  const { objects, notes } = await proposeControlPlaneProtection(controlPlane, reader);
  const title = `control plane: etcd of ${controlPlane.distribution} on ${controlPlane.nodes.join(', ')}`;
  return [{ report: formatReport(title, notes), objects: objects ?? [] }];
}

async function proposeForNamespace(
  clusters: readonly DiscoveredCluster[],
  namespace: EtcdNamespace,
  context: InitContext,
): Promise<Proposal> {
  const results = await Promise.all(
    clusters.map(async (cluster) => {
      const { objects, notes } = await proposeProtection(cluster, namespace, context);
      return { objects, report: formatReport(formatTitle(cluster), notes) };
    }),
  );
  const objectsByCluster = results.flatMap((result) => (result.objects === null ? [] : [result.objects]));
  const clusterReports = results.map(({ report }) => report).join('');
  if (objectsByCluster.length === 0) return { report: clusterReports, objects: [] };
  const labelledNamespace = buildNamespace(namespace.name, PROTECTED_NAMESPACE_LABELS, namespace.object);
  const labelNotes = describeLabelChange(namespace);
  const labelReport = labelNotes.length === 0 ? '' : formatReport(`namespace ${namespace.name}`, labelNotes);
  return {
    report: clusterReports + labelReport,
    objects: [labelledNamespace, ...objectsByCluster.flat()],
  };
}

function isControlPlaneWanted(scope: string | null, names: readonly string[]): boolean {
  const isNamed = names.length === 0 || names.includes('control-plane');
  return isNamed && (scope === null || scope === STATIC_POD_NAMESPACE);
}

/** Returns the clusters that `names` refer to, or all if it is empty. A cluster's name has precedence over an alias. */
function findWanted(clusters: readonly DiscoveredCluster[], names: readonly string[]): readonly DiscoveredCluster[] {
  if (names.length === 0) return clusters;
  const aliases = names.filter((wanted) => !clusters.some(({ name }) => name === wanted));
  return clusters.filter((etcd) => names.includes(etcd.name) || aliases.some((alias) => hasAlias(etcd, alias)));
}

/** True if `alias` names one of the cluster's pods, their owner or the operator's Service. */
function hasAlias({ members }: DiscoveredCluster, alias: string): boolean {
  return members.some(({ pod, object, owner }) =>
    [pod.name, owner?.split('/')[1], getOperatorServiceName(object)].includes(alias),
  );
}

function formatReport(title: string, notes: readonly string[]): string {
  return `${[title, ...notes].join('\n  ')}\n`;
}

/** Formats a report's title: `default/etcd: etcd (etcd-0, etcd-1, etcd-2), plain HTTP`. */
function formatTitle({ namespace, name, members }: DiscoveredCluster): string {
  const isCertain = members.some(({ isCertainlyMember }) => isCertainlyMember);
  const kind = isCertain ? 'etcd' : 'probably etcd, by image, ports and labels';
  const pods = members.map(({ pod }) => pod.name).join(', ');
  return `${namespace}/${name}: ${kind} (${pods}), ${describeTransport(members)}`;
}

function describeTransport(members: readonly Member[]): string {
  if (members.some(servesTls)) return 'TLS';
  if (members.some((member) => findClientUrl(member) !== null)) return 'plain HTTP';
  const isConfigUnreadable = members.some(({ settings }) => settings.unreadableConfigFile !== null);
  return isConfigUnreadable ? 'plain HTTP or TLS' : 'plain HTTP as far as its pods show';
}

/** The consequence to report if the user is not allowed to read a resource, by the resource's plural name. */
const CONSEQUENCES: Readonly<Record<string, string>> = {
  secrets: 'references to certificates and passwords are taken from the pods, and not tested',
  configmaps: 'etcd settings that come from them are not known',
  poddisruptionbudgets: 'no PodDisruptionBudget is printed',
  nodes: 'the etcd of the control plane may be missed',
  services: "the selector for an operator's pods is guessed from their labels: check it",
};

function describeForbiddenReads({ forbidden }: OptionalReader): string {
  return [...Map.groupBy([...forbidden].toSorted(), (plural) => CONSEQUENCES[plural] ?? 'they are left out')]
    .map(([consequence, plurals]) => `etcd-guard: no permission to read ${plurals.join(', ')}, so ${consequence}\n`)
    .join('');
}
