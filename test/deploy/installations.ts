import { execa } from 'execa';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { CHART } from '../../scripts/chart/files.ts';
import { DEPLOY, parseObjects, renderTogether, ROOT, type Manifest } from './manifests.ts';

/** All objects of one rendering, keyed by `KIND/NAME`. */
export type Objects = Readonly<Record<string, Manifest>>;

export type Values = Readonly<Record<string, unknown>>;

export interface Release {
  readonly values?: Values;
  /** Further values, as arguments of `--set`. */
  readonly set?: readonly string[];
  readonly kubernetes?: string;
  readonly namespace?: string;
}

/** Users copy and edit the component `secrets` for each namespace, so it is not part of an installation. */
export const COMPONENTS = putInOrder(
  readdirSync(join(DEPLOY, 'webhook/components')).filter((one) => one !== 'secrets'),
);

/** Applies the only rule of order: `monitoring` first, and `audit-mode` last. */
export function putInOrder(components: readonly string[]): readonly string[] {
  return components.toSorted((one, other) => getRank(one) - getRank(other));
}

function getRank(component: string): number {
  return Number(component === 'audit-mode') - Number(component === 'monitoring');
}

/** The key omits the namespace, because kind and name are unique in etcd-guard's manifests. */
export function keyByName(objects: readonly Manifest[]): Objects {
  return Object.fromEntries(objects.map((one) => [`${one.kind}/${one.metadata.name}`, one]));
}

/** Renders the chart. Throws with Helm's message if that fails. */
export async function renderChart(helm: string, release: Release = {}): Promise<Objects> {
  const { values = {}, set = [], kubernetes = '1.36.0', namespace = 'default' } = release;
  const flags = [`--kube-version=${kubernetes}`, `--namespace=${namespace}`, ...set.map((one) => `--set=${one}`)];
  const { stdout } = await execa(helm, ['template', 'etcd-guard', join(ROOT, CHART), '--values=-', ...flags], {
    input: stringify(values),
  });
  return keyByName(parseObjects(stdout));
}

/** Renders a directory of deploy/ with these components, in the order given. */
export async function renderComponents(kubectl: string, components: readonly string[], base = '.'): Promise<Objects> {
  const paths = components.map((name) => `webhook/components/${name}`);
  return keyByName(await renderTogether(kubectl, [base], paths));
}
