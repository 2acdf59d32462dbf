import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { AutoProtectController } from '../../../src/discovery/auto/controller.ts';
import { isAutoMade } from '../../../src/kubernetes/guards/auto-made.ts';
import { getDataOnlyCause } from '../../../src/kubernetes/guards/etcd-access.ts';
import { createLogger } from '../../../src/telemetry/logger.ts';
import { toRecord } from '../../../src/text/json.ts';
import { FakeKubernetes } from '../../fakes/fake-kubernetes.ts';
import { listStored, readObjects } from '../../stored/fixtures.ts';

describe.each(listStored('EtcdGuard').filter(({ object }) => 'labels' in object.metadata))(
  'the EtcdGuard that auto-protect of $release has made',
  ({ release, name, object }) => {
    test('still follows its StatefulSet, and keeps its marks, its owners and its policy', async () => {
      vi.useFakeTimers();
      const api = new FakeKubernetes(...readObjects(release, 'objects.yaml'), ...readObjects(release, 'workload.yaml'));
      const namespace = api.at('Namespace', object.metadata.namespace ?? '');
      const controller = new AutoProtectController({
        api,
        log: createLogger('error', { write: () => undefined }),
        testConnection: () => Promise.resolve({ kind: 'inconclusive', message: '' }),
        recordEvent: () => undefined,
        mayWrite: () => true,
        readsAllSecrets: false,
        limit: 100,
        deletionProtection: true,
      });
      onTestFinished(() => {
        controller.stop();
        vi.useRealTimers();
      });
      await vi.advanceTimersByTimeAsync(5_000);

      const guard = api.at('EtcdGuard', name);
      expect(isAutoMade(guard.metadata)).toBe(true);
      expect(api.at('Namespace', namespace.metadata.name)).toEqual(namespace);
      expect(guard.metadata).toMatchObject({ uid: object.metadata.uid, labels: object.metadata['labels'] });
      expect(guard.metadata.ownerReferences).toEqual(
        expect.arrayContaining(Object.values(Object(object.metadata['ownerReferences']))),
      );
      expect(readDiscovered(guard.metadata)).toMatchObject(readDiscovered(object.metadata));
      const { handOff: _handOff, ...policy } = toRecord(toRecord(object['spec'])['policy']);
      const handOff = ['Evictions', 'Controllers', 'group:system:serviceaccounts'];
      expect(guard['spec']).toMatchObject({
        ...toRecord(object['spec']),
        policy: { ...policy, handOff, deletionProtection: true },
      });
    });
  },
);

test.each([
  ['0.11.0', 'NeedsSecrets'],
  ['0.12.0-cause', 'UnknownPassword'],
])('the data-only EtcdGuard of %s has the cause %s', (release, cause) => {
  const objects = readObjects(release, 'objects.yaml');
  const api = new FakeKubernetes(...objects);
  const guards = objects.filter(({ kind }) => kind === 'EtcdGuard');
  expect(guards.map(({ metadata }) => getDataOnlyCause(api.at('EtcdGuard', metadata.name)))).toContain(cause);
});

function readDiscovered(metadata: object): object {
  return JSON.parse(String(toRecord(toRecord(metadata)['annotations'])['etcd-guard.io/discovered']));
}
