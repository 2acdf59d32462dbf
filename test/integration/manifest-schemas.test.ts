import { readFileSync } from 'node:fs';
import { cp, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { stringify } from 'yaml';
import { DEPLOY, listKustomizations, parseObjects, render, type Manifest } from '../deploy/manifests.ts';
import { findFaults } from '../deploy/schemas.ts';
import { findCurrentKubectl } from '../harness/programs/current-kubectl.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';

const kubectl = await findCurrentKubectl();
const readText = (file: string): string => readFileSync(join(DEPLOY, file), 'utf8');

describe('the schema check of the deploy folder', () => {
  /** Each object that any kustomization renders, once; overlays have many in common. */
  let objects: readonly Manifest[];
  let definitions: readonly Manifest[];
  let directory: TemporaryDirectory;

  beforeAll(async () => {
    directory = await createTemporaryDirectory('rendered');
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

  /** Renders a folder in the copy of deploy/. A component is rendered together with its base. */
  async function renderHere(path: string): Promise<readonly Manifest[]> {
    const found = listKustomizations().find((one) => one.path === path);
    if (found?.kind === 'Kustomization') return render(kubectl, join(directory.path, 'deploy', path));
    const base = path.startsWith('etcd') ? 'etcd' : 'webhook';
    const both = { resources: [`deploy/${base}`], components: [`deploy/${path}`] };
    await writeFile(join(directory.path, 'kustomization.yaml'), stringify(both));
    return render(kubectl, directory.path);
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
    ]) {
      expect(kinds).toContain(kind);
    }
    expect(JSON.stringify(objects)).toContain('"matchConditions":[{"expression":');
  });

  test('catches misspelt fields, and wrong and missing values', async () => {
    const wrongly: readonly (readonly [string, Readonly<Record<string, unknown>>])[] = [
      ['Deployment', { spec: { replicas: '2' } }],
      ['ValidatingWebhookConfiguration', { webhooks: [{ failurePolicy: 'Fial' }] }],
      ['NetworkPolicy', { spec: { policyTypes: ['Inress'] } }],
      ['Certificate', { spec: { secretName: 'one', issuerRef: {} } }],
      ['PodMonitor', { spec: { selector: {}, podMetricsEndpoints: [{ interval: 15 }] } }],
      ['EtcdGuard', { spec: { selector: {}, members: { port: '2379' } } }],
      ['EtcdGuard', { spec: { selector: {}, policy: { leader: 'HandOver' } } }],
      ['EtcdGuard', {}],
      ['EtcdGard', { apiVersion: 'etcd-guard.io/v1alpha1' }],
      ['EtcdGuard', { spec: { selector: {}, polciy: {} } }],
      ['Service', { spec: { ports: [{ port: 443, tragetPort: 8443 }] } }],
      ['PodMonitor', { spec: { selector: {}, podMetricsEndpoints: [{ shceme: 'https' }] } }],
    ];
    const all = wrongly.map(([kind, parts]) => {
      const found: Partial<Manifest> = objects.find((one) => one.kind === kind) ?? { kind };
      const { spec: _spec, ...rest } = found;
      return { ...rest, ...parts };
    });
    // The type of a CRD leaves nested schemas open.
    all.push(JSON.parse(JSON.stringify(definitions[0]).replace('"items":{', '"items":{"tpye":"string",')));
    const faults = await findFaults(all, definitions);
    expect([...faults.keys()].toSorted((one, other) => one - other)).toEqual([...all.keys()]);
  });
});
