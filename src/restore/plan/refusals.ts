import { formatRepairLink } from '../../decision/messages/repair-page.ts';
import { ExpectedError } from '../../text/error.ts';
import { truncateLine } from '../../text/sanitize.ts';
import { quoteForShell } from '../../text/shell.ts';
import { formatBytes } from './bytes.ts';
import { formatRecovery, type Recovery, type Target } from './recovery-steps.ts';
import type { Doubt } from './source.ts';

/** Why the command stops before it has moved any data. */
export type Refusal =
  | { readonly kind: 'unfinished' | 'no-replicas' | 'nothing-to-undo' | 'not-confirmed' }
  | { readonly kind: 'operator'; readonly owner: string }
  | { readonly kind: 'no-member'; readonly pod: string; readonly pods: readonly string[] }
  | { readonly kind: 'which-container'; readonly containers: readonly string[] }
  | { readonly kind: 'no-claim'; readonly container: string }
  | {
      readonly kind: 'force-new-cluster' | 'removes-member' | 'restores-itself' | 'mixed-directories';
      readonly pod: string;
    }
  | ({ readonly kind: 'unreachable' } & Recovery)
  | { readonly kind: 'source-unreachable'; readonly pod: string; readonly cause: string }
  | { readonly kind: 'outside-members'; readonly urls: readonly string[] }
  | { readonly kind: 'no-room'; readonly volumes: readonly Shortage[] }
  | ({ readonly kind: 'volume-full' } & FullVolume)
  | { readonly kind: 'over-quota'; readonly pod: string; readonly sourceBytes: number; readonly quotaBytes: number }
  | { readonly kind: 'wrong-login'; readonly pod: string; readonly detail: string }
  | { readonly kind: 'hidden-setting'; readonly pod: string; readonly flag: string }
  | { readonly kind: 'not-on-claim' | 'not-mounted'; readonly pod: string; readonly path: string }
  | { readonly kind: 'loopback-peer' | 'same-peer'; readonly pod: string; readonly url: string }
  | { readonly kind: 'missing-program'; readonly image: string; readonly program: string }
  | { readonly kind: 'other-version'; readonly tools: string; readonly etcd: string }
  | {
      readonly kind: 'no-image' | 'stop-rejected';
      readonly pod: string;
      readonly image: string;
      readonly detail: string;
    }
  | { readonly kind: 'no-data'; readonly source: string }
  | { readonly kind: 'bad-source' | 'needs-login'; readonly source: string; readonly detail: string }
  | { readonly kind: 'doubts'; readonly doubts: readonly Doubt[] }
  | {
      readonly kind: 'originals-missing';
      readonly id: string;
      readonly pods: readonly string[];
      readonly isForcible: boolean;
    }
  | { readonly kind: 'undone-already'; readonly id: string };

interface Shortage {
  readonly pod: string;
  readonly freeBytes: number;
  readonly neededBytes: number;
}

interface FullVolume {
  readonly pod: string;
  readonly container: string;
  /** Where etcd's container mounts its PVCs. */
  readonly mountPaths: readonly string[];
  readonly busyboxImage: string;
  readonly isNonRoot: boolean;
}

export class RefusalError extends ExpectedError {
  override readonly name = 'RefusalError';
  readonly refusal: Refusal;

  constructor(refusal: Refusal) {
    super(refusal.kind);
    this.refusal = refusal;
  }
}

export function refuse(refusal: Refusal): never {
  throw new RefusalError(refusal);
}

