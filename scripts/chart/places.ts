import { isDeepStrictEqual } from 'node:util';
import { getIdentity } from './merge.ts';
import type { Objects } from './samples.ts';
import { PROTECTED, type Value } from './values.ts';

/**
 * A place in the manifests: the object's kind, its name, and the path of fields. List elements are named by their key.
 */
export type Place = readonly string[];

/** A value whose default is known. */
export type ResolvedValue = Value & { readonly defaultValue: unknown };

/** Matches a place against a pattern of the form `KIND[/NAME] PATH`. In the path, `*` matches any field or element. */
function matches(pattern: string, [kind = '', name = '', ...fields]: Place): boolean {
  const [object = '', path = ''] = pattern.split(' ');
  if (object !== kind && object !== `${kind}/${name}`) return false;
  const patternFields = path.split('.');
  return (
    patternFields.length === fields.length &&
    patternFields.every((field, index) => field === '*' || field === fields[index])
  );
}

/** Returns the key that a place has in `webhookTemplates`. */
export function getWebhookField(place: Place): string {
  return place.slice(3).join(' ');
}

/** Finds the chart value that replaces what the manifests have at this place. */
export function findValueAt(values: readonly ResolvedValue[], place: Place, found: unknown) {
  return values.find(
    ({ at, webhookTemplates = {}, defaultValue }) =>
      (at === undefined ? getWebhookField(place) in webhookTemplates : matches(at, place)) &&
      isDeepStrictEqual(defaultValue, found),
  );
}

/** Finds the chart value that is merged into the map at this place. */
export function findOverride(values: readonly ResolvedValue[], place: Place) {
  return values.find(({ overrides }) => overrides !== undefined && matches(overrides, place));
}

/** Lists the chart values that add a field to the map at this place. */
export function listValuesAddedTo(values: readonly ResolvedValue[], place: Place) {
  return values.flatMap((value) => {
    const field = /[^.]+$/.exec(value.into ?? '')?.[0];
    if (field === undefined || value.into === undefined) return [];
    return matches(value.into, [...place, field]) ? [{ field, value }] : [];
  });
}

/** Reads the default of each value with an `at` from the manifests. Throws if the manifests lack that place. */
export function resolveValues(values: readonly Value[], objects: Objects): readonly ResolvedValue[] {
  return values.map((value) => {
    if (value.at === undefined) return { ...value, defaultValue: value.defaultValue };
    const [object = '', path = ''] = value.at.split(' ');
    const roots = Object.entries(objects).filter(([key]) => key.startsWith(object));
    const [found] = roots.flatMap(([, root]) => findBelow(root, path.split('.')));
    if (found === undefined) throw new Error(`${value.name}: the manifests have no ${value.at}`);
    return { ...value, defaultValue: found };
  });
}

function findBelow(from: unknown, [first, ...rest]: readonly string[]): readonly unknown[] {
  if (first === undefined) return [from];
  const entries: readonly (readonly [string, unknown])[] = Array.isArray(from)
    ? from.map((one: unknown) => [getIdentity(one), one])
    : Object.entries(Object(from));
  return entries.filter(([key]) => first === '*' || first === key).flatMap(([, one]) => findBelow(one, rest));
}

const PROTECTED_EXPRESSION = { key: 'etcd-guard.io/protect', operator: 'In', values: ['enabled'] };

/** Returns the template for the selector of protected namespaces, in whichever object it appears. */
export function buildSelectorTemplate(found: unknown): string | undefined {
  if (isDeepStrictEqual(found, { matchLabels: PROTECTED })) return 'toYaml .Values.namespaceSelector';
  if (isDeepStrictEqual(found, PROTECTED_EXPRESSION)) return 'include "etcd-guard.protected" .';
  return undefined;
}

/** Templates for names and numbers that appear in several places, and so are matched by their text. */
const SCALAR_TEMPLATES: readonly (readonly [RegExp, string])[] = [
  [/^etcd-guard:\d\S*$/, '{{ include "etcd-guard.image" . }}'],
  [/^etcd-guard-serving$/, '{{ .Values.certificate.secretName }}'],
  [/^system-cluster-critical$/, '{{ .Values.priorityClassName }}'],
  [/(?<=^(?:--listen=)?:)10250$/, '{{ .Values.webhook.port }}'],
  [/(?<=^(?:--listen=:)?)10443$/, '{{ .Values.hostNetwork.port | default $& }}'],
  [/(?<=^(?:--metrics-listen=:)?)10080$/, '{{ .Values.hostNetwork.metricsPort | default $& }}'],
  // The namespaceSelector in CEL.
  [/^\('etcd-guard\.io\/protect' in .*\)$/, '{{ include "etcd-guard.isSelected" . | quote }}'],
];

/** Returns the template for a text that depends on a value. */
export function buildScalarTemplate(text: string): string | undefined {
  const found = SCALAR_TEMPLATES.find(([pattern]) => pattern.test(text));
  return found && text.replace(...found);
}
