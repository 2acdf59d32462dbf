import { stringify } from 'yaml';
import { IS_AUDIT_MODE, isOmittedInAuditMode, isWebhookFailurePolicy } from './audit-mode.ts';
import type { Condition } from './conditions.ts';
import type { Node, Part } from './merge.ts';
import {
  buildSelectorTemplate,
  findOverride,
  findValueAt,
  getWebhookField,
  listValuesAddedTo,
  buildScalarTemplate,
  type Place,
  type ResolvedValue,
} from './places.ts';
import { getSwitchName } from './values.ts';

type Lines = readonly string[];

/** Conditions for rendering an object, in addition to those of the components that add it. */
const CONDITIONS_BY_KIND: Readonly<Record<string, string>> = {
  CustomResourceDefinition: '.Values.crds.enabled',
  // If the release is installed in the namespace etcd-guard, Helm creates that namespace itself.
  Namespace: 'ne .Release.Namespace "etcd-guard"',
  NetworkPolicy: '.Values.networkPolicy.enabled',
  PodDisruptionBudget: 'dig "enabled" true (.Values.podDisruptionBudget | default dict)',
  ResourceQuota: '.Values.priorityClassName',
};

/** Replaces the overlay's condition for a field that newer versions lack too. The keys have the form `KIND/NAME PATH`. */
const CONDITIONS_BY_FIELD: Readonly<Record<string, string>> = {
  // Helm 4 uses server-side apply, which rejects an unknown field.
  'PodDisruptionBudget/etcd-guard spec.unhealthyPodEvictionPolicy':
    'semverCompare ">=1.26.0-0" .Capabilities.KubeVersion.Version',
};

/** Conditions for the components and overlays that have no `NAME.enabled` switch of their own. */
const CONDITIONS_BY_COMPONENT: Readonly<Record<string, string>> = {
  legacy: 'include "etcd-guard.legacy" .',
  'cert-manager': 'eq .Values.certificate.source "cert-manager"',
  'given-certificate': 'eq .Values.certificate.source "secret"',
  'match-conditions': 'include "etcd-guard.matchConditions" .',
  'exclusive-locks-conditions': 'include "etcd-guard.matchConditions" .',
  'evictions-by-budget': 'eq .Values.webhook.evictionFailurePolicy "Ignore"',
  'monitoring-rename-job': '.Values.monitoring.renameJob',
  'auto-protect-secrets': '.Values.autoProtect.secrets',
  'deletion-protection': 'semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version',
  'spread-by-revision': 'semverCompare ">=1.31.0-0" .Capabilities.KubeVersion.Version',
  'auto-protect-deletion-protection': '.Values.autoProtect.deletionProtection',
  'etcd-only': 'include "etcd-guard.etcdOnly" .',
  'fail-for-etcd': 'eq .Values.autoProtect.failurePolicy "FailForEtcd"',
  'audit-mode': IS_AUDIT_MODE,
};

function findFieldCondition([kind, name, ...path]: Place): string | undefined {
  return CONDITIONS_BY_FIELD[`${kind}/${name} ${path.join('.')}`];
}

export function hasSwitch(component: string): boolean {
  return !(component in CONDITIONS_BY_COMPONENT);
}

/** Values whose entries are added to a map or list of the manifests. The keys have the form `KIND[/NAME] PATH`. */
const MERGED_VALUES: Readonly<Record<string, string>> = {
  'Deployment spec.template.metadata.labels': '.Values.podLabels',
  'Deployment spec.template.metadata.annotations': '.Values.podAnnotations',
  'Deployment spec.template.spec.containers.etcd-guard.args': '.Values.extraArgs',
  'ValidatingWebhookConfiguration/etcd-guard-locks webhooks.locks.etcd-guard.io.rules':
    'include "etcd-guard.lockRules" . | fromYamlArray',
  'ClusterRole/etcd-guard-locks rules': 'include "etcd-guard.lockRights" . | fromYamlArray',
};

/** Writes merged manifests as Helm templates. */
export class TemplateWriter {
  readonly #values: readonly ResolvedValue[];
  /** Named templates for the current object. Helm accepts them only outside of any condition. */
  readonly #definitions: string[] = [];

  constructor(values: readonly ResolvedValue[]) {
    this.#values = values;
  }