// oxlint-disable-next-line complexity -- one case for each refusal
export function formatRefusal(refusal: Refusal, target: Target): string {
  switch (refusal.kind) {
    case 'unfinished':
      return 'an earlier run has to be finished first';
    case 'operator':
      return `it belongs to ${refusal.owner}, whose operator would interfere. Use that operator's restore`;
    case 'no-replicas':
      return 'it has no pods. Scale it to the number of its members first';
    case 'no-member':
      return `${refusal.pod} is not one of ${refusal.pods.join(' ')}`;
    case 'which-container':
      return `name etcd's container with --container: ${refusal.containers.join(', ')}`;
    case 'no-claim':
      return `its data is on no PVC: the container ${refusal.container} mounts no volumeClaimTemplate`;
    case 'unreachable':
      return `not all volumes can be opened.\n${formatRecovery(refusal, target)}`;
    case 'source-unreachable':
      return `the volume of ${refusal.pod} can't be opened: ${refusal.cause}. To see what the other volumes hold, run: ${target.formatCommand()}`;
    case 'outside-members':
      return `this etcd cluster has members outside the StatefulSet, and they respond: ${truncateLine(refusal.urls.join(' '), 600)}
A restore would split it into two clusters that both accept writes. Stop those members permanently, and run this command again`;
    case 'no-room':
      return `not every volume has enough free space for the restore:
${refusal.volumes.map(formatShortage).join('\n')}
Enlarge these PVCs, or delete what earlier restores have left on them: docs/repair/lost-quorum.md#delete-the-old-data`;
    case 'volume-full':
      return formatFullVolume(refusal, target);
    case 'over-quota':
      return `the source has ${formatBytes(refusal.sourceBytes)}, but the --quota-backend-bytes of ${refusal.pod} is ${formatBytes(refusal.quotaBytes)}. The restored etcd would raise NOSPACE and take no writes.
Raise --quota-backend-bytes (ETCD_QUOTA_BACKEND_BYTES) in the template.
${formatTemplateChange(target)}`;
    case 'wrong-login':
      return `${refusal.pod} has rejected the user or the password. etcd says: ${refusal.detail}
Check --user, which needs the role root, and the first line of --password-file. If root has no password, leave both out`;
    case 'force-new-cluster':
      return `${refusal.pod} would drop the other members by --force-new-cluster. Take that out of the template.
${formatTemplateChange(target)}`;
    case 'removes-member':
      return `${refusal.pod} has a preStop hook that would remove it from etcd, and it may then delete its data.
Take the hook out of the template (Bitnami's chart: removeMemberOnContainerTermination=false).
${formatTemplateChange(target)}`;
    case 'restores-itself':
      return `${refusal.pod} has ETCD_DISASTER_RECOVERY on, so it replaces its data when it starts without a quorum.
Save a member's data with --from POD --save FILE. Then set ETCD_DISASTER_RECOVERY=no in the template.
${formatTemplateChange(target)}`;
    case 'hidden-setting':
      return `${refusal.pod} does not show etcd's --${refusal.flag}. Add it at the end of the command: -- --${refusal.flag}=VALUE`;
    case 'mixed-directories':
      return `this restore began in another directory than the one that ${refusal.pod} shows, and its volume has no files of the restore.
Run --undo, and restore again. If you began it with -- --data-dir=, give that flag again instead`;
    case 'not-on-claim':
      return `${refusal.pod}: its directory ${refusal.path} is on no PVC of its own`;
    case 'not-mounted':
      return `${refusal.pod}: ${refusal.path} is on none of its volumes`;
    case 'loopback-peer':
      return `${refusal.pod}: its peer URL ${refusal.url} is a loopback address`;
    case 'same-peer':
      return `${refusal.pod} and another member have the same peer URL: ${refusal.url}`;
    case 'missing-program':
      return `the image ${refusal.image} has no ${refusal.program} in its PATH. Name one of the same version of etcd that has it, with --tools-image IMAGE`;
    case 'other-version':
      return `--tools-image has etcd ${refusal.tools}, but the members run ${refusal.etcd}. Name an image of their version`;
    case 'no-image':
      return `${refusal.pod} can't get the image ${refusal.image} (${refusal.detail}), so it could not start again.
Put the image back into the registry (the kubelet asks again within five minutes), or give the template one that can be pulled.
${formatTemplateChange(target)}`;
    case 'stop-rejected':
      return `the image of ${refusal.pod} can't be changed, which is how this command stops etcd: ${refusal.detail}
If an admission policy denies that, exempt the image ${refusal.image} from the policy.
If etcd-guard denies it, and you mean to stop etcd, suspend the EtcdGuard until the restore is done. It then checks nothing`;
    case 'no-data':
      return `${refusal.source} has no data that can be read. To see what each volume holds, run: ${target.formatCommand()}`;
    case 'bad-source':
      return `${refusal.source} can't be restored: ${refusal.detail}`;
    case 'needs-login':
      return `${refusal.source} requires authentication. Give a password that it knows with --password-file. etcd says: ${refusal.detail}`;
    case 'doubts':
      return 'fix the risks above, choose another source, or accept them with --force';
    case 'not-confirmed':
      return 'the answer was not yes';
    case 'nothing-to-undo':
      return 'no volume has data that a restore has moved aside';
    case 'undone-already':
      return `the restore ${refusal.id} is undone already. To start the members on that data once more, add --force`;
    case 'originals-missing':
      return `not all members can go back: the data from before the restore ${refusal.id} is gone from ${refusal.pods.join(', ')}.
If the restore saved .tar files, run --undo in their directory. Otherwise ${refusal.isForcible ? 'end this restore with --undo --force, and ' : ''}restore from a file with --snapshot`;
  }
}

const ON_DELETE_PATCH = '{"spec":{"updateStrategy":{"type":"OnDelete","rollingUpdate":null}}}';

/** A rollout can delete a healthy member while another is down, and nothing denies that in audit mode. */
function formatTemplateChange({ kubectl, name }: Target): string {
  return `Before you change the template, turn off rolling updates, which could restart the last healthy members:
  ${kubectl} patch statefulset ${name} -p '${ON_DELETE_PATCH}'
After the change, replace the pods one at a time, and run this command again: docs/reference/restore.md#change-the-pod-template
Make the same change in etcd's chart or manifests: ${formatRepairLink('update-the-chart-or-the-manifests')}`;
}

function formatShortage({ pod, freeBytes, neededBytes }: Shortage): string {
  return `  ${pod} has ${formatBytes(freeBytes)} free, and needs at least ${formatBytes(neededBytes)}`;
}

/**
 * The commands use a copy of the pod. The copy mounts the same volumes without needing free space on them, and has none
 * of the pod's labels or probes.
 */
function formatFullVolume(
  { pod, container, mountPaths, busyboxImage, isNonRoot }: FullVolume,
  { kubectl, run }: Target,
): string {
  const copy = `files-of-${pod}`;
  return `the volume of ${pod} is full, and this command needs 3 MiB on it for its tools. Enlarge the PVC, and run this command again.
If you can't, these commands download the member's files through a second pod:
  ${kubectl} debug ${pod} --copy-to=${copy} --same-node --keep-init-containers=false --profile=${isNonRoot ? 'restricted' : 'baseline'} --container=${container} --image=${quoteForShell(busyboxImage)} -- /bin/busybox sleep 999999999 &&
  ${kubectl} wait --for=condition=Ready pod/${copy} --timeout=10m &&
  ${kubectl} exec ${copy} -c ${container} -- /bin/busybox tar -c ${mountPaths.map(quoteForShell).join(' ')} >${pod}-${run}.tar &&
  ${kubectl} delete pod ${copy} --now
--snapshot restores the file member/snap/db from that archive, without the latest writes, which are in the WAL`;
}
