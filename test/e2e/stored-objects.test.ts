import { afterAll, beforeAll, expect, test } from 'vitest';
import { readManifest } from '../harness/guard/crd-fields.ts';
import { waitForCrds } from '../harness/kubernetes/crds.ts';
import { startKubeApiserver, type KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import { listStored } from '../stored/fixtures.ts';

const GROUP = '/apis/etcd-guard.io/v1alpha1';

let api: KubeApiserver;

beforeAll(async () => {
  api = await startKubeApiserver();
  await api.apply(readManifest('10-crd.yaml'), readManifest('components/exclusive-locks/crd.yaml'));
  await waitForCrds(api);
});

afterAll(async () => {
  await api?.stop();
});

test.each([...listStored('EtcdGuard'), ...listStored('ExclusiveLock')])(
  "today's CRD accepts the $object.kind $name of $release, and prunes nothing",
  async ({ release, name, object: { apiVersion, kind, spec, status } }) => {
    const path = `${GROUP}/namespaces/default/${kind.toLowerCase()}s`;
    const created = await api.admin.create(path, { apiVersion, kind, metadata: { name: `${name}-${release}` }, spec });
    const written = await api.admin.request('PUT', `${path}/${created.metadata.name}/status`, { ...created, status });
    // A newer field may have a default.
    expect(written.spec).toMatchObject(Object(spec));
    expect(written.status).toEqual(status);
  },
);
