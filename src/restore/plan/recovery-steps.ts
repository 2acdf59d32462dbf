/* Tells the user how to give each member a running pod, which a restore needs. It prints commands, and runs none. */
import { truncateLine } from '../../text/sanitize.ts';
import { quoteForShell } from '../../text/shell.ts';
import type { Cause, DeadClaim, LostNode, Unreachable } from './unreachable.ts';

/** What printed commands need. */
export interface Target {
  /** The start of a kubectl command for this cluster and namespace. */
  readonly kubectl: string;
  /** Returns the command line of this run, with these options in place of its source. */
  readonly formatCommand: (...options: readonly string[]) => string;
  readonly name: string;
}

export interface Recovery {
  readonly unreachable: readonly Unreachable[];
  readonly isParallel: boolean;
  readonly hasQuorum: boolean;
  /** The member whose data is saved first. Null if none that can be reached has any. */
  readonly survivor: { readonly pod: string; readonly file: string } | null;
  /** The options of the command that follows the steps. */
  readonly nextOptions: readonly string[];
}

export function formatCause(cause: Cause): string {
  switch (cause.kind) {
    case 'node-lost':
      return `its node ${cause.node.name} ${cause.node.isRegistered ? 'is not responding' : 'was deleted'}`;
    case 'unschedulable':
      return 'its pod has no node';
    case 'not-created':
      return 'its pod is not created until the pods before it are Ready';
    case 'not-running':
      return `its pod is ${cause.state}`;
  }
}

export function formatRecovery(recovery: Recovery, target: Target): string {
  const { unreachable, hasQuorum, nextOptions } = recovery;
  const causes = unreachable.flatMap((member) => describeMember(member, target));
  if (hasQuorum) {
    return [
      ...causes,
      'etcd has a quorum, so it needs no restore. If a member does not come back, replace it:',
      '  docs/repair.md#replace-a-member-and-its-volume',
    ].join('\n');
  }
  const keepsVolumes = unreachable.every(({ deadClaims }) => deadClaims.length === 0);
  const steps = [
    ...describePowerOff(unreachable),
    ...describeCommands(recovery, target),
    ...describeSpareNodes(unreachable),
    `When all pods have been scheduled, ${keepsVolumes ? 'etcd may recover by itself. If it does not, ' : ''}run:\n     ${target.formatCommand(...nextOptions)}`,
  ];
  return [
    ...causes,
    ...describeRisk(unreachable),
    '',
    'A restore needs a running pod for every member. The remaining steps:',
    ...steps.map((step, index) => `${index + 1}. ${step}`),
  ].join('\n');
}

function describeMember({ pod, cause, deadClaims, uncheckedClaims }: Unreachable, { kubectl, name }: Target): string[] {
  return [
    `${pod}: ${formatCause(cause)}.`,
    ...(cause.kind === 'unschedulable' ? [`  The scheduler says: ${truncateLine(cause.detail, 600)}`] : []),
    ...(cause.kind === 'not-running' ? [`  To see why: ${kubectl} describe statefulset/${name} pod/${pod}`] : []),
    ...deadClaims.map(({ name: claim, volume }) =>
      volume === null
        ? `  Its PVC ${claim} has lost its PersistentVolume.`
        : `  Its PVC ${claim} is tied to the lost node ${volume.node.name}.`,
    ),
    ...uncheckedClaims.map(
      (claim) =>
        `  Its PVC ${claim} may be tied to a lost node. To find out, run this with permission to read PersistentVolumes and Nodes.`,
    ),
  ];
}

function describeRisk(unreachable: readonly Unreachable[]): string[] {
  const pods = unreachable.filter(({ deadClaims }) => deadClaims.some(({ volume }) => volume !== null));
  if (pods.length === 0) return [];
  return [
    '',
    `Warning: the volumes of ${pods.map(({ pod }) => pod).join(', ')} were not read, and may hold newer writes. A restore loses those writes.`,
    'If you can bring a lost node back, do that instead.',
  ];
}

