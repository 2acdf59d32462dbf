import { execa } from 'execa';
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { z } from 'zod';
import type { Sample } from './conditions.ts';
import { parseDocuments } from './documents.ts';

/** Overlays that the chart takes up, each in place of the plain folder. */
const OVERLAYS = ['cert-manager', 'legacy'];
/** To be copied and edited for each namespace; `etcd-guard init` prints the same rights. */
const NOT_IN_THE_CHART = ['secrets'];
/** Others change what these add, and so come after them. */
const FIRST = ['monitoring', 'match-conditions', 'deletion-protection'];
/** They add to the conditions of others. */
const LAST = ['etcd-only', 'fail-for-etcd'];
/** Components that can't be rendered without another one. */
const NEEDED: Readonly<Record<string, string>> = {
  'etcd-only': 'match-conditions',
  'fail-for-etcd': 'match-conditions',
  'auto-protect-deletion-protection': 'deletion-protection',
};
/** One of them is part of the other. */
const EXCLUSIVE = ['cert-manager', 'given-certificate'];
const AT_ONCE = 4;

const objectSchema = z.looseObject({
  apiVersion: z.string(),
  kind: z.string(),
  metadata: z.looseObject({ name: z.string(), namespace: z.string().optional() }),
});

/** Everything that one way to install applies, by kind and name. */
export type Objects = Readonly<Record<string, z.infer<typeof objectSchema>>>;

/** The components of deploy/webhook that the chart has a switch for, in the order in which they are applied. */
export async function listComponents(root: string): Promise<readonly string[]> {
  const all = await readdir(join(root, 'deploy/webhook/components'));
  const rest = all.filter((name) => ![...FIRST, ...LAST, ...NOT_IN_THE_CHART].includes(name));
  return [...FIRST, ...rest.toSorted(), ...LAST];
}

/** The manifests as they ship, with each component and overlay, and with every two of them. */
export async function renderSamples(root: string, kubectl: string): Promise<readonly Sample<Objects>[]> {
  const some = await listComponents(root);
  const pairs = some.flatMap((one, index) => some.slice(index + 1).map((other) => [one, other]));
  const ways: readonly (readonly string[])[] = [
    [],
    ...[...some, ...OVERLAYS].map((one) => [one]),
    ...pairs,
    ...OVERLAYS.flatMap((overlay) => some.map((one) => [overlay, one])),
  ];
  const possible = ways.filter((on) => !EXCLUSIVE.every((name) => on.includes(name)));
  const waiting = [...possible.entries()];
  const results: Sample<Objects>[] = [];
  await Promise.all(
    Array.from({ length: AT_ONCE }, async () => {
      for (let next = waiting.shift(); next !== undefined; next = waiting.shift()) {
        const [index, on] = next;
        results[index] = { on: new Set(on), value: await renderWith(root, kubectl, on) };
      }
    }),
  );
  return results;
}

/** What the kustomization with these components and overlays renders. */
export async function renderWith(root: string, kubectl: string, on: readonly string[]): Promise<Objects> {
  // Kustomizations refer to others by relative paths only.
  const folder = await mkdtemp(join(root, '.chart.'));
  try {
    const overlay = on.find((name) => OVERLAYS.includes(name));
    const others = new Set(on.filter((name) => name !== overlay && !LAST.includes(name)));
    const last = LAST.filter((name) => on.includes(name));
    const wanted = new Set([...on.flatMap((name) => NEEDED[name] ?? []), ...others, ...last]);
    const kustomization = {
      resources: [`../deploy/${overlay === undefined ? 'webhook' : `overlays/webhook/${overlay}`}`],
      components: [...wanted].map((name) => `../deploy/webhook/components/${name}`),
    };
    await writeFile(join(folder, 'kustomization.yaml'), stringify(kustomization));
    const { stdout } = await execa(kubectl, ['kustomize', folder], { env: { GOGC: 'off' } });
    return parseObjects(stdout);
  } finally {
    await rm(folder, { recursive: true });
  }
}

/** By kind and name; no two namespaces have the same ones. */
export function parseObjects(text: string): Objects {
  const all = parseDocuments(text).map((document) => objectSchema.parse(document));
  return Object.fromEntries(all.map((one) => [`${one.kind}/${one.metadata.name}`, one]));
}

/** Returns the first sentence of a component's description. */
export async function readPurpose(root: string, component: string): Promise<string> {
  const file = join(root, 'deploy/webhook/components', component, 'kustomization.yaml');
  const text = await readFile(file, 'utf8');
  const [, comment = ''] = /^((?:#.*\n)+)/.exec(text) ?? [];
  const words = comment.replaceAll(/^# ?/gm, '').replaceAll(/\s+/g, ' ');
  const [, sentence] = /^(.+?\.)(?: |$)/.exec(words) ?? [];
  if (sentence === undefined) throw new Error(`${file} does not begin with what it is for`);
  return sentence;
}
