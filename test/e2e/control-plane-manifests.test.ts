import { expect, it } from 'vitest';
import { SETTINGS_BY_DISTRIBUTION } from '../../src/addons/discovery/init/distributions.ts';
import { buildWebhookInstallPatches } from '../../src/addons/discovery/init/stand-ins.ts';
import { only, renderTogether } from '../deploy/manifests.ts';
import { currentKubectl } from '../harness/current-kubectl.ts';
import { parseDeployment, parseNamespace } from '../../src/objects/kinds.ts';

const PLANE = {
  distribution: 'kubeadm',
  nodes: ['a', 'b', 'c'],
  settings: SETTINGS_BY_DISTRIBUTION.kubeadm,
  addresses: {},
  obstacles: [],
} as const;

it('the component control-plane changes the installation in the same way as init', async () => {
  const kubectl = await currentKubectl();
  const rendered = await renderTogether(kubectl, ['webhook'], ['webhook/components/control-plane']);
  const before = await renderTogether(kubectl, ['webhook'], []);
  const applied = (kind: string) => {
    const object = only(before, kind, 'etcd-guard');
    const annotation = JSON.stringify(object);
    const annotations = { 'kubectl.kubernetes.io/last-applied-configuration': annotation };
    return { ...object, metadata: { ...object.metadata, annotations } };
  };
  const live = {
    namespace: parseNamespace(applied('Namespace')),
    deployment: parseDeployment(applied('Deployment')),
  };
  const printed = buildWebhookInstallPatches(PLANE, live);
  expect(printed).toEqual([
    only(rendered, 'Namespace', 'etcd-guard'),
    only(rendered, 'Deployment', 'etcd-guard'),
    only(rendered, 'NetworkPolicy', 'etcd-guard-control-plane'),
  ]);
});