  /** Writes the template for one object, whose key is `KIND/NAME`. */
  writeObject({ key, when, node }: Part): string {
    const place = key.split('/');
    const condition = joinConditions([
      CONDITIONS_BY_KIND[place[0] ?? ''] ?? null,
      when && formatExpression(when),
      isOmittedInAuditMode(place) ? `not (${IS_AUDIT_MODE})` : null,
    ]);
    const lines = ['---', ...this.#writeInner(node, place, 0)];
    return `${[...wrapInCondition(condition, '', lines), ...this.#definitions.splice(0)].join('\n')}\n`;
  }

  /** Writes the fields of a map or the elements of a list, each inside its condition. */
  #writeInner(node: Node, place: Place, indent: number): Lines {
    if (node.kind === 'value' || node.kind === 'choice') {
      throw new Error(`${place.join(' ')}: expected a map or a list in every variant`);
    }
    const pad = ' '.repeat(indent);
    const isList = node.kind === 'list';
    const written = (isList ? node.parts : nameFirst(node.parts)).map((part) => {
      const below = [...place, part.key];
      const added = isList ? undefined : this.#listAddedValues(place).find(({ field }) => field === part.key);
      if (added !== undefined) return this.#writeMergedField(part, below, { value: added.value.name, indent });
      const own = isList ? this.#writeElement(part.node, below, indent) : this.#writeField(part, below, indent);
      return {
        condition: findFieldCondition(below) ?? (part.when && formatExpression(part.when)),
        own: isWebhookFailurePolicy(below) ? failOpenInAuditMode(pad, own) : own,
      };
    });
    const lines = written.flatMap(({ condition, own }, index) => {
      const isSame = (other: number): boolean => condition !== null && written[other]?.condition === condition;
      return [
        ...(condition === null || isSame(index - 1) ? [] : [`${pad}{{- if ${condition} }}`]),
        ...own,
        ...(condition === null || isSame(index + 1) ? [] : [`${pad}{{- end }}`]),
      ];
    });
    const keys = node.parts.map(({ key }) => key);
    return [...lines, ...this.#writeAdditions(place, indent, keys)];
  }

  #listAddedValues(place: Place) {
    return listValuesAddedTo(this.#values, place);
  }

  /** Writes a field that both the manifests and a value set. Lists get the elements of both; otherwise the value wins. */
  #writeMergedField(
    { key, when, node }: Part,
    place: Place,
    { value, indent }: { readonly value: string; readonly indent: number },
  ) {
    const pad = ' '.repeat(indent + 2);
    const condition = when && formatExpression(when);
    const isSet = condition && `or ${parenthesize(condition)} .Values.${value}`;
    const name = `${' '.repeat(indent)}${key}:`;
    if (node.kind === 'value') {
      return { condition: isSet, own: [`${name} {{ .Values.${value} | default ${JSON.stringify(node.value)} }}`] };
    }
    let own: Lines;
    if (node.kind === 'list') {
      own = wrapInCondition(condition, pad, this.#writeInner(node, place, indent + 2));
    } else if (node.kind === 'map') {
      own = node.parts.flatMap((part) => {
        const isUnset = `not (hasKey (.Values.${value} | default dict) "${part.key}")`;
        const isWritten = joinConditions([condition, part.when && formatExpression(part.when), isUnset]);
        return wrapInCondition(isWritten, pad, this.#writeField(part, [...place, part.key], indent + 2));
      });
    } else {
      throw new Error(`${place.join(' ')}: ${value} can't be added to it`);
    }
    return {
      condition: isSet,
      own: [
        name,
        ...own,
        `${pad}{{- with .Values.${value} }}`,
        `${pad}{{- toYaml . | nindent ${indent + 2} }}`,
        `${pad}{{- end }}`,
      ],
    };
  }

  #writeElement(node: Node, place: Place, indent: number): Lines {
    const pad = ' '.repeat(indent);
    const selector = buildSelectorTemplate(toPlain(node));
    if (selector !== undefined) return [`${pad}{{- ${selector} | nindent ${indent} }}`];
    if (node.kind === 'value') return [`${pad}- ${formatScalar(node.value)}`];
    const [first = '{}', ...rest] = this.#writeInner(node, place, indent + 2);
    return [`${pad}- ${first.trimStart()}`, ...rest];
  }

  #writeField({ key, node }: Part, place: Place, indent: number): Lines {
    const name = `${' '.repeat(indent)}${formatScalar(key)}:`;
    const template = this.#defineOverride(node, place) ?? this.#findTemplate(node, place);
    if (template !== undefined) {
      if (node.kind === 'value') return [`${name} {{ ${template} }}`];
      return [name, `${' '.repeat(indent + 2)}{{- ${template} | nindent ${indent + 2} }}`];
    }
    if (node.kind === 'choice') return this.#writeChoice(node.cases, place, indent);
    if (node.kind === 'value') return writeText(name, node.value, indent + 2);
    if (place.length === 3 && key === 'metadata') return [name, ...this.#writeMetadata(node, place)];
    if (node.parts.length === 0) return [`${name} ${node.kind === 'map' ? '{}' : '[]'}`];
    return [name, ...this.#writeInner(node, place, indent + 2)];
  }

  /** If a value overrides this map, moves the map into a named template, and returns the template that merges both. */
  #defineOverride(node: Node, place: Place): string | undefined {
    const value = findOverride(this.#values, place);
    if (value === undefined) return undefined;
    const name = `"etcd-guard.${value.name}"`;
    this.#definitions.push('', `{{- define ${name} }}`, ...this.#writeInner(node, place, 0), '{{- end }}');
    return `include "etcd-guard.override" (list (include ${name} .) .Values.${value.name})`;
  }

  /** Returns a value's template if the manifests have that value's default here. */
  #findTemplate(node: Node, place: Place): string | undefined {
    const found = toPlain(node);
    if (found === undefined) return undefined;
    const value = findValueAt(this.#values, place, found);
    if (value === undefined) return buildSelectorTemplate(found);
    if (value.webhookTemplates !== undefined) return value.webhookTemplates[getWebhookField(place)];
    // Repeat the default in the template, because `helm upgrade --reuse-values` ignores the defaults of new values.
    if (node.kind === 'list') {
      return `.Values.${value.name} | default (fromJsonArray \`${JSON.stringify(found)}\`) | toYaml`;
    }
    if (node.kind !== 'value') return `toYaml .Values.${value.name}`;
    return `.Values.${value.name}${value.schema.type === 'string' ? ' | quote' : ''}`;
  }

  #writeChoice(cases: readonly Part[], place: Place, indent: number): Lines {
    const pad = ' '.repeat(indent);
    const lines = cases.flatMap(({ when, node }, index) => {
      const keyword = when === null ? 'else' : `${index === 0 ? '' : 'else '}if ${formatExpression(when)}`;
      return [`${pad}{{- ${keyword} }}`, ...this.#writeField({ key: place.at(-1) ?? '', when, node }, place, indent)];
    });
    return [...lines, `${pad}{{- end }}`];
  }

  /** Writes an object's metadata, and adds the labels and annotations that all objects of the chart get. */
  #writeMetadata(node: Node, place: Place): Lines {
    const parts = node.kind === 'map' ? node.parts : [];
    const [kind = ''] = place;
    const rest = parts.filter(({ key }) => key !== 'labels' && key !== 'annotations');
    const writeOwn = (field: string): Lines => {
      const found = parts.find(({ key }) => key === field);
      return found === undefined ? [] : this.#writeInner(found.node, [...place, field], 4);
    };
    const commonAnnotations = `include "etcd-guard.annotations" (list . "${kind}")`;
    // cert-manager injects its CA into every webhook configuration, including those of components.
    const annotations = kind.endsWith('WebhookConfiguration') ? [] : writeOwn('annotations');
    return [
      ...this.#writeInner({ kind: 'map', parts: rest }, place, 2),
      '  labels:',
      ...writeOwn('labels'),
      '    {{- include "etcd-guard.labels" . | nindent 4 }}',
      ...(annotations.length > 0
        ? ['  annotations:', ...annotations, `    {{- ${commonAnnotations} | nindent 4 }}`]
        : [`  {{- with ${commonAnnotations} }}`, '  annotations:', '    {{- . | nindent 4 }}', '  {{- end }}']),
    ];
  }

  /** Writes the fields that only values add. */
  #writeAdditions(place: Place, indent: number, existingFields: readonly string[]): Lines {
    const pad = ' '.repeat(indent);
    const missing = this.#listAddedValues(place).filter(({ field }) => !existingFields.includes(field));
    const fields = missing.flatMap(({ field, value }) => writeOptionalField(field, value, indent));
    const [kind = '', name = '', ...path] = place;
    const at = path.join('.');
    const mergedValue = MERGED_VALUES[`${kind} ${at}`] ?? MERGED_VALUES[`${kind}/${name} ${at}`];
    if (mergedValue !== undefined) {
      fields.push(`${pad}{{- with ${mergedValue} }}`, `${pad}{{- toYaml . | nindent ${indent} }}`);
      fields.push(`${pad}{{- end }}`);
    }
    if (kind.endsWith('WebhookConfiguration') && path.at(-1) === 'clientConfig') {
      fields.push(`${pad}{{- include "etcd-guard.caBundle" . | nindent ${indent} }}`);
    }
    return fields;
  }
}

