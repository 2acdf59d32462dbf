/* Tells the user how to get a running pod for each member, which a restore needs. Commands are printed, never run. */
import { formatRepairLink, formatReplacementLink } from '../../decision/messages/repair-page.ts';
import { formatBreakGlassArguments, SHELL_EXPIRY } from '../../decision/rules/break-glass.ts';
import { truncateLine } from '../../text/sanitize.ts';
import { quoteForShell } from '../../text/shell.ts';
import type { Cause, LostNode, Unreachable } from './unreachable.ts';

/** The values from which printed commands are built. */
export interface Target {
  /** The start of a kubectl command for this cluster and namespace. */
  readonly kubectl: string;
  /** Returns the command line of this run, with these options in place of its source. */
  readonly formatCommand: (...options: readonly string[]) => string;
  readonly name: string;
  /**
   * The ID of this run. A restore keeps the ID of the run that started it. File names include the ID, so that no
   * earlier file is overwritten.
   */
  readonly run: string;
}

export interface Recovery {
  readonly unreachable: readonly Unreachable[];
  readonly isParallel: boolean;
  /** A quorum without data may have been bootstrapped by new, empty members. */
  readonly quorum: 'with-data' | 'empty' | 'none';
  /** The member whose data is saved first. Null if no reachable member has data. If it was not read, it may be empty. */
  readonly survivor: { readonly pod: string; readonly file: string; readonly isUnread: boolean } | null;
  /** True if the user has a file to restore from. */
  readonly hasSnapshot: boolean;
  /** True if the user asked for a restore or an undo, and false for the listing. */
  readonly isRequested: boolean;
  /** The options of the command that follows the steps. */
  readonly nextOptions: readonly string[];
}

const OUT_OF_SERVICE_TAINT = 'node.kubernetes.io/out-of-service=nodeshutdown:NoExecute';
const REPLACE_MEMBER = formatReplacementLink();
const PARALLEL_EFFECT = `permanently change podManagementPolicy to Parallel, so that all pods are created at once. That recreates the
     StatefulSet, and keeps its pods and PVCs`;
const PARALLEL_PATCH = '{"metadata":{"uid":null,"resourceVersion":null},"spec":{"podManagementPolicy":"Parallel"}}';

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
  const causes = recovery.unreachable.flatMap((member) => describeMember(member, target));
  return [...causes, ...describeWayOut(recovery, target)].join('\n');
}

/** Deletions are printed only if etcd is down, and there is data to restore it from. */
function describeWayOut(recovery: Recovery, target: Target): string[] {
  const { unreachable, quorum, survivor, hasSnapshot } = recovery;
  if (quorum === 'with-data') return describeWithQuorum(recovery, target);
  const warning =
    quorum === 'empty'
      ? ['', 'The members that respond have a quorum, but no data. They may have bootstrapped a new, empty cluster.']
      : [];
  if (survivor?.isUnread && !hasSnapshot && unreachable.some(hasDeadClaims))
    return [...warning, ...describeUnreadSurvivor(recovery, survivor.pod, target)];
  const hasSource = survivor !== null || hasSnapshot;
  return [...warning, ...(hasSource ? describeRestore(recovery, target) : describeWithoutSource(recovery, target))];
}

/** A member that came back with an empty volume and its old ID would harm a working cluster, so it must be replaced. */
function describeWithQuorum({ unreachable, isRequested, nextOptions }: Recovery, target: Target): string[] {
  if (!isRequested) {
    return [
      'etcd has a quorum. If the table shows the data that you expect, it needs no restore.',
      `If a member does not come back, replace it:\n  ${REPLACE_MEMBER}`,
    ];
  }
  return [
    '',
    'etcd has a quorum, but this command needs a running pod for every member. The remaining steps:',
    ...numberSteps([
      `Get ${listPods(unreachable)} running. If a member has lost its node or its volume, replace it:\n     ${REPLACE_MEMBER}`,
      `Run this command again:\n     ${target.formatCommand(...nextOptions)}`,
    ]),
  ];
}

