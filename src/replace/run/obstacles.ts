/* Reads what the checks of plan/obstacles.ts need, and refuses or warns. */
import { formatReplacementLink } from '../../decision/messages/repair-page.ts';
import type { Claim } from '../../repair/objects.ts';
import { toSingleLine } from '../../text/sanitize.ts';
import { listCommandsToAskEtcd } from '../plan/held-claims.ts';
import type { Observation } from '../plan/observation.ts';
import { findPeerService, listObstacles, type Obstacle, type Warning } from '../plan/obstacles.ts';
import { listOldClaims } from '../plan/progress.ts';
import type { ReplaceRecord } from '../plan/record.ts';
import { describeMissingClass, formatRefusal, formatServicePatch, refuse } from '../plan/refusals.ts';
import { readTemplate } from '../plan/template.ts';
import type { Kubernetes, Ports } from './ports.ts';
import type { Request } from './request.ts';

const GOES_ON = 'The old member has been removed already, so this run goes on despite that warning.';

/**
 * Returns the warnings for the plan. If it is too late to refuse, because a stored record's member has been removed,
 * a refusal becomes a warning too.
 */
export async function checkObstacles(
  record: ReplaceRecord,
  observation: Observation,
  { request, ports: { kubernetes } }: { readonly request: Request; readonly ports: Ports },
  { mayRefuse }: { readonly mayRefuse: boolean },
): Promise<readonly string[]> {
  const ignoreDenial = (error: unknown): null => {
    if (kubernetes.isDenial(error)) return null;
    throw error;
  };
  const name = findPeerService(observation);
  const service = name === null ? null : await kubernetes.readService(name).catch(ignoreDenial);
  const storageClasses = await kubernetes.listStorageClasses().catch(ignoreDenial);
  const obstacles = listObstacles(record, observation, {
    service,
    storageClasses,
    force: request.force || !mayRefuse,
  });
  const held = await listHeldClaimObstacles(record, observation, kubernetes);
  return [...obstacles, ...held].map(({ refusal, warning }) => {
    if (refusal === undefined) return `Warning: ${describeWarning(warning, request)}`;
    return mayRefuse ? refuse(refusal) : `Warning: ${formatRefusal(refusal, request)}\n${GOES_ON}`;
  });
}

/** A script that adds the member leaves no time to retry a deletion. A dry run knows the mode and all overrides. */
async function listHeldClaimObstacles(
  record: ReplaceRecord,
  observation: Observation,
  kubernetes: Kubernetes,
): Promise<readonly Obstacle[]> {
  if (!readTemplate(observation).scriptAddsMember) return [];
  const held: Claim[] = [];
  for (const claim of listOldClaims(record, observation)) {
    await kubernetes.deleteClaim(claim, 'dry-run').catch((error: unknown) => {
      if (kubernetes.isPolicyDenial(error)) held.push(claim);
      // The webhook denies the deletion while a healthy member is listed, but sees its removal at once.
      else if (!kubernetes.isDenial(error)) throw error;
    });
  }
  if (held.length === 0) return [];
  const claims = held.map(({ metadata }) => metadata?.name ?? '');
  const commands = held.flatMap(listCommandsToAskEtcd);
  // No label helps if the member has never answered etcd-guard, or if the status names no leader.
  return [{ refusal: commands.length > 0 ? { kind: 'claim-held', claims, commands } : { kind: 'claim-kept', claims } }];
}

function describeWarning(warning: Warning, request: Request): string {
  const { pod } = request;
  switch (warning.kind) {
    case 'may-not-resolve': {
      const fact = warning.isServiceKnown
        ? `the Service ${warning.service} publishes only Ready pods, so`
        : `the Service ${warning.service} is missing, or you may not read it. Unless it has publishNotReadyAddresses,`;
      return `${fact} peers that verify client certificates may reject the new ${pod}, whose name does not resolve until it is Ready. To make the Service publish all pods, run:\n  ${formatServicePatch(warning.service, request)}`;
    }
    case 'script-may-not-add':
      return `the template does not show whether ETCD_ON_K8S is yes and ETCD_AUTO_TLS is off. Otherwise Bitnami's script never adds the new member: see ${formatReplacementLink('if-the-script-does-not-add-the-member')}`;
    case 'old-data-returns':
      return `the new PVC ${warning.claim} gets the old directory ${toSingleLine(warning.path)}. Once the old pod is gone, this command prints how to move the old data aside, for which you must be root on the machine with that directory.`;
    case 'needs-free-volume':
      return `the PersistentVolume ${warning.volume} was not provisioned on demand, so the new PVC ${warning.claim} may need a free volume. Without one, ${pod} stays Pending until you add a volume or free the old disk. This command then prints how.`;
    case 'no-storage-class':
      return `${describeMissingClass(warning)}. Without a free volume, ${pod} stays Pending until you add one.`;
    case 'volume-terminating':
      return `the PersistentVolume ${warning.volume} is Terminating, so it can't be kept: Kubernetes deletes it with its PVC. If you may need the old data, first note where it is stored:\n  ${request.kubectl} get pv ${warning.volume} -o yaml`;
    case 'smaller-claim':
      return `the new PVC ${warning.claim} will request ${warning.is}, as the volumeClaimTemplate says, but the old one requests ${warning.was}. Check that etcd's data fits.`;
    case 'other-class':
      return `the new PVC ${warning.claim} will have the storage class ${formatClass(warning.is)}, but the old one has ${formatClass(warning.was)}.`;
  }
}

function formatClass(name: string): string {
  return name === '' ? '""' : toSingleLine(name);
}
