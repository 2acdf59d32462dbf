// Shows that the tests, and with them the uninstall, leave the cluster as they found it.
import assert from 'node:assert/strict';
import type { Cluster } from '../driver/cluster.ts';
import { QUIET, run } from '../driver/programs.ts';
import { waitUntil } from '../driver/wait.ts';

/** Objects of these kinds come and go by themselves. */
const TRANSIENT = /^(events|leases|componentstatuses|certificatesigningrequests)(\.|$)|\.metrics\.k8s\.io$/;

const OWN_OBJECTS = [
  'api/v1/namespaces/etcd',
  'api/v1/namespaces/etcd-guard',
  'api/v1/namespaces/e2e-injection',
  'apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/etcd-guard',
];

/** The tests delete these objects at the end, so they must not be somebody else's. */
export async function requireUnusedCluster(cluster: Cluster): Promise<void> {
  const found = await Promise.all(OWN_OBJECTS.map((path) => cluster.find(`/${path}`)));
  const used = OWN_OBJECTS.filter((_, index) => found[index]).map((path) => path.split('/').slice(-2).join('/'));
  if (used.length > 0) throw new Error(`this test needs a throwaway cluster, but this one has ${used.join(', ')}`);
}

/** Lists every object by kind, namespace and name. */
export async function takeInventory(): Promise<ReadonlySet<string>> {
  const resources = await run('kubectl', ['api-resources', '--verbs=list', '-o', 'name'], QUIET);
  const types = resources.split('\n').filter((type) => !TRANSIENT.test(type));
  const columns = 'custom-columns=K:.kind,N:.metadata.namespace,M:.metadata.name';
  const table = await run('kubectl', ['get', types.join(','), '-A', '--no-headers', '-o', columns], QUIET);
  assert.ok(table, 'the cluster has no objects');
  return new Set(table.split('\n').map((line) => line.replaceAll(/ +/g, ' ')));
}

export async function awaitNothingLeft(before: ReadonlySet<string>): Promise<void> {
  const isClean = async (): Promise<boolean> => {
    const left = [...(await takeInventory())].filter((object) => !before.has(object));
    assert.ok(left.length === 0, `still there: ${left.join(', ')}`);
    return true;
  };
  await waitUntil('nothing is left', isClean, { intervalMs: 2_000 });
}
