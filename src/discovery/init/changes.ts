// Says what applying init's manifests changes in existing objects, because `kubectl apply` only prints "configured".
import { isDeepStrictEqual } from 'node:util';
import type { KubernetesObject } from '../../kubernetes/api/api.ts';
import { isAutoMade } from '../../kubernetes/guards/auto-made.ts';
import { policy as policySchema } from '../../kubernetes/guards/schema.ts';
import { getField, toRecord, type Json } from '../../text/json.ts';
import { listReleasedPolicyFields } from '../auto/guard-object.ts';
import { getLastApplied } from '../last-applied.ts';
import { PROTECT_LABEL } from '../../objects/protect-label.ts';
import type { EtcdNamespace, ExistingGuard } from './read-namespaces.ts';

/** What the fields mean if they are missing, for those that have no default in the CRD. */
const IMPLIED_POLICY = { exempt: [], shutdown: 'Deny', deletionProtection: true };

/** Returns a note if the manifests turn protection on in a namespace whose label has turned it off. */
export function describeLabelChange({ object }: EtcdNamespace): readonly string[] {
  const label = object?.metadata.labels?.[PROTECT_LABEL];
  if (label === undefined || label === 'enabled' || label === 'auto') return [];
  return [
    `warning: applying this changes the namespace's label ${PROTECT_LABEL} from ${label} to enabled, which turns protection on for all of its etcd clusters`,
  ];
}

/**
 * Adds the defaults of the fields that auto-protect has set to other values. Auto-protect would remove those fields
 * after the takeover, but it may have been turned off.
 */
export function withReleasedFields(proposed: Json, existing: ExistingGuard | undefined): Json {
  if (existing === undefined || !isAutoMade(existing.object.metadata)) return proposed;
  const [live, defaults] = [withDefaults(getPolicy(existing.object)), withDefaults({})];
  const fields = listReleasedPolicyFields(existing.object).filter(
    (field) => !(field in proposed) && !isDeepStrictEqual(live[field], defaults[field]),
  );
  return { ...proposed, ...Object.fromEntries(fields.map((field) => [field, defaults[field]])) };
}

/** Returns a note for each policy field of the existing EtcdGuard that has another value once `proposed` is applied. */
export function describePolicyChanges(existing: ExistingGuard | undefined, proposed: Json): readonly string[] {
  if (existing === undefined) return [];
  const before = withDefaults(getPolicy(existing.object));
  const after = withDefaults({ ...getKeptPolicy(existing.object), ...proposed });
  return Object.keys(before)
    .filter((field) => !isDeepStrictEqual(before[field], after[field]))
    .map(
      (field) =>
        `warning: applying this changes policy.${field} of EtcdGuard ${existing.name} from ${formatValue(before[field])} to ${formatValue(after[field])}`,
    );
}

/**
 * Returns the fields that stay if the manifest omits them. kubectl removes the fields that it applied last time, and
 * auto-protect removes its own when a user takes its guard over.
 */
export function getKeptPolicy(live: KubernetesObject): Json {
  const applied = Object.keys(getPolicy(getLastApplied(live)));
  const removed = new Set([...applied, ...(isAutoMade(live.metadata) ? listReleasedPolicyFields(live) : [])]);
  return Object.fromEntries(Object.entries(getPolicy(live)).filter(([field]) => !removed.has(field)));
}

function getPolicy(guard: unknown): Json {
  return toRecord(getField(getField(guard, 'spec'), 'policy'));
}

function withDefaults(policy: Json): Json {
  return { ...policySchema.parse({}), ...IMPLIED_POLICY, ...policy };
}

function formatValue(value: unknown): string {
  if (Array.isArray(value)) return `[${value.join(', ')}]`;
  return typeof value === 'string' ? value : JSON.stringify(value);
}
