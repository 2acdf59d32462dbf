import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { format, resolveConfig } from 'prettier';
import { stringify } from 'yaml';
import packageJson from '../../package.json' with { type: 'json' };
import { between, table } from '../monitoring/tables.ts';
import { merge } from './merge.ts';
import { settled, type Settled } from './places.ts';
import { components, purpose, samples } from './samples.ts';
import { hasSwitch, TemplateWriter } from './template.ts';
import { componentValue, OF_COMPONENTS, put, VALUES, type Schema } from './values.ts';

/** Where the chart is. */
export const CHART = 'deploy/chart';
const TEMPLATES = `${CHART}/templates`;

/** What is made of deploy/webhook and its components: paths in the repository, and what is to stand there. */
export async function generated(root: string, kubectl: string): Promise<ReadonlyMap<string, string>> {
  const all = await samples(root, kubectl);
  const switches = (await components(root)).filter(hasSwitch);
  const values = [
    ...settled(VALUES, all[0]?.value ?? {}),
    ...(await Promise.all(switches.map((name) => valuesOf(root, name)))).flat(),
  ];
  const readme = await readFile(join(root, CHART, 'README.md'), 'utf8');
  const chart = await readFile(join(root, CHART, 'Chart.yaml'), 'utf8');
  const config = await resolveConfig(join(root, 'package.json'));
  return new Map([
    ...templates(all, values),
    [`${CHART}/values.yaml`, await format(valuesYaml(values), { ...config, parser: 'yaml' })],
    [`${CHART}/values.schema.json`, await format(JSON.stringify(schemaOf(values)), { ...config, parser: 'json' })],
    [`${CHART}/README.md`, between(readme, 'values', valuesTable(values))],
    [`${CHART}/Chart.yaml`, chart.replaceAll(/^((?:appV|v)ersion: ).*$/gm, `$1${packageJson.version}`)],
  ]);
}

/** The switch of a component, and what else there is to set of it. */
async function valuesOf(root: string, component: string): Promise<readonly Settled[]> {
  const own = componentValue(component, await purpose(root, component));
  const [group = ''] = own.name.split('.');
  const others = OF_COMPONENTS.filter(({ name }) => name.startsWith(`${group}.`));
  return [{ ...own, fallback: false }, ...settled(others, {})];
}

/** A file for each kind of object. */
function templates(all: Awaited<ReturnType<typeof samples>>, values: readonly Settled[]): ReadonlyMap<string, string> {
  const writer = new TemplateWriter(values);
  const tree = merge(all);
  const files = new Map<string, string>();
  for (const part of tree.kind === 'map' ? tree.parts : []) {
    const [kind = ''] = part.key.split('/');
    const file = `${TEMPLATES}/${kind.toLowerCase()}.yaml`;
    const head = '{{- /* Made by `npm run chart` of deploy/webhook: change that. */}}\n';
    files.set(file, `${files.get(file) ?? head}${writer.object(part)}`);
  }
  return files;
}

/** With a comment above each value; what belongs together is in one map. */
function valuesYaml(values: readonly Settled[]): string {
  const lines = ['# Made by `npm run chart` of scripts/chart/values.ts and of deploy/webhook.'];
  let group = '';
  for (const { name, description, fallback } of values) {
    const [first = '', second] = name.split('.');
    if (first !== group) lines.push('');
    if (second !== undefined && first !== group) lines.push(`${first}:`);
    group = first;
    const pad = second === undefined ? '' : '  ';
    const text = `# ${description}\n${stringify({ [second ?? first]: fallback }).trimEnd()}`;
    lines.push(...text.split('\n').map((line) => `${pad}${line}`));
  }
  return lines.join('\n');
}

function valuesTable(values: readonly Settled[]): string {
  return table(
    ['value', 'default', 'what it is for'],
    values.map(({ name, description, fallback }) => [
      `\`${name}\``,
      typeof fallback === 'object' && JSON.stringify(fallback).length > 60
        ? '[values.yaml](values.yaml)'
        : `\`${JSON.stringify(fallback)}\``,
      description,
    ]),
  );
}

/** What Helm holds the values against; a misspelt one is refused. */
function schemaOf(values: readonly Settled[]): unknown {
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
  return {
    $schema: 'http://json-schema.org/draft-07/schema#',
    type: 'object',
    additionalProperties: false,
    ...root,
  };
}