/** Writes a field that is rendered only if its value is set. If the default is null, then false and 0 count as set. */
function writeOptionalField(field: string, { name, defaultValue }: ResolvedValue, indent: number): Lines {
  const pad = ' '.repeat(indent);
  if (defaultValue === null) {
    return wrapInCondition(`not (kindIs "invalid" .Values.${name})`, pad, [`${pad}${field}: {{ .Values.${name} }}`]);
  }
  const lines =
    defaultValue === ''
      ? [`${pad}${field}: {{ quote . }}`]
      : [`${pad}${field}:`, `${pad}  {{- toYaml . | nindent ${indent + 2} }}`];
  return [`${pad}{{- with .Values.${name} }}`, ...lines, `${pad}{{- end }}`];
}

function formatExpression({ not, anyOf }: NonNullable<Condition>): string {
  const all = anyOf.map((name) => CONDITIONS_BY_COMPONENT[name] ?? `.Values.${getSwitchName(name)}`);
  const any = all.length > 1 ? `or ${all.map(parenthesize).join(' ')}` : (all[0] ?? '');
  return not ? `not ${parenthesize(any)}` : any;
}

/** Returns the condition that holds if all of these do. Null stands for "always". */
function joinConditions(all: readonly (string | null)[]): string | null {
  const conditions = all.filter((one) => one !== null);
  return conditions.length > 1 ? `and ${conditions.map(parenthesize).join(' ')}` : (conditions[0] ?? null);
}

