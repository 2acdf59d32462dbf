import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { SETTINGS_BY_DISTRIBUTION } from '../../src/discovery/init/distributions.ts';
import { buildWebhookInstallPatches } from '../../src/discovery/init/stand-ins.ts';
import { DEPLOY, findOnly, renderTogether } from '../deploy/manifests.ts';
import { findCurrentKubectl } from '../harness/programs/current-kubectl.ts';
import { parseDeployment, parseNamespace } from '../../src/objects/kinds.ts';

const PLANE = {
  distribution: 'kubeadm',
  nodes: ['a', 'b', 'c'],
  settings: SETTINGS_BY_DISTRIBUTION.kubeadm,
  addresses: {},
  obstacles: [],
} as const;

test.each([
  ['.', []],
  ['webhook', ['webhook/components/control-plane']],
  ...readdirSync(join(DEPLOY, 'overlays/webhook')).map((name) => [`overlays/webhook/${name}`, []] as const),
] as const)('%s with the components %j selects Linux nodes', async (base, components) => {
  const objects = await renderTogether(await findCurrentKubectl(), [base], components);
  expect(findOnly(objects, 'Deployment').spec).toMatchObject({
    template: { spec: { nodeSelector: { 'kubernetes.io/os': 'linux' } } },
  });
});

test('the component control-plane changes the installation in the same way as init', async () => {
  const kubectl = await findCurrentKubectl();
  const rendered = await renderTogether(kubectl, ['webhook'], ['webhook/components/control-plane']);
  const before = await renderTogether(kubectl, ['webhook'], []);
  const buildApplied = (kind: string) => {
    const object = findOnly(before, kind, 'etcd-guard');
    const annotation = JSON.stringify(object);
    const annotations = { 'kubectl.kubernetes.io/last-applied-configuration': annotation };
    return { ...object, metadata: { ...object.metadata, annotations } };
  };
  const live = {
    namespace: parseNamespace(buildApplied('Namespace')),
    deployment: parseDeployment(buildApplied('Deployment')),
  };
  const printed = buildWebhookInstallPatches(PLANE, live);
  expect(printed).toEqual([
    findOnly(rendered, 'Namespace', 'etcd-guard'),
    findOnly(rendered, 'Deployment', 'etcd-guard'),
  ]);
});
