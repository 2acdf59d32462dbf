import { readFileSync } from 'node:fs';
import { cp, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { z } from 'zod';
import { DEPLOY, listKustomizations, parseObjects, render, type Manifest } from '../deploy/manifests.ts';
import { findFaults, listMisspellings, misspellWord } from '../deploy/schemas.ts';
import { findCurrentKubectl } from '../harness/current-kubectl.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/reaper.ts';

const kubectl = await findCurrentKubectl();
const readText = (file: string): string => readFileSync(join(DEPLOY, file), 'utf8');

const operationsSchema = z.array(z.looseObject({ op: z.string(), path: z.string() }));

/** The fields of those operations of a JSON patch that have no value. */
const FIELDS_WITHOUT_VALUE: Readonly<Record<string, readonly string[]>> = {
  remove: ['op', 'path'],
  copy: ['from', 'op', 'path'],
  move: ['from', 'op', 'path'],
};

/** Components that change what others bring, with these. */
const ADDS_TO: Readonly<Record<string, readonly string[]>> = {
  'webhook/components/etcd-only': ['webhook/components/match-conditions'],
  'webhook/components/fail-for-etcd': ['webhook/components/match-conditions'],
  'webhook/components/auto-protect-deletion-protection': ['webhook/components/deletion-protection'],
  'webhook/components/exclusive-locks-conditions': ['webhook/components/exclusive-locks'],
};

/** A file below deploy with one mistake in it, and a kustomization that takes it. */
interface Mistake {
  readonly kustomization: string;
  readonly file: string;
  readonly text: string;
  readonly what: string;
}

/** Each field that kustomizations have, misspelt where it first occurs. */
const IN_KUSTOMIZATIONS: readonly Mistake[] = pickFirstOfEach(
  listKustomizations().flatMap(({ path, kind }) => {
    const file = join(path, 'kustomization.yaml');
    return listMisspellings(parse(readText(file))).map((one): readonly [string, Mistake] => [
      `${kind} ${one.path.replaceAll(/\d+/g, 'N')}`,
      {
        kustomization: path,
        file,
        text: stringify(one.document),
        what: `${file} ${one.path}`,
      },
    ]);
  }),
);

function pickFirstOfEach(entries: readonly (readonly [string, Mistake])[]): readonly Mistake[] {
  // Of several with one key a Map keeps the last.
  return [...new Map(entries.toReversed()).values()];
}

interface Patch {
  readonly kustomization: string;
  readonly file: string;
  readonly operations: z.infer<typeof operationsSchema>;
}

const PATCHES: readonly Patch[] = listKustomizations().flatMap(({ path, patches, patchesJson6902 }) =>
  [...patches, ...patchesJson6902].flatMap(({ path: name }) => {
    if (name === undefined) return [];
    const file = join(path, name);
    return { kustomization: path, file, operations: operationsSchema.parse(parse(readText(file))) };
  }),
);

/**
 * Each operation of each JSON patch, with the last name in its path misspelt. Labels have no schema: what
 * test/e2e/deploy.test.ts expects of them has to do.
 */
const IN_PATCHES: readonly Mistake[] = PATCHES.flatMap(({ kustomization, file, operations }) =>
  operations.flatMap((operation, index) => {
    if (operation.path.startsWith('/metadata/labels/')) return [];
    const path = operation.path.replace(/[A-Za-z]+(?=[-\d/]*$)/, misspellWord);
    const text = stringify(operations.with(index, { ...operation, path }));
    return { kustomization, file, text, what: `${file} ${path}` };
  }),
);

describe('the schema check of the deploy folder', () => {
  /** Each object that any kustomization renders, once; overlays have many in common. */
  let objects: readonly Manifest[];
  let definitions: readonly Manifest[];
  let directory: TemporaryDirectory;

  beforeAll(async () => {
    directory = await createTemporaryDirectory('misspelt');
    await cp(DEPLOY, join(directory.path, 'deploy'), { recursive: true });
    // These are applied by hand.
    const all = [...parseObjects(readText('etcd/components/tls/certificates.yaml'))];
    for (const { path } of listKustomizations()) all.push(...(await renderHere(path)));
    objects = [...new Map(all.map((object) => [JSON.stringify(object), object])).values()];
    definitions = parseObjects(readText('webhook/10-crd.yaml'));
  });

  afterAll(async () => {
    await directory.remove();
  });

  /** What the copy of deploy renders; a component with what it is for. */
  async function renderHere(path: string): Promise<readonly Manifest[]> {
    const found = listKustomizations().find((one) => one.path === path);
    if (found?.kind === 'Kustomization') return render(kubectl, join(directory.path, 'deploy', path));
    const base = path.startsWith('etcd') ? 'etcd' : 'webhook';
    const components = [...(ADDS_TO[path] ?? []), path].map((name) => `deploy/${name}`);
    const both = { resources: [`deploy/${base}`], components };
    await writeFile(join(directory.path, 'kustomization.yaml'), stringify(both));
    return render(kubectl, directory.path);
  }

  /** Mistakes that kustomize renders without a word, with what comes of each. */
  async function renderMistakes(mistakes: readonly Mistake[]): Promise<ReadonlyMap<string, readonly Manifest[]>> {
    const results = new Map<string, readonly Manifest[]>();
    for (const { kustomization, file, text, what } of mistakes) {
      const copy = join(directory.path, 'deploy', file);
      await writeFile(copy, text);
      try {
        results.set(what, await renderHere(kustomization));
      } catch {
        // That is its notice.
      } finally {
        await writeFile(copy, readText(file));
      }
    }
    return results;
  }

  test('finds no errors', async () => {
    const faults = await findFaults(objects, definitions);
    expect([...faults].map(([index, why]) => [objects[index]?.kind, why])).toEqual([]);
  });

  test('covers kinds and fields that the test API servers do not serve', () => {
    const kinds = new Set(objects.map(({ apiVersion, kind }) => `${apiVersion} ${kind}`));
    for (const kind of [
      'admissionregistration.k8s.io/v1 ValidatingAdmissionPolicy',
      'admissionregistration.k8s.io/v1 ValidatingAdmissionPolicyBinding',
      'cert-manager.io/v1 Certificate',
      'cert-manager.io/v1 Issuer',
      'etcd-guard.io/v1alpha1 EtcdGuard',
      'monitoring.coreos.com/v1 PodMonitor',
      'policy/v1 PodDisruptionBudget',
      'policy/v1beta1 PodDisruptionBudget',
    ]) {
      expect(kinds).toContain(kind);
    }
    expect(JSON.stringify(objects)).toContain('"matchConditions":[{"expression":');
  });

  test('catches a misspelling of any field', async () => {
    // Each field of each kind once, whichever object, entry of a list or property of a schema has it.
    const byField = new Map(
      objects.flatMap((object) =>
        listMisspellings(object).map(({ document, path }) => {
          const field = path.replaceAll(/(?<=\.)\d+\b|(?<=\.properties\.)[^.]+(?=\.)/g, '*');
          return [`${object.apiVersion} ${object.kind} ${field}`, document];
        }),
      ),
    );
    const faults = await findFaults([...byField.values()], definitions);
    expect(byField.size).toBeGreaterThan(600);
    expect([...byField.keys()].filter((_, index) => !faults.has(index))).toEqual([]);
  });

  test('catches wrong and missing values', async () => {
    const wrongly: readonly (readonly [string, Readonly<Record<string, unknown>>])[] = [
      ['Deployment', { spec: { replicas: '2' } }],
      ['ValidatingWebhookConfiguration', { webhooks: [{ failurePolicy: 'Fial' }] }],
      ['NetworkPolicy', { spec: { policyTypes: ['Inress'] } }],
      ['Certificate', { spec: { secretName: 'one', issuerRef: {} } }],
      ['PodMonitor', { spec: { selector: {}, podMetricsEndpoints: [{ interval: 15 }] } }],
      ['EtcdGuard', { spec: { selector: {}, members: { port: '2379' } } }],
      ['EtcdGuard', { spec: { selector: {}, policy: { leader: 'HandOver' } } }],
      ['EtcdGuard', {}],
      ['EtcdGard', {}],
    ];
    const all = wrongly.map(([kind, parts]) => {
      const found: Partial<Manifest> = objects.find((one) => one.kind === kind) ?? { kind };
      const { spec: _spec, ...rest } = found;
      return { ...rest, ...parts };
    });
    const faults = await findFaults(all, definitions);
    expect([...faults.keys()].toSorted((one, other) => one - other)).toEqual([...all.keys()]);
  });

  test('catches a misspelling of any kind of field in a kustomization', async () => {
    expect(IN_KUSTOMIZATIONS.length).toBeGreaterThan(20);
    expect([...(await renderMistakes(IN_KUSTOMIZATIONS)).keys()]).toEqual([]);
  });

  test.each(PATCHES)('$file has only complete operations, since one without its value is silently skipped', (patch) => {
    for (const operation of patch.operations) {
      const fields = FIELDS_WITHOUT_VALUE[operation.op] ?? ['op', 'path', 'value'];
      expect(Object.keys(operation).toSorted()).toEqual(fields);
    }
  });

  test('catches a patch that misses its field', async () => {
    expect(IN_PATCHES.length).toBeGreaterThan(25);
    const results = [...(await renderMistakes(IN_PATCHES))];
    const faultless = new Set(objects.map((object) => JSON.stringify(object)));
    const all = results
      .flatMap(([what, made]) => made.map((object) => ({ what, object })))
      .filter(({ object }) => !faultless.has(JSON.stringify(object)));
    const faults = await findFaults(
      all.map(({ object }) => object),
      definitions,
    );
    const noticed = new Set(all.filter((_, index) => faults.has(index)).map(({ what }) => what));
    expect(results.map(([what]) => what).filter((what) => !noticed.has(what))).toEqual([]);
  });
});