function parenthesize(text: string): string {
  return text.includes(' ') ? `(${text})` : text;
}

function wrapInCondition(condition: string | null, pad: string, lines: Lines): Lines {
  if (condition === null) return lines;
  return [`${pad}{{- if ${condition} }}`, ...lines, `${pad}{{- end }}`];
}

/** Writes a webhook's failurePolicy so that it is Ignore in audit mode, whatever components and values set. */
function failOpenInAuditMode(pad: string, enforcing: Lines): Lines {
  return [
    `${pad}{{- if ${IS_AUDIT_MODE} }}`,
    `${pad}failurePolicy: Ignore`,
    `${pad}{{- else }}`,
    ...enforcing,
    `${pad}{{- end }}`,
  ];
}

/** In YAML, the dash of a list element is on the line of its first field, so that field must always be present. */
function nameFirst(parts: readonly Part[]): readonly Part[] {
  const first =
    parts.find(({ key }) => key === 'apiVersion' || key === 'name') ?? parts.find(({ when }) => when === null);
  return first === undefined ? parts : [first, ...parts.filter((part) => part !== first)];
}

/** Converts a node to a plain value. Returns undefined if any part of the node depends on a component. */
function toPlain(node: Node): unknown {
  if (node.kind === 'value') return node.value;
  if (node.kind === 'choice' || node.parts.some(({ when }) => when !== null)) return undefined;
  const below = node.parts.map(({ key, node: one }) => [key, toPlain(one)] as const);
  if (below.some(([, one]) => one === undefined)) return undefined;
  return node.kind === 'list' ? below.map(([, one]) => one) : Object.fromEntries(below);
}

function writeText(name: string, value: unknown, indent: number): Lines {
  if (typeof value !== 'string' || !value.includes('\n')) return [`${name} ${formatScalar(value)}`];
  const lines = escapeBraces(value.trimEnd()).split('\n');
  const pad = ' '.repeat(indent);
  return [`${name} |${value.endsWith('\n') ? '' : '-'}`, ...lines.map((line) => `${pad}${line}`)];
}

function formatScalar(value: unknown): string {
  const template = buildScalarTemplate(String(value));
  return template ?? escapeBraces(stringify(value, { lineWidth: 0, singleQuote: true }).trimEnd());
}

/** Escapes text that Helm would read as a template. */
function escapeBraces(text: string): string {
  return text.replaceAll('{{', '{{ "{{" }}');
}
