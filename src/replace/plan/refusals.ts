import { ADD_MEMBER_LINK, formatRepairLink, formatReplacementLink } from '../../decision/messages/repair-page.ts';
import { REPLACE_ANNOTATION } from '../../objects/replace-annotation.ts';
import { ExpectedError } from '../../text/error.ts';
import { toSingleLine, truncateLine } from '../../text/sanitize.ts';
import { quoteForShell } from '../../text/shell.ts';

/** Why the command does not begin, or does not go on. */
export type Refusal =
  | { readonly kind: 'no-stateful-set' | 'no-guard' | 'data-only' }
  | { readonly kind: 'restore-unfinished' | 'unreadable-record' | 'not-confirmed' }
  | { readonly kind: 'operator'; readonly owner: string }
  | { readonly kind: 'other-replacement'; readonly pod: string }
  | { readonly kind: 'bad-guard' | 'credentials' | 'login' | 'webhook'; readonly detail: string }
  | { readonly kind: 'permissions'; readonly missing: readonly string[] }
  | EtcdRefusal
  | SetupRefusal
  | ObstacleRefusal;

type EtcdRefusal =
  | {
      readonly kind: 'no-quorum' | 'unreachable' | 'no-port-forward' | 'rollout-needs-health';
      readonly problems: readonly string[];
    }
  /** `isHealthy` is about the member that is to be replaced. */
  | { readonly kind: 'others-unhealthy'; readonly problems: readonly string[]; readonly isHealthy: boolean }
  | { readonly kind: 'learner'; readonly member: string }
  | { readonly kind: 'too-few-voters'; readonly voters: number }
  | { readonly kind: 'silent-leader' | 'corrupt-alarm' }
  | { readonly kind: 'last-copy'; readonly cause: string };

type SetupRefusal =
  | { readonly kind: 'not-recreated' | 'which-container' | 'start-script' | 'state-not-editable' }
  | { readonly kind: 'strategy'; readonly strategy: string }
  | { readonly kind: 'founds-cluster'; readonly setting: string }
  | { readonly kind: 'hidden-setting'; readonly option: string }
  | { readonly kind: 'peer-urls'; readonly listed: readonly string[]; readonly configured: readonly string[] }
  | { readonly kind: 'runs-elsewhere' | 'lower-pod-not-ready'; readonly pod: string }
  | { readonly kind: 'unknown-directory'; readonly why: string }
  | { readonly kind: 'other-volume'; readonly volume: string }
  | { readonly kind: 'claim-not-recreated'; readonly claim: string }
  | { readonly kind: 'shared-claim'; readonly claim: string; readonly pod: string }
  | { readonly kind: 'not-retainable'; readonly volume: string; readonly detail: string }
  | { readonly kind: 'rollout-deletes-data'; readonly pods: readonly string[] };

/** Why the new member would not join. These refuse only before the old member is removed. */
export type ObstacleRefusal =
  | { readonly kind: 'no-peer-name'; readonly service: string }
  | { readonly kind: 'script-never-adds'; readonly because: 'not-on-kubernetes' | 'auto-tls' }
  /** `commands` are arguments of kubectl. */
  | { readonly kind: 'claim-held'; readonly claims: readonly string[]; readonly commands: readonly string[] }
  | { readonly kind: 'claim-kept'; readonly claims: readonly string[] }
  | ({ readonly kind: 'no-storage-class' } & MissingClass)
  | ({ readonly kind: 'named-directory' | 'named-directory-layout' } & NamedDirectory)
  | ({ readonly kind: 'named-directory-not-retainable'; readonly detail: string } & NamedDirectory);

/** A PVC that no provisioner will serve. `storageClass` is null if it asks for the default class, and there is none. */
export interface MissingClass {
  readonly claim: string;
  readonly storageClass: string | null;
}

/** A PVC whose volume is a directory that is named after it. */
export interface NamedDirectory {
  readonly claim: string;
  readonly path: string;
}