function listLostNodes(unreachable: readonly Unreachable[]): readonly LostNode[] {
  const nodes = unreachable.flatMap(({ cause, deadClaims }) => [
    ...(cause.kind === 'node-lost' ? [cause.node] : []),
    ...deadClaims.flatMap(({ volume }) => volume?.node ?? []),
  ]);
  return [...new Map(nodes.map((node) => [node.name, node])).values()];
}

function describePowerOff(unreachable: readonly Unreachable[]): string[] {
  const names = listLostNodes(unreachable).map(({ name }) => name);
  if (names.length === 0) return [];
  return [
    `Power off ${names.join(', ')} before you delete anything. Members on nodes that are only disconnected can still accept writes.`,
  ];
}

function describeCommands({ unreachable, isParallel, survivor }: Recovery, target: Target): string[] {
  const changes = [...(isParallel ? [] : listOrderCommands(target)), ...listDeletions(unreachable, target)];
  if (changes.length === 0) return [];
  const save = survivor === null ? [] : [target.formatCommand('--from', survivor.pod, '--save', survivor.file)];
  const effects = [
    ...(survivor === null ? [] : [`save the data of ${survivor.pod}, because new, empty members could outvote it`]),
    ...(isParallel ? [] : ['make the StatefulSet create all its pods at once, keeping pods and PVCs']),
    ...(listLostNodes(unreachable).length > 0 ? ['free the pods from the lost nodes'] : []),
    ...(unreachable.some(({ deadClaims }) => deadClaims.length > 0)
      ? ['replace the PVCs named above with empty ones. Their PersistentVolumes are retained']
      : []),
  ];
  const commands = [...save, ...changes].map((command) => `     ${command}`).join(' &&\n');
  return [
    `Run these commands. If one fails, repeat only that one and those after it. They:\n${effects.map((effect) => `   - ${effect}\n`).join('')}\n${commands}\n`,
  ];
}

/** A new, empty member is not Ready before the restore, and would hold up the pods after it. */
function listOrderCommands({ kubectl, name }: Target): string[] {
  return [
    `${kubectl} get statefulset ${name} -o json | sed 's/"OrderedReady"/"Parallel"/' >${name}.json`,
    `${kubectl} replace --force --cascade=orphan -f ${name}.json`,
  ];
}

function listDeletions(unreachable: readonly Unreachable[], { kubectl }: Target): string[] {
  const nodes = listLostNodes(unreachable).flatMap(({ name, isRegistered }) => (isRegistered ? name : []));
  const claims: readonly DeadClaim[] = unreachable.flatMap(({ deadClaims }) => deadClaims);
  const pods = unreachable.flatMap(({ pod, cause, deadClaims }) =>
    cause.kind === 'node-lost' || (cause.kind === 'unschedulable' && deadClaims.length > 0) ? pod : [],
  );
  const claimNames = claims.map(({ name }) => name);
  const format = (verb: string, names: readonly string[], flags = ''): string[] =>
    names.length === 0 ? [] : [[kubectl, verb, ...names.map(quoteForShell), flags].join(' ').trimEnd()];
  const breakGlass = "etcd-guard.io/break-glass='the node or volume is lost'";
  // The pods are deleted last, or their successors would take the old PVCs again.
  return [
    ...format(
      'patch pv',
      claims.flatMap(({ volume }) => volume?.name ?? []),
      `-p '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}'`,
    ),
    ...format(
      'annotate --overwrite',
      [...claimNames.map((name) => `pvc/${name}`), ...pods.map((pod) => `pod/${pod}`)],
      breakGlass,
    ),
    ...format('delete pvc', claimNames, '--ignore-not-found --wait=false'),
    ...format('delete node', nodes, '--ignore-not-found'),
    ...format('delete pod', pods, '--force --ignore-not-found --wait=false'),
  ];
}

function describeSpareNodes(unreachable: readonly Unreachable[]): string[] {
  const pods = unreachable
    .filter(
      ({ cause, deadClaims }) => cause.kind === 'node-lost' || cause.kind === 'unschedulable' || deadClaims.length > 0,
    )
    .map(({ pod }) => pod);
  if (pods.length === 0) return [];
  return [
    `Make sure that a node can run ${pods.join(' and ')}. If you can't add one, restore to a single member instead:\n     docs/repair.md#no-spare-node`,
  ];
}
