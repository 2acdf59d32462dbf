import { execa } from 'execa';
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { z } from 'zod';
import type { Sample } from './conditions.ts';
import { parseDocuments } from './documents.ts';

/** The overlays that the chart supports. Each is rendered instead of deploy/webhook. */
const OVERLAYS = ['cert-manager', 'legacy'];
/** Users copy and edit this component for each namespace. `etcd-guard init` prints the same permissions. */
const NOT_IN_THE_CHART = ['secrets'];
/** These components come first, because other components change what they add. */
const APPLIED_FIRST = ['monitoring', 'match-conditions', 'deletion-protection'];
/** These components come last, because they change the webhooks that other components add. */
const APPLIED_LAST = ['etcd-only', 'fail-for-etcd', 'audit-mode'];
/** Components that can't be rendered without another one. */
const REQUIRED_COMPONENTS: Readonly<Record<string, string>> = {
  'etcd-only': 'match-conditions',
  'fail-for-etcd': 'match-conditions',
  'auto-protect-deletion-protection': 'deletion-protection',
};
/** The overlay cert-manager already includes the component given-certificate. */
const MUTUALLY_EXCLUSIVE = ['cert-manager', 'given-certificate'];
const CONCURRENCY = 4;

const objectSchema = z.looseObject({
  apiVersion: z.string(),
  kind: z.string(),
  metadata: z.looseObject({ name: z.string(), namespace: z.string().optional() }),
});

/** All objects of one rendering, keyed by `KIND/NAME`. */
export type Objects = Readonly<Record<string, z.infer<typeof objectSchema>>>;

/** Lists the components of deploy/webhook that the chart supports, in the order in which they are applied. */
export async function listComponents(root: string): Promise<readonly string[]> {
  const all = await readdir(join(root, 'deploy/webhook/components'));
  const rest = all.filter((name) => ![...APPLIED_FIRST, ...APPLIED_LAST, ...NOT_IN_THE_CHART].includes(name));
  return [...APPLIED_FIRST, ...rest.toSorted(), ...APPLIED_LAST];
}

/** Renders the manifests on their own, with each component and overlay, and with each compatible pair of those. */
export async function renderSamples(root: string, kubectl: string): Promise<readonly Sample<Objects>[]> {
  const components = await listComponents(root);
  const pairs = components.flatMap((one, index) => components.slice(index + 1).map((other) => [one, other]));
  const variants: readonly (readonly string[])[] = [
    [],
    ...[...components, ...OVERLAYS].map((one) => [one]),
    ...pairs,
    ...OVERLAYS.flatMap((overlay) => components.map((one) => [overlay, one])),
  ];
  const possible = variants.filter((on) => !MUTUALLY_EXCLUSIVE.every((name) => on.includes(name)));
  const queue = [...possible.entries()];
  const results: Sample<Objects>[] = [];
  await Promise.all(
    Array.from({ length: CONCURRENCY }, async () => {
      for (let next = queue.shift(); next !== undefined; next = queue.shift()) {
        const [index, on] = next;
        results[index] = { on: new Set(on), value: await renderWith(root, kubectl, on) };
      }
    }),
  );
  return results;
}

/** Renders the manifests with these components and at most one overlay. */
export async function renderWith(root: string, kubectl: string, on: readonly string[]): Promise<Objects> {
  // The directory is inside the repository, because kustomize accepts only relative paths to other kustomizations.
  const folder = await mkdtemp(join(root, '.chart.'));
  try {
    const overlay = on.find((name) => OVERLAYS.includes(name));
    const others = new Set(on.filter((name) => name !== overlay && !APPLIED_LAST.includes(name)));
    const last = APPLIED_LAST.filter((name) => on.includes(name));
    const components = new Set([...on.flatMap((name) => REQUIRED_COMPONENTS[name] ?? []), ...others, ...last]);
    const kustomization = {
      resources: [`../deploy/${overlay === undefined ? 'webhook' : `overlays/webhook/${overlay}`}`],
      components: [...components].map((name) => `../deploy/webhook/components/${name}`),
    };
    await writeFile(join(folder, 'kustomization.yaml'), stringify(kustomization));
    const { stdout } = await execa(kubectl, ['kustomize', folder], { env: { GOGC: 'off' } });
    return parseObjects(stdout);
  } finally {
    await rm(folder, { recursive: true });
  }
}

/** Parses rendered manifests. The key omits the namespace, because kind and name are unique in these manifests. */
export function parseObjects(text: string): Objects {
  const all = parseDocuments(text).map((document) => objectSchema.parse(document));
  return Object.fromEntries(all.map((one) => [`${one.kind}/${one.metadata.name}`, one]));
}

/** Returns the first sentence of a component's description. */
export async function readPurpose(root: string, component: string): Promise<string> {
  const file = join(root, 'deploy/webhook/components', component, 'kustomization.yaml');
  const text = await readFile(file, 'utf8');
  const [, comment = ''] = /^((?:#.*\n)+)/.exec(text) ?? [];
  const paragraph = comment.replaceAll(/^# ?/gm, '').replaceAll(/\s+/g, ' ');
  const [, sentence] = /^(.+?\.)(?: |$)/.exec(paragraph) ?? [];
  if (sentence === undefined) throw new Error(`${file} does not begin with what it is for`);
  return sentence;
}
