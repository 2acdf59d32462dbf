import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { format, resolveConfig } from 'prettier';
import { stringify } from 'yaml';
import packageJson from '../../package.json' with { type: 'json' };
import { replaceBetween, renderTable } from '../monitoring/tables.ts';
import { hideOverriddenParts } from './audit-mode.ts';
import { merge } from './merge.ts';
import { resolveValues, type ResolvedValue } from './places.ts';
import { listComponents, readPurpose, renderSamples, type Objects } from './samples.ts';
import { hasSwitch, TemplateWriter } from './template.ts';
import { componentValue, COMPONENT_VALUES, put, VALUES, type Schema } from './values.ts';

/** Where the chart is. */
export const CHART = 'deploy/chart';
const TEMPLATES = `${CHART}/templates`;

/** Generates the chart from deploy/webhook and its components. Returns the content of each file by its path. */
export async function generateFiles(root: string, kubectl: string): Promise<ReadonlyMap<string, string>> {
  const all = await renderSamples(root, kubectl);
  const values = await listValues(root, all[0]?.value ?? {});
  return new Map([...renderTemplates(all, values), ...(await generateValueFiles(root, values))]);
}

/** Takes the defaults from the manifests without any component. */
export async function listValues(root: string, plain: Objects): Promise<readonly ResolvedValue[]> {
  const switches = (await listComponents(root)).filter(hasSwitch);
  return [
    ...resolveValues(VALUES, plain),
    ...(await Promise.all(switches.map((name) => resolveChartValues(root, name)))).flat(),
  ];
}

/** Generates all files but the templates. */
export async function generateValueFiles(
  root: string,
  values: readonly ResolvedValue[],
): Promise<ReadonlyMap<string, string>> {
  const readme = await readFile(join(root, CHART, 'README.md'), 'utf8');
  const chart = await readFile(join(root, CHART, 'Chart.yaml'), 'utf8');
  const config = await resolveConfig(join(root, 'package.json'));
  return new Map([
    [`${CHART}/values.yaml`, await format(renderValuesYaml(values), { ...config, parser: 'yaml' })],
    [`${CHART}/values.schema.json`, await format(JSON.stringify(buildSchema(values)), { ...config, parser: 'json' })],
    [`${CHART}/README.md`, replaceBetween(readme, 'values', renderValuesTable(values))],
    [`${CHART}/Chart.yaml`, chart.replaceAll(/^((?:appV|v)ersion: ).*$/gm, `$1${packageJson.version}`)],
  ]);
}

/** Returns the values of the chart, including each component's switch and settings. */
async function resolveChartValues(root: string, component: string): Promise<readonly ResolvedValue[]> {
  const own = componentValue(component, await readPurpose(root, component));
  const [group = ''] = own.name.split('.');
  const others = COMPONENT_VALUES.filter(({ name }) => name.startsWith(`${group}.`));
  return [{ ...own, defaultValue: false }, ...resolveValues(others, {})];
}

/** A file for each kind of object. */
function renderTemplates(
  all: Awaited<ReturnType<typeof renderSamples>>,
  values: readonly ResolvedValue[],
): ReadonlyMap<string, string> {
  const writer = new TemplateWriter(values);
  const tree = merge(hideOverriddenParts(all));
  const files = new Map<string, string>();
  for (const part of tree.kind === 'map' ? tree.parts : []) {
    const [kind = ''] = part.key.split('/');
    const file = `${TEMPLATES}/${kind.toLowerCase()}.yaml`;
    const head = '{{- /* Made by `npm run chart` of deploy/webhook: change that. */}}\n';
    files.set(file, `${files.get(file) ?? head}${writer.writeObject(part)}`);
  }
  return files;
}

/** With a comment above each value; what belongs together is in one map. */
function renderValuesYaml(values: readonly ResolvedValue[]): string {
  const lines = ['# Made by `npm run chart` of scripts/chart/values.ts and of deploy/webhook.'];
  let group = '';
  for (const { name, description, defaultValue } of values) {
    const [first = '', second] = name.split('.');
    if (first !== group) lines.push('');
    if (second !== undefined && first !== group) lines.push(`${first}:`);
    group = first;
    const pad = second === undefined ? '' : '  ';
    const text = `# ${description}\n${stringify({ [second ?? first]: defaultValue }).trimEnd()}`;
    lines.push(...text.split('\n').map((line) => `${pad}${line}`));
  }
  return lines.join('\n');
}

function renderValuesTable(values: readonly ResolvedValue[]): string {
  return renderTable(
    ['value', 'default', 'what it is for'],
    values.map(({ name, description, defaultValue }) => [
      `\`${name}\``,
      typeof defaultValue === 'object' && JSON.stringify(defaultValue).length > 60
        ? '[values.yaml](values.yaml)'
        : `\`${JSON.stringify(defaultValue)}\``,
      description,
    ]),
  );
}

/** Builds the schema that Helm validates values against, so that a misspelt value is rejected. */
function buildSchema(values: readonly ResolvedValue[]): unknown {
  const root: Record<string, unknown> = {};
  for (const { name, description, schema } of values) {
    const path = name.replaceAll('.', '.properties.');
    const described: Schema & { description: string } = { description, ...schema };
    put(root, `properties.${path}`, described);
    const [group = '', second] = name.split('.');
    if (second === undefined) continue;
    put(root, `properties.${group}.type`, 'object');
    put(root, `properties.${group}.additionalProperties`, false);
  }
  // Where the chart is part of another one, Helm adds this.
  put(root, 'properties.global', { type: 'object' });
  // That chart's `condition: etcd-guard.enabled` reads this one.
  put(root, 'properties.enabled', { type: 'boolean' });
  return {
    $schema: 'http://json-schema.org/draft-07/schema#',
    type: 'object',
    additionalProperties: false,
    ...root,
  };
}
