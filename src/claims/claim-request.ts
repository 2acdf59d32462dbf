import { isDryRun, parseCaller } from '../webhook/admission/request.ts';
import type { Caller } from '../decision/situation.ts';
import { getBreakGlass } from '../decision/rules/break-glass.ts';
import { parseClaim, parseDeleteOptions, type PersistentVolumeClaim } from '../objects/kinds.ts';
import { toCustomResourceOwner } from '../kubernetes/members/custom-owner.ts';
import { nonEmpty, toRecord, toText, toStringMap, type Json } from '../text/json.ts';
import type { ClaimFacts } from './table.ts';

/** A request to delete a PersistentVolumeClaim. */
export interface ClaimRequest extends Omit<ClaimFacts, 'pods' | 'dataAlreadyLost' | 'noSignOfEtcd'> {
  /** The UID of the review. */
  readonly uid: string;
  /** The UID of the claim; null if the request does not include it. */
  readonly claimUid: string | null;
  readonly labels: Readonly<Record<string, string>>;
  readonly user: Caller;
  readonly dryRun: boolean;
}

/**
 * Parses the request of a review. Returns null if the request is not the deletion of a claim. Returns an error message
 * if the claim's name or namespace is missing. Never throws.
 */
export function parseClaimRequest(uid: string, request: Json): ClaimRequest | string | null {
  if (!isClaimDeletion(request)) return null;
  const claim = parseClaim(request['oldObject']);
  const { metadata = {} } = claim;
  // request.name is empty for each object of a delete-collection.
  const { name = '' } = metadata;
  const namespace = metadata.namespace || toText(request['namespace']);
  if (name === '' || namespace === '') return 'the DELETE carries no usable PVC';
  const customOwner = toCustomResourceOwner(metadata.ownerReferences?.find(({ controller }) => controller));
  return {
    uid,
    namespace,
    name,
    claimUid: nonEmpty(metadata.uid),
    labels: toStringMap(metadata.labels),
    terminating: nonEmpty(metadata.deletionTimestamp) !== null,
    ...getVolumeFacts(claim),
    breakGlass: getBreakGlass(toStringMap(metadata.annotations)),
    ...(customOwner !== null && { customOwner }),
    user: parseCaller(request),
    dryRun: isDryRun(request, parseDeleteOptions(request['options'])),
  };
}

function isClaimDeletion({ operation, subResource, resource: groupResource }: Json): boolean {
  const { group, resource } = toRecord(groupResource);
  const isClaim = resource === 'persistentvolumeclaims' && toText(group) === '';
  return isClaim && operation === 'DELETE' && toText(subResource) === '';
}

function getVolumeFacts({ spec, status }: PersistentVolumeClaim) {
  return {
    hasNoVolume: status?.phase === 'Pending' && nonEmpty(spec?.volumeName) === null,
    isVolumeLost: status?.phase === 'Lost',
  };
}
