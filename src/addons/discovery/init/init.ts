import { command } from '../../../cli/command.ts';
import { openCluster } from '../../../cli/guards/from-cluster.ts';
import type { ConfigOf } from '../../../cli/options.ts';
import { printedDocument } from '../../../cli/printed-document.ts';
import type { Streams } from '../../../cli/streams.ts';
import type { KubernetesConnection } from '../../../cluster/api/client-node-api.ts';
import { NODES } from '../../../cluster/api/resources.ts';
import type { Member } from '../../../cluster/members/member.ts';
import { Semaphore } from '../../../sharing/semaphore.ts';
import type { Json } from '../../../text/json.ts';
import { clientUrl, speaksTls } from '../client-url.ts';
import type { FoundCluster } from '../clusters.ts';
import { Reads } from '../reads.ts';
import { trialBy, type Try } from '../trial.ts';
import { protectionOfPlane } from './control-plane.ts';
import { controlPlaneOf } from './distributions.ts';
import { namespaceWith, PROTECTED } from './guard-objects.ts';
import { protectionOf } from './protection.ts';
import { etcdNamespaces, type EtcdNamespace } from './read-namespaces.ts';

const EXIT_NONE = 4;
/** How many clusters are tested concurrently. */
const AT_ONCE = 8;
/**
 * Gives each member two seconds. It is short because outside the pod network every test runs into
 * the timeout.
 */
const ASK_MS = 7_000;
/** The namespace of a control plane's static pods. */
const OF_CONTROL_PLANE = 'kube-system';

/** `etcd-guard init` */
export const init = command(openCluster, (config: ConfigOf<'init'>, { api, reader }, streams) => {
  const slots = new Semaphore(AT_ONCE);
  const trial = trialBy(reader, ASK_MS);
  return propose(config, api, (...guard) => slots.run(() => trial(...guard)), streams);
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
  trial: Try,
  { out, err }: Pick<Streams, 'out' | 'err'>,
): Promise<number> {
  const place = allNamespaces ? null : (namespace ?? api.namespace ?? 'default');
  const reads = new Reads(api);
  const found = await etcdNamespaces(api, reads, place);
  const planes = isPlaneWanted(place, names) ? await controlPlaneProposals(found, reads) : [];
  const others = found.map((one) => {
    // The control plane's static pods are covered by its proposal, and need no EtcdGuard of their
    // own.
    const isOfPlane = ({ members }: FoundCluster) =>
      planes.length > 0 && one.name === OF_CONTROL_PLANE && members[0].pod.mirror;
    const clusters = one.clusters.filter((etcd) => isWanted(etcd, names) && !isOfPlane(etcd));
    return proposalFor(clusters, one, reads, trial);
  });
  const proposals = [...planes, ...(await Promise.all(others))];
  for (const { report } of proposals) err(report);
  err(unseenWords(reads));
  const objects = proposals.flatMap((one) => one.objects);
  if (objects.length === 0) {
    const where = place === null ? 'in any namespace' : `in namespace ${place} (-A for all)`;
    const which = names.length === 0 ? '' : ` called ${names.join(' or ')}`;
    err(`etcd-guard: no etcd${which} to protect ${where}\n`);
    return EXIT_NONE;
  }
  out(objects.map((object) => printedDocument(object, 'yaml')).join('---\n'));
  return 0;
}

/** Returns the proposal for the control plane, or none if its distribution is not recognised. */
async function controlPlaneProposals(found: readonly EtcdNamespace[], reads: Reads) {
  const clusters = found.find(({ name }) => name === OF_CONTROL_PLANE)?.clusters ?? [];
  const members = clusters.flatMap((cluster) => cluster.members);
  const plane = controlPlaneOf(members, (await reads.list(NODES)) ?? []);
  if (plane === null) return [];
  const { objects, notes } = await protectionOfPlane(plane, reads);
  const title = `control plane: etcd of ${plane.distribution} on ${plane.nodes.join(', ')}`;
  return [{ report: reportOf(title, notes), objects: objects ?? [] }];
}

async function proposalFor(
  clusters: readonly FoundCluster[],
  namespace: EtcdNamespace,
  reads: Reads,
  trial: Try,
): Promise<Proposal> {
  const all = await Promise.all(
    clusters.map(async (cluster) => {
      const { objects, notes } = await protectionOf(cluster, namespace, reads, trial);
      return { objects, report: reportOf(titleOf(cluster), notes) };
    }),
  );
  const objects = all.flatMap((one) => (one.objects === null ? [] : [one.objects]));
  const labelled = namespaceWith(namespace.name, PROTECTED, namespace.object);
  return {
    report: all.map(({ report }) => report).join(''),
    objects: objects.length === 0 ? [] : [labelled, ...objects.flat()],
  };
}

function isPlaneWanted(place: string | null, names: readonly string[]): boolean {
  const isNamed = names.length === 0 || names.includes('control-plane');
  return isNamed && (place === null || place === OF_CONTROL_PLANE);
}

function isWanted({ name, members }: FoundCluster, names: readonly string[]): boolean {
  const own = members.flatMap(({ pod, owner }) => [pod.name, owner?.split('/')[1]]);
  const known = new Set([name, ...own]);
  return names.length === 0 || names.some((one) => known.has(one));
}

function reportOf(title: string, notes: readonly string[]): string {
  return `${[title, ...notes].join('\n  ')}\n`;
}

/** Formats a report's title: `default/etcd: etcd (etcd-0, etcd-1, etcd-2), plain HTTP`. */
function titleOf({ namespace, name, members }: FoundCluster): string {
  const isCertain = members.some(({ certain }) => certain);
  const what = isCertain ? 'etcd' : 'probably etcd, by image, ports and labels';
  const pods = members.map(({ pod }) => pod.name).join(', ');
  return `${namespace}/${name}: ${what} (${pods}), ${transportOf(members)}`;
}

function transportOf(members: readonly Member[]): string {
  if (members.some(speaksTls)) return 'TLS';
  if (members.some((member) => clientUrl(member) !== null)) return 'plain HTTP';
  const isHidden = members.some(({ settings }) => settings.hidden !== null);
  return isHidden ? 'plain HTTP or TLS' : 'plain HTTP as far as its pods tell';
}

const OPERATOR = 'the accounts of operators are not found';
/** The consequence of lacking permission to read each resource. */
const SO: Readonly<Record<string, string>> = {
  secrets: 'certificates and passwords are named as the pods show them, and not tried',
  configmaps: 'what they tell an etcd is not known',
  poddisruptionbudgets: 'none is printed',
  nodes: 'the etcd of the control plane may be missed',
  roles: OPERATOR,
  rolebindings: OPERATOR,
  clusterroles: OPERATOR,
  clusterrolebindings: OPERATOR,
};

function unseenWords({ forbidden }: Reads): string {
  return [...Map.groupBy([...forbidden].toSorted(), (plural) => SO[plural] ?? 'they are left out')]
    .map(([so, plurals]) => `etcd-guard: no right to read ${plurals.join(', ')}, so ${so}\n`)
    .join('');
}
