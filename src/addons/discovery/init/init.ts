import type { Json } from '../../../text/json.ts';
import type { ConfigOf } from '../../../cli/options.ts';
import { clientUrl, speaksTls } from '../client-url.ts';
import type { FoundCluster } from '../clusters.ts';
import { protectedNamespace } from '../guard-objects.ts';
import type { Member } from '../../../cluster/members/member.ts';
import type { KubernetesConnection } from '../../../cluster/api/client-node-api.ts';
import { Semaphore } from '../../../sharing/semaphore.ts';
import { openCluster } from '../../../cli/guards/from-cluster.ts';
import { printedDocument } from '../../../cli/printed-document.ts';
import { command } from '../../../cli/command.ts';
import type { Streams } from '../../../cli/streams.ts';
import { besidesControlPlane, controlPlaneProposal, type Proposed } from './control-plane.ts';
import { protectionOf, type Looking } from './protection.ts';
import { etcdNamespaces, type EtcdNamespace } from './read-namespaces.ts';
import { notingUnseen } from './unseen.ts';
import { tried, type Trial } from '../trial.ts';

const EXIT_NONE = 4;
/** Clusters that are tried. */
const AT_ONCE = 8;

/** `etcd-guard init` */
export const init = command(openCluster, (config: ConfigOf<'init'>, { api, reader }, streams) => {
  const slots = new Semaphore(AT_ONCE);
  const trial = (guard: Json): Promise<Trial> => slots.run(() => tried(reader, guard));
  return propose(config, { api, trial }, streams);
});

/** Prints on stdout what is to be applied, on stderr what it is about. */
export async function propose(
  { names, namespace, allNamespaces }: ConfigOf<'init'>,
  { api, trial }: Looking & { readonly api: Pick<KubernetesConnection, 'namespace'> },
  { out, err }: Pick<Streams, 'out' | 'err'>,
): Promise<number> {
  const place = allNamespaces ? null : (namespace ?? api.namespace ?? 'default');
  const unseen = notingUnseen(api);
  const proposals = await proposalsIn(place, names, { api: unseen.api, trial });
  for (const { report } of proposals) err(report);
  err(unseen.report());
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

/** Of one namespace, or of all: the control plane first. */
async function proposalsIn(
  place: string | null,
  names: readonly string[],
  { api, trial }: Looking,
): Promise<readonly Proposed[]> {
  const found = await etcdNamespaces(api, place);
  const isWhole = names.length === 0 || names.includes('control-plane');
  const plane = isWhole ? await controlPlaneProposal(api, found, place) : null;
  const rest = plane === null ? found : besidesControlPlane(found);
  const others = await Promise.all(rest.map((one) => proposalFor(one, names, { api, trial })));
  return plane === null ? others : [plane, ...others];
}

async function proposalFor(
  namespace: EtcdNamespace,
  names: readonly string[],
  looking: Looking,
): Promise<Proposed> {
  const wanted = namespace.clusters.filter((cluster) => isWanted(cluster, names));
  const all = await Promise.all(
    wanted.map(async (cluster) => {
      const { objects, notes } = await protectionOf(cluster, namespace, looking);
      const title = `${namespace.name}/${cluster.name}: ${described(cluster)}`;
      const lines = [title, ...notes.map((note) => `  ${note}`), ''];
      return { objects, report: lines.join('\n') };
    }),
  );
  const objects = all.flatMap((one) => (one.objects === null ? [] : [one.objects]));
  const label = protectedNamespace(namespace.name, namespace.object);
  return {
    report: all.map(({ report }) => report).join(''),
    objects: objects.length === 0 ? [] : [label, ...objects.flat()],
  };
}

function isWanted({ name, members }: FoundCluster, names: readonly string[]): boolean {
  const own = members.flatMap(({ pod, owner }) => [pod.name, owner?.split('/')[1]]);
  const known = new Set([name, ...own]);
  return names.length === 0 || names.some((one) => known.has(one));
}

/** `etcd (etcd-0, etcd-1, etcd-2), plain HTTP` */
export function described({ members }: FoundCluster): string {
  const isCertain = members.some(({ certain }) => certain);
  const what = isCertain ? 'etcd' : 'probably etcd, by image, ports and labels';
  const pods = members.map(({ pod }) => pod.name).join(', ');
  return `${what} (${pods}), ${transportOf(members)}`;
}

function transportOf(members: readonly Member[]): string {
  if (members.some(speaksTls)) return 'TLS';
  if (members.some((member) => clientUrl(member) !== null)) return 'plain HTTP';
  const isHidden = members.some(({ settings }) => settings.hidden !== null);
  return isHidden ? 'plain HTTP or TLS' : 'plain HTTP as far as its pods tell';
}