function describeRestore(recovery: Recovery, target: Target): string[] {
  const { unreachable, survivor, hasSnapshot, nextOptions } = recovery;
  const keepsVolumes = !unreachable.some(hasDeadClaims);
  return [
    ...describeRisk(recovery),
    '',
    'A restore needs a running pod for every member. The remaining steps:',
    ...numberSteps([
      ...describePowerOff(unreachable),
      ...describeCommands(recovery, unreachable, target),
      ...describeTaint(unreachable, target),
      ...describeSpareNodes(unreachable),
      `When all pods have been scheduled, ${keepsVolumes ? 'etcd may recover by itself. If it does not, ' : ''}run:\n     ${target.formatCommand(...nextOptions)}`,
    ]),
    ...(keepsVolumes || hasSnapshot || survivor === null
      ? []
      : [
          `   If the new members have overwritten the data of ${survivor.pod} by then, restore with --snapshot ${survivor.file} instead.`,
        ]),
    ...describeChartUpdate(recovery),
  ];
}

function describeUnreadSurvivor(recovery: Recovery, pod: string, target: Target): string[] {
  const { unreachable, isRequested, nextOptions } = recovery;
  return [
    '',
    `Warning: ${pod} was not read and may be empty, so ${listPods(unreachable)} may have the only copy. Keep all PVCs.`,
    'If you can bring a lost node back, do that. Otherwise, the remaining steps:',
    ...numberSteps([
      `Fix what kept ${pod} from being read. A member that does not respond is read in a temporary pod, which needs\n   the permission to create pods, and a node with room. If etcd requires authentication, add --password-file.`,
      `Run this command again:\n     ${target.formatCommand(...(isRequested ? nextOptions : []))}`,
    ]),
    '',
    `If you have a snapshot that you know to be good, this command prints the steps to restore it:\n     ${target.formatCommand('--snapshot', 'FILE')}`,
  ];
}

function describeWithoutSource(recovery: Recovery, target: Target): string[] {
  const { unreachable } = recovery;
  const nodes = listLostNodes(unreachable).map(({ name }) => name);
  return [
    '',
    `Warning: no volume that can be read has intact data, so ${listPods(unreachable)} may have the only copy. Keep all PVCs.`,
    'The remaining steps:',
    ...numberSteps([
      ...(nodes.length === 0 ? [] : [`Bring ${nodes.join(', ')} back if you can.`]),
      ...describeCommands(recovery, [], target),
      ...describeTaint(unreachable, target),
      `When the pods run, see what their volumes hold:\n     ${target.formatCommand()}`,
    ]),
    ...describeChartUpdate(recovery),
    '',
    `If that data is lost permanently, restore from a snapshot. This command prints the steps:\n     ${target.formatCommand('--snapshot', 'FILE')}`,
  ];
}

function describeChartUpdate({ isParallel }: Recovery): string[] {
  if (isParallel) return [];
  return [
    '',
    `Before you upgrade etcd or resume GitOps, set podManagementPolicy: Parallel in its chart or manifests too:\n     ${formatRepairLink('update-the-chart-or-the-manifests')}`,
  ];
}

function numberSteps(steps: readonly string[]): string[] {
  return steps.map((step, index) => `${index + 1}. ${step}`);
}

function hasDeadClaims({ deadClaims }: Unreachable): boolean {
  return deadClaims.length > 0;
}