/** The names and commands that the messages of a run contain. */
export interface Target {
  readonly pod: string;
  readonly statefulSet: string;
  /** The start of a kubectl command for this cluster and namespace. */
  readonly kubectl: string;
  /** Returns a command of etcd-guard for this cluster and namespace, such as `status`. */
  readonly formatCommand: (...words: readonly string[]) => string;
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

const BY_HAND = formatReplacementLink('replace-a-member-by-hand');
const TWO_LOST = formatReplacementLink('two-of-five-members-are-lost');

/** Returns the cause, and in a line of its own the next step. */
export function formatRefusal(refusal: Refusal, target: Target): string {
  const [cause, next] = describeRefusal(refusal, target);
  return `${truncateLine(cause, 2_000)}.\nNext: ${next}`;
}

// oxlint-disable-next-line complexity -- one case for each refusal
function describeRefusal(refusal: Refusal, target: Target): readonly [cause: string, next: string] {
  const { pod, statefulSet, kubectl, formatCommand } = target;
  const byHand = `replace the member by hand: ${BY_HAND}`;
  const init = `apply the manifests that this prints:\n  ${formatCommand('init', statefulSet)}`;
  switch (refusal.kind) {
    case 'no-stateful-set':
      return [
        `this namespace has no StatefulSet ${statefulSet}, to which a pod ${pod} would belong`,
        "check the pod's name and the namespace. If an operator runs etcd, follow its manual.",
      ];
    case 'operator':
      return [
        `StatefulSet ${statefulSet} belongs to ${refusal.owner}, whose operator would interfere`,
        "replace the member as that operator's manual says.",
      ];
    case 'no-guard':
      return [`no EtcdGuard selects ${pod}, and this command takes etcd's port and credentials from one`, init];
    case 'data-only':
      return [`the EtcdGuard of ${pod} lacks the credentials for etcd that this command needs`, init];
    case 'bad-guard':
      return [refusal.detail, `correct that first. For details, run:\n  ${formatCommand('status')}`];
    case 'restore-unfinished':
      return [
        `a restore of StatefulSet ${statefulSet} is unfinished`,
        `finish or undo it first. This shows how:\n  ${formatCommand('restore', statefulSet)}`,
      ];
    case 'other-replacement':
      return [
        `the replacement of ${refusal.pod} is unfinished`,
        `finish it first:\n  ${formatCommand('replace', refusal.pod)}\nIf that is refused because ${pod} is lost too, see ${TWO_LOST}`,
      ];
    case 'unreadable-record':
      return [
        `the StatefulSet's annotation ${REPLACE_ANNOTATION} is not understood`,
        'finish that replacement with the version of etcd-guard that began it.',
      ];
    case 'not-confirmed':
      return ['the answer was not yes', 'to replace the member, run the command again and type yes, or add --yes.'];
    case 'permissions':
      return [
        `you lack these permissions: ${refusal.missing.join(', ')}`,
        `get them, or ask somebody who has them: ${formatRepairLink('what-the-command-needs')}`,
      ];
    case 'credentials':
      return [
        `the EtcdGuard's credentials for etcd can't be used: ${refusal.detail}`,
        'correct that, or get the permission to read them. You can also give a password with --password-file.',
      ];
    case 'login':
      return [
        `changing the member list requires a user of etcd with the role root: ${refusal.detail}`,
        "the first line of the file in --password-file FILE must be that user's password. Unless the user is root, also add --user NAME.",
      ];
    case 'webhook':
      return [
        `etcd-guard does not evaluate a dry-run deletion, so it might not allow the real ones: ${refusal.detail}`,
        `bring its protection back first. This shows what is wrong:\n  ${formatCommand('status')}`,
      ];
    case 'no-quorum':
      return [
        `no quorum of etcd's members reports a leader${formatProblems(refusal.problems)}`,
        `wait for the missing members. If they are permanently lost, restore etcd: ${formatRepairLink('the-quorum-is-lost')}`,
      ];
    case 'unreachable':
      return [
        `no member answers through kubectl port-forward, although their pods are Ready${formatProblems(refusal.problems)}`,
        `check the EtcdGuard's spec.members. If etcd doesn't listen on its pod's loopback address, ${byHand}`,
      ];
    case 'no-port-forward':
      return [
        `not every Ready pod can be reached${formatProblems(refusal.problems)}`,
        'try again. If a node has just been lost, Kubernetes needs a minute to notice that.',
      ];
    case 'rollout-needs-health':
      return [
        `rolling updates stay off, because a rollout would restart members while others are not healthy${formatProblems(refusal.problems)}`,
        `wait until they are healthy, or ${byHand}`,
      ];
    case 'others-unhealthy':
      return [
        `not all other members are healthy${formatProblems(refusal.problems)}`,
        `wait until they are${refusal.isHealthy ? ', or replace an unhealthy member first' : ''}. If two of five members are lost, see ${TWO_LOST}`,
      ];
    case 'learner':
      return [`${refusal.member} is a learner`, `promote or remove it first: ${ADD_MEMBER_LINK}`];
    case 'too-few-voters':
      return [
        `counting ${pod}, etcd has ${refusal.voters} of the three voters that a replacement needs`,
        `add members first: ${ADD_MEMBER_LINK}`,
      ];
    case 'silent-leader':
      return [
        `${pod} is the leader, but does not answer, so it can't transfer its leadership`,
        'wait for the election. If its node is only cut off from Kubernetes, power that node off.',
      ];
    case 'corrupt-alarm':
      return [
        'etcd has a CORRUPT alarm, so the others may be the damaged ones',
        `find and replace the damaged member, and disarm the alarm: ${formatRepairLink('an-alarm-is-raised')}`,
      ];
    case 'last-copy':
      return [
        `${pod} may have the last good copy of some data: ${refusal.cause}`,
        `if the others came back empty, see ${formatRepairLink('a-survivor-has-the-data')}\nIf ${pod} has bootstrapped a cluster of its own, see ${formatRepairLink('a-member-has-bootstrapped-its-own-cluster')}`,
      ];
    case 'not-recreated':
      return [
        `StatefulSet ${statefulSet} has no replica ${pod}, or is being deleted`,
        `check the pod's name, and the StatefulSet's replicas:\n  ${kubectl} get statefulset ${statefulSet}`,
      ];
    case 'strategy':
      return [
        `the update strategy is ${refusal.strategy}, so the template can't be changed for ${pod} alone`,
        `change the strategy first, or ${byHand}`,
      ];
    case 'which-container':
      return ['the template does not show which one of its containers runs etcd', byHand];
    case 'start-script':
      return [
        'a script or an entrypoint decides how etcd starts, so it is unknown how the member would rejoin',
        byHand,
      ];
    case 'state-not-editable':
      return ['a config file or a mounted script sets initial-cluster-state, and not to existing', byHand];
    case 'founds-cluster':
      return [
        `with ${refusal.setting}, the new pod would not join with an empty volume`,
        'remove that from the StatefulSet first.',
      ];
    case 'hidden-setting':
      return [`the template does not show etcd's ${refusal.option}`, byHand];
    case 'peer-urls':
      return [
        `the new member could not join: the template has the peer URLs ${refusal.configured.join(', ')}, but etcd's member list would have ${refusal.listed.join(', ')}`,
        `make them match, or ${byHand}`,
      ];
    case 'runs-elsewhere':
      return [`the member with the peer URL of ${pod} runs in ${refusal.pod}`, byHand];
    case 'lower-pod-not-ready':
      return [
        `${refusal.pod} is not Ready, so under OrderedReady the StatefulSet would not recreate ${pod}`,
        `find out why:\n  ${kubectl} describe pod ${refusal.pod}`,
      ];
    case 'unknown-directory':
      return [`it is unknown which volume has the member's data: ${refusal.why}`, byHand];
    case 'other-volume':
      return [`the member's data is on ${refusal.volume}, and this command replaces only PVCs and emptyDirs`, byHand];
    case 'claim-not-recreated':
      return [`the PVC ${refusal.claim} comes from no volumeClaimTemplate, so nothing would recreate it`, byHand];
    case 'shared-claim':
      return [
        `${refusal.pod} also uses the PVC ${refusal.claim}`,
        `if that pod is no member of etcd, delete it first. Otherwise ${byHand}`,
      ];
    case 'not-retainable':
      return [
        `the PersistentVolume ${refusal.volume} can't be retained: ${refusal.detail}`,
        "get the permission to get and patch PersistentVolumes. Or add --force, which may delete the old member's data.",
      ];
    case 'rollout-deletes-data':
      return [
        `a rollout would then restart ${refusal.pods.join(', ')}, whose data is on an emptyDir or on a PVC that is Terminating or Lost`,
        `undo the change of the template, or turn rolling updates off: ${formatRepairLink('turn-rolling-updates-off')}`,
      ];
    case 'no-peer-name':
      return [
        `the peers would reject the new ${pod}: they verify its name, which the Service ${refusal.service} publishes only once the pod is Ready`,
        `make the Service publish all pods, also in etcd's chart or manifests. Clients of that Service then also reach pods that are not Ready:\n  ${formatServicePatch(refusal.service, target)}`,
      ];
    case 'script-never-adds':
      return [
        `Bitnami's start script can't add the new member ${refusal.because === 'auto-tls' ? 'with ETCD_AUTO_TLS=true' : 'without ETCD_ON_K8S=yes'}`,
        `replace the member by hand: ${formatReplacementLink('if-the-script-does-not-add-the-member')}`,
      ];
    case 'claim-held':
      return [
        `deletion protection would keep the PVC ${refusal.claims.join(' and ')} for up to half a minute after the member's removal, and meanwhile Bitnami's start script would add the member again on the old volume`,
        `run the following, so that etcd-guard asks etcd at the moment of the deletion. Then run this command again:\n  ${refusal.commands.map((command) => `${kubectl} ${command}`).join(' && ')}`,
      ];
    case 'claim-kept':
      return [
        `deletion protection would keep the PVC ${refusal.claims.join(' and ')} after the member's removal, and Bitnami's start script would add the member again on the old volume`,
        `see why, and what to do. This deletes nothing:\n  ${kubectl} delete pvc ${refusal.claims.join(' ')} --dry-run=server`,
      ];
    case 'no-storage-class':
      return [
        describeMissingClass(refusal),
        `${refusal.storageClass === null ? 'make a StorageClass the default' : 'create that StorageClass again'}. If you provide the new volume yourself, add --force.`,
      ];
    case 'named-directory':
      return [
        describeNamedDirectory(refusal),
        'if you can become root on the machine with that directory, run this command again with --force. It then prints how to move the old data aside.',
      ];
    case 'named-directory-layout':
      return [
        `${describeNamedDirectory(refusal)}. That data can't be moved aside in one step, because --wal-dir is on another volume, or the template does not show the paths`,
        `keep the PVC, and follow etcd's own procedure: ${formatReplacementLink('other-kinds-of-volume')}`,
      ];
    case 'named-directory-not-retainable':
      return [
        `${describeNamedDirectory(refusal)}. The old volume can't be retained, so its provisioner could delete the new member's data: ${refusal.detail}`,
        'get the permission to patch PersistentVolumes. --force alone is not enough.',
      ];
  }
}

export function describeMissingClass({ claim, storageClass }: MissingClass): string {
  const name = storageClass === null ? 'a default StorageClass' : `the StorageClass ${toSingleLine(storageClass)}`;
  return `no volume would be provisioned for the new PVC ${claim}, because ${name} does not exist`;
}

function describeNamedDirectory({ claim, path }: NamedDirectory): string {
  return `the directory ${path} is named after the PVC ${claim}, so the new PVC would get it again, with the old member's data`;
}

export function formatServicePatch(service: string, { kubectl }: Target): string {
  return `${kubectl} patch service ${quoteForShell(service)} -p '{"spec":{"publishNotReadyAddresses":true}}'`;
}

function formatProblems(problems: readonly string[]): string {
  return problems.length === 0 ? '' : ` (${problems.join('; ')})`;
}
