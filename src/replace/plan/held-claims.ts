/* Finds the PVCs that the policy of deletion protection may keep until the EtcdGuard's status shows their member's removal. */
import { BREAK_GLASS_ANNOTATION } from '../../decision/rules/break-glass.ts';
import { claimLooksLikeEtcd } from '../../kubernetes/guards/fails-closed.ts';
import { SUGGESTED_LABEL } from '../../kubernetes/guards/unprotected-pods.ts';
import type { Claim } from '../../repair/objects.ts';
import { PROTECT_LABEL } from '../../objects/protect-label.ts';

/**
 * Returns the arguments of the kubectl commands after which the policy leaves the PVC to the webhook, which asks etcd.
 * Returns none if no label or annotation is in the way. An override makes the webhook fail open, so the policy decides
 * such a PVC too.
 */
export function listCommandsToAskEtcd({ metadata = {} }: Claim): readonly string[] {
  const { name, labels = {}, annotations = {} } = metadata;
  return [
    ...(claimLooksLikeEtcd(metadata) ? [] : [`label pvc ${name} --overwrite ${SUGGESTED_LABEL}`]),
    ...(labels[PROTECT_LABEL] === 'disabled' ? [`label pvc ${name} ${PROTECT_LABEL}-`] : []),
    ...(BREAK_GLASS_ANNOTATION in annotations ? [`annotate pvc ${name} ${BREAK_GLASS_ANNOTATION}-`] : []),
  ];
}