function listPods(members: readonly Unreachable[]): string {
  return members.map(({ pod }) => pod).join(', ');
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

function describeRisk({ unreachable, survivor }: Recovery): string[] {
  const members = unreachable.filter(({ deadClaims }) => deadClaims.some(({ volume }) => volume !== null));
  if (members.length === 0) return [];
  const writes =
    survivor === null || survivor.isUnread ? 'the only copy of all writes since the snapshot' : 'newer writes';
  return [
    '',
    `Warning: the volumes of ${listPods(members)} were not read, and may hold ${writes}. A restore loses those writes.`,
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
    `Power off ${names.join(', ')} before you delete anything. That also stops all other workloads there.\n   Members on nodes that are only disconnected can still accept writes.`,
  ];
}

/** `moved` lists the members whose pods and unusable PVCs the commands delete. */
function describeCommands({ isParallel, survivor }: Recovery, moved: readonly Unreachable[], target: Target): string[] {
  const deletions = listDeletions(moved, target);
  const changes = [...(isParallel ? [] : listOrderCommands(target)), ...deletions];
  if (changes.length === 0) return [];
  const save = survivor === null ? [] : [target.formatCommand('--from', survivor.pod, '--save', survivor.file)];
  const effects = [
    ...(survivor === null ? [] : [`save the data of ${survivor.pod}, because new, empty members could outvote it`]),
    ...(isParallel ? [] : [PARALLEL_EFFECT]),
    ...(listLostNodes(moved).length > 0 ? ["delete etcd's pods on the lost nodes, so that they start elsewhere"] : []),
    ...(moved.some(hasDeadClaims)
      ? ['replace the PVCs named above with empty ones. Their PersistentVolumes are retained']
      : []),
    ...(deletions.length === 0
      ? []
      : [
          'override etcd-guard for 15 minutes. If a deletion is denied after a pause, repeat the command before it too',
        ]),
  ];
  const commands = [...save, ...changes].map((command) => `     ${command}`).join(' &&\n');
  return [
    `Run these commands. If one fails, repeat it until it succeeds, and then run those after it. They:\n${effects.map((effect) => `   - ${effect}\n`).join('')}\n${commands}\n`,
  ];
}

/**
 * Switches the StatefulSet to Parallel. A new, empty member is not Ready before the restore, so with OrderedReady the
 * pods after it would not be created.
 */
function listOrderCommands({ kubectl, name, run }: Target): string[] {
  const file = `${name}-${run}.json`;
  return [
    `${kubectl} patch statefulset ${name} -p '${PARALLEL_PATCH}' --dry-run=client --show-managed-fields -o json >${file}`,
    `${kubectl} replace --force --cascade=orphan -f ${file}`,
    // Creating the object made kubectl the manager of every field, which server-side apply would report as conflicts.
    // This patch puts the old managedFields back. It applies to the new object because the file has no UID or version.
    `${kubectl} patch statefulset ${name} --type=merge --patch-file ${file}`,
  ];
}

/**
 * Any time may pass between these commands, and a member may start on another node meanwhile: a pod without a node
 * doesn't hold its PVC, and Kubernetes removes the pods of a deleted Node. So pods are selected by name and node.
 */
function listDeletions(unreachable: readonly Unreachable[], { kubectl }: Target): string[] {
  const claims = unreachable.flatMap(({ deadClaims }) => deadClaims);
  const claimNames = claims.map(({ name }) => quoteForShell(name));
  const volumeNames = claims.flatMap(({ volume }) => (volume === null ? [] : quoteForShell(volume.name)));
  const onLostNodes = unreachable.flatMap(({ pod, cause }) =>
    cause.kind === 'node-lost' ? selectPod(pod, cause.node.name) : [],
  );
  const retain = `-p '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}'`;
  // Each override comes just before its deletion, so that a user who gives up leaves at most one behind.
  const breakGlass = formatBreakGlassArguments(SHELL_EXPIRY, 'the node or volume is lost');
  return [
    ...(volumeNames.length === 0 ? [] : [`patch pv ${volumeNames.join(' ')} ${retain}`]),
    // One command for each PVC, so that repeating a failed command does not delete another member's new PVC.
    ...claimNames.flatMap((name) => [
      `annotate pvc ${name} ${breakGlass}`,
      `delete pvc ${name} --ignore-not-found --wait=false`,
    ]),
    // Delete the pods last. Otherwise the replacement pods would use the old PVCs again.
    ...onLostNodes.flatMap((pod) => [`annotate ${pod} ${breakGlass}`, `delete ${pod} --force --wait=false`]),
  ].map((command) => `${kubectl} ${command}`);
}

function selectPod(name: string, node: string): string {
  return `pod --field-selector ${quoteForShell(`metadata.name=${name},spec.nodeName=${node}`)}`;
}

/** A network volume may stay attached to the lost node. The taint detaches it, but affects every workload there. */
function describeTaint(unreachable: readonly Unreachable[], { kubectl }: Target): string[] {
  const members = unreachable.filter(
    ({ cause, deadClaims }) => cause.kind === 'node-lost' && cause.node.isRegistered && deadClaims.length === 0,
  );
  if (members.length === 0) return [];
  const nodes = listLostNodes(members).map(({ name }) => quoteForShell(name));
  return [
    `Only if a volume that is attached to a lost node keeps ${listPods(members)} from starting elsewhere, declare the node out of service.
   Warning: Kubernetes then deletes the pods of ALL workloads on that node, and detaches their volumes.
   The node must be powered off, or their data can be corrupted. Remove the taint before you use the node again.

     ${kubectl} taint node ${nodes.join(' ')} ${OUT_OF_SERVICE_TAINT}
`,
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
    `Make sure that a node can run ${pods.join(' and ')}. If you can't add one, restore to a single member instead:\n     docs/repair/lost-quorum.md#no-spare-node`,
  ];
}
