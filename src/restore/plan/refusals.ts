import type { Doubt } from './source.ts';

/** Why the command stops before it has moved any data. */
export type Refusal =
  | { readonly kind: 'unfinished' | 'no-replicas' | 'nothing-to-undo' | 'not-confirmed' }
  | { readonly kind: 'locked'; readonly holder: string }
  | { readonly kind: 'operator'; readonly owner: string }
  | { readonly kind: 'no-member'; readonly pod: string; readonly pods: readonly string[] }
  | { readonly kind: 'which-container'; readonly containers: readonly string[] }
  | { readonly kind: 'no-claim'; readonly container: string }
  | { readonly kind: 'not-created' | 'force-new-cluster' | 'removes-member' | 'restores-itself'; readonly pod: string }
  | { readonly kind: 'not-running'; readonly pod: string; readonly state: string; readonly claim: string }
  | { readonly kind: 'hidden-setting'; readonly pod: string; readonly flag: string }
  | { readonly kind: 'not-on-claim' | 'not-mounted'; readonly pod: string; readonly path: string }
  | { readonly kind: 'loopback-peer' | 'same-peer'; readonly pod: string; readonly url: string }
  | { readonly kind: 'missing-program'; readonly image: string; readonly program: string }
  | { readonly kind: 'other-version'; readonly tools: string; readonly etcd: string }
  | { readonly kind: 'no-image'; readonly pod: string; readonly image: string; readonly detail: string }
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

export class RefusalError extends Error {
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

/** What printed commands need. */
export interface Target {
  /** The start of a command for this cluster and namespace. */
  readonly kubectl: string;
  readonly name: string;
}

// oxlint-disable-next-line complexity -- one case for each refusal
export function formatRefusal(refusal: Refusal, { kubectl, name }: Target): string {
  switch (refusal.kind) {
    case 'unfinished':
      return 'an earlier run has to be finished first';
    case 'locked':
      return `another run is at work on this etcd: ${refusal.holder} (UTC). Wait until it ends`;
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
    case 'not-created':
      return `${refusal.pod} is not created until the pods before it are Ready. This ends that order, and keeps pods and PVCs:
  ${kubectl} get statefulset ${name} -o json | sed 's/"OrderedReady"/"Parallel"/' >${name}.json &&
  ${kubectl} replace --force --cascade=orphan -f ${name}.json`;
    case 'not-running':
      return `${refusal.pod} is ${refusal.state}, so its volume can't be mounted. This shows why:
  ${kubectl} describe statefulset/${name} pod/${refusal.pod}
If its node is lost, shut that machine down and delete the Node. Only if the volume is lost for good, replace it.
First save a survivor's data with --from POD --save FILE, since empty members can outvote it. This DELETES the volume:
  ${kubectl} annotate --overwrite pvc ${refusal.claim} etcd-guard.io/break-glass='the volume is lost'
  ${kubectl} delete pvc ${refusal.claim} --wait=false
  ${kubectl} delete pod ${refusal.pod} --wait=false`;
    case 'force-new-cluster':
      return `${refusal.pod} would drop the other members by --force-new-cluster. Take that out of the template, and replace the pod`;
    case 'removes-member':
      return `${refusal.pod} has a preStop hook that would remove it from etcd, and it may then delete its data.
Take the hook out of the template (Bitnami's chart: removeMemberOnContainerTermination=false), and wait for the rollout`;
    case 'restores-itself':
      return `${refusal.pod} has ETCD_DISASTER_RECOVERY on, so it replaces its data when it starts without a quorum.
Save a member's data with --from POD --save FILE. Then turn that off, and replace the pods:
  ${kubectl} set env statefulset/${name} ETCD_DISASTER_RECOVERY=no`;
    case 'hidden-setting':
      return `${refusal.pod} does not show etcd's --${refusal.flag}. Add it at the end of the command: -- --${refusal.flag}=VALUE`;
    case 'not-on-claim':
      return `${refusal.pod}: its folder ${refusal.path} is on no PVC of its own`;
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
Put the image back into the registry (the kubelet asks again within five minutes), or give the template one that can be pulled and replace the pods`;
    case 'no-data':
      return `${refusal.source} has no data that can be read`;
    case 'bad-source':
      return `${refusal.source} can't be restored: ${refusal.detail}`;
    case 'needs-login':
      return `give the login that ${refusal.source} knows, with --password-file. etcd says: ${refusal.detail}`;
    case 'doubts':
      return 'mend that, choose another source, or accept it with --force';
    case 'not-confirmed':
      return 'the answer was not yes';
    case 'nothing-to-undo':
      return 'no volume has data that a restore has moved aside';
    case 'undone-already':
      return `the restore ${refusal.id} is undone already. To start the members on that data once more, add --force`;
    case 'originals-missing':
      return `not all members can go back: the data from before the restore ${refusal.id} is gone from ${refusal.pods.join(', ')}.
If the restore saved .tar files, run --undo in their folder. Otherwise ${refusal.isForcible ? 'end this restore with --undo --force, and ' : ''}restore from a file with --snapshot`;
  }
}
