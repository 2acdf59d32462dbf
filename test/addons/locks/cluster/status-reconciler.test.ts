import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { ApiError } from '../../../../src/kubernetes/api/api.ts';
import type { ResourceDiscovery, ServedResource } from '../../../../src/kubernetes/api/discovery.ts';
import { MatchCounter } from '../../../../src/addons/locks/cluster/match-counter.ts';
import { parseLock } from '../../../../src/addons/locks/cluster/resource.ts';
import { LockStatusReconciler } from '../../../../src/addons/locks/cluster/status-reconciler.ts';
import { FakeKubernetes } from '../../../fakes/fake-kubernetes.ts';
import { namespaceObject } from '../../../fakes/kubernetes-objects.ts';
import { readManifest } from '../../../harness/guard/crd-fields.ts';
import { until } from '../../../harness/processes/until.ts';
import { createLogger } from '../../../../src/telemetry/logger.ts';
import { lockObject, CONFIGURATION } from './lock-objects.ts';

const SERVED: Readonly<Record<string, readonly string[]>> = {
  '': ['pods', 'configmaps', 'secrets', 'persistentvolumeclaims', 'services'],
  apps: ['deployments', 'statefulsets'],
};

const discovery: ResourceDiscovery = {
  async listResources(group) {
    const names = SERVED[group];
    if (names === undefined) return null;
    return new Map(names.map((name): [string, ServedResource] => [name, { version: 'v1', kind: name }]));
  },
};

const POD = {
  kind: 'Pod',
  metadata: { name: 'my-pod', namespace: 'default', labels: { aura: 'red' } },
};

function webhook() {
  return JSON.parse(JSON.stringify(readManifest('components/exclusive-locks/webhook.yaml')));
}

async function count(spec: Readonly<Record<string, unknown>>, { api = new FakeKubernetes(POD), unheld = '' } = {}) {
  const { enforceable } = parseLock(lockObject(spec));
  if (enforceable === null) throw new Error('a lock that holds is needed');
  return new MatchCounter({ api, discovery }).count(enforceable, (name) => name !== unheld);
}

describe('counting the objects of a lock', () => {
  test('counts those that match, and names the resources that may not be listed', async () => {
    const api = new FakeKubernetes(POD, {
      ...POD,
      metadata: { ...POD.metadata, name: 'other', labels: {} },
    });
    api.fault = ({ plural }) => (plural === 'secrets' ? new ApiError('forbidden', 'missing permission') : null);
    expect(await count({}, { api })).toEqual({
      matched: 1,
      unknownResources: [],
      uncountedResources: ['secrets (no permission to list them)'],
    });
  });

  test('counts each resource once, however often it is named', async () => {
    const resources = ['pods', 'gizmos', 'pods', 'gizmos'];
    expect(await count({ resources })).toEqual({
      matched: 1,
      unknownResources: ['gizmos'],
      uncountedResources: [],
    });
  });

  test('leaves out resources that the lock does not apply to', async () => {
    const resources = ['pods', 'configmaps'];
    const found = { unknownResources: [], uncountedResources: [] };
    expect(await count({ resources })).toEqual({ matched: 1, ...found });
    expect(await count({ resources }, { unheld: 'pods' })).toEqual({ matched: 0, ...found });
  });

  test('reports resources that are not served, and suggests the likely name', async () => {
    const resources = ['pods', 'statefulsets', 'gizmos', 'gizmos.example.com'];
    expect(await count({ resources })).toEqual({
      matched: 1,
      unknownResources: ['statefulsets (is statefulsets.apps meant?)', 'gizmos', 'gizmos.example.com'],
      uncountedResources: [],
    });
  });
});

describe('the reconciler of lock statuses', () => {
  let api: FakeKubernetes;
  let reconciler: LockStatusReconciler;
  let mayWrite: boolean;
  let failed: string[];

  beforeEach(() => {
    vi.useFakeTimers({ toFake: ['Date'], now: Date.parse('2026-05-01T12:00:00Z') });
    mayWrite = true;
    failed = [];
    api = new FakeKubernetes(
      POD,
      lockObject(),
      namespaceObject('default', { 'etcd-guard.io/lock': 'enabled' }),
      webhook(),
    );
    reconciler = new LockStatusReconciler({
      api,
      discovery,
      configurationRef: CONFIGURATION,
      isEnabled: true,
      mode: 'enforce',
      mayWrite: () => mayWrite,
      log: createLogger('warn', {
        write(line) {
          const { about, err } = JSON.parse(line);
          failed.push(`${about}: ${err.message}`);
        },
      }),
    });
  });
  afterEach(() => {
    reconciler.stop();
    vi.useRealTimers();
  });

  function readStatus(name = 'lockred') {
    return parseLock(api.at('ExclusiveLock', name)).status;
  }

  function readInForce(): string | undefined {
    return readStatus().conditions?.find(({ type }) => type === 'InForce')?.reason;
  }

  function countWrites(): number {
    return api.calls.filter(({ verb }) => verb === 'replace').length;
  }

  test('writes what it finds, once', async () => {
    reconciler.start();
    await until('a status is there', () => readStatus().matched === 1);
    expect(readStatus().conditions?.map(({ type, reason }) => [type, reason])).toEqual([
      ['Accepted', 'Accepted'],
      ['InForce', 'Enforced'],
      ['Counted', 'Counted'],
    ]);
    expect(countWrites()).toBe(1);
  });

  test('rewrites lastCheckTime only once it is old', async () => {
    reconciler.start();
    await until('a status is there', () => readStatus().lastCheckTime === '2026-05-01T12:00:00.000Z');
    for (const [lastCheckTime, written] of [
      ['2026-05-01T11:59:30.000Z', 1],
      ['2026-05-01T11:50:00.000Z', 2],
    ] as const) {
      reconciler.stop();
      api.change('ExclusiveLock', 'lockred', (object) => ({
        ...object,
        status: { ...Object(object['status']), lastCheckTime },
      }));
      const countReads = (): number => api.calls.filter(({ verb }) => verb === 'get').length;
      const before = countReads();
      reconciler.start();
      await until('it has been looked at', () => countReads() > before + 1);
      await until('it is written or not', () => countWrites() === written);
    }
    expect(readStatus().lastCheckTime).toBe('2026-05-01T12:00:00.000Z');
  });

  test('follows new locks and changed ones, and keeps what others have written', async () => {
    reconciler.start();
    await until('a status is there', () => readStatus().matched === 1);
    const [was] = [api.at('ExclusiveLock', 'lockred')];
    api.put({ ...was, status: { ...Object(was['status']), denials: 7, novelty: true } });
    api.put(lockObject({ selector: { matchLabels: { aura: 'blue' } } }, { name: 'blue' }));
    await until('the new one has one', () => readStatus('blue').matched === 0);
    api.change('ExclusiveLock', 'lockred', (object) => ({
      ...object,
      metadata: { ...object.metadata, generation: 4 },
      spec: { selector: { matchLabels: { aura: 'blue' } } },
    }));
    await until('the changed one too', () => readStatus().observedGeneration === 4);
    expect(api.at('ExclusiveLock', 'lockred')['status']).toMatchObject({
      matched: 0,
      denials: 7,
      novelty: true,
    });
  });

  test('notices within seconds that the webhook has been registered', async () => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
    api.remove('ValidatingWebhookConfiguration', 'etcd-guard-locks');
    reconciler.start();
    await vi.advanceTimersByTimeAsync(5_000);
    expect(readInForce()).toBe('WebhookNotRegistered');
    api.put(webhook());
    await vi.advanceTimersByTimeAsync(5_000);
    expect(readInForce()).toBe('Enforced');
    const countReads = () => api.calls.filter(({ plural }) => plural === 'validatingwebhookconfigurations').length;
    const before = countReads();
    await vi.advanceTimersByTimeAsync(20_000);
    expect(countReads()).toBe(before);
  });

  test('notices within seconds that the webhook’s rules cover the lock’s resources', async () => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
    api.change('ExclusiveLock', 'lockred', (object) => ({
      ...object,
      spec: { ...Object(object['spec']), resources: ['pods', 'services', 'leases'] },
    }));
    reconciler.start();
    await vi.advanceTimersByTimeAsync(5_000);
    expect(readInForce()).toBe('ResourceNotAsked');
    const rules = [{ apiGroups: ['*'], operations: ['*'], resources: ['*'] }];
    api.change('ValidatingWebhookConfiguration', 'etcd-guard-locks', (object) => ({
      ...object,
      webhooks: [{ name: 'locks.etcd-guard.io', rules }],
    }));
    await vi.advanceTimersByTimeAsync(5_000);
    expect(readInForce()).toBe('Enforced');
  });

  test('follows the labels of a lock’s namespace', async () => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
    reconciler.start();
    await vi.advanceTimersByTimeAsync(5_000);
    for (const [value, reason] of [
      ['off', 'NamespaceNotLabelled'],
      ['enabled', 'Enforced'],
    ] as const) {
      api.change('Namespace', 'default', (object) => ({
        ...object,
        metadata: { ...object.metadata, labels: { 'etcd-guard.io/lock': value } },
      }));
      await vi.advanceTimersByTimeAsync(2_500);
      expect(readInForce()).toBe(reason);
    }
  });

  test('writes nothing without the Lease', async () => {
    mayWrite = false;
    reconciler.start();
    await until('it has looked', () => api.calls.some(({ plural }) => plural === 'configmaps'));
    await until('it has asked for the namespace', () => api.calls.some(({ plural }) => plural === 'namespaces'));
    reconciler.stop();
    expect(countWrites()).toBe(0);
  });

  test('retries after a conflict, and reports what it can’t read', async () => {
    let times = 0;
    api.fault = ({ verb }) => {
      if (verb !== 'replace') return null;
      times += 1;
      return times === 1 ? new ApiError('conflict', 'somebody was faster') : null;
    };
    reconciler.start();
    await until('a status is there', () => readStatus().matched === 1);
    expect(failed).toEqual([]);
    api.fault = ({ plural }) => (plural === 'namespaces' ? new ApiError('unreachable', 'away') : null);
    api.put(lockObject({}, { name: 'second' }));
    await until('it is said', () => failed.length > 0);
    expect(failed).toEqual(['default/second: away']);
  });
});

test.each([
  ['not-found', []],
  ['forbidden', [expect.stringContaining("can't follow the ExclusiveLocks")]],
] as const)('while locks are disabled, only a missing CRD is no reason for a warning: %s', (code, expected) => {
  const api = new FakeKubernetes();
  api.watch = (_resource, _options, events) => {
    events.onFailed(new ApiError(code, 'no'));
    return { stop: () => undefined };
  };
  const warnings: string[] = [];
  const reconciler = new LockStatusReconciler({
    api,
    discovery,
    configurationRef: CONFIGURATION,
    isEnabled: false,
    mode: 'enforce',
    mayWrite: () => true,
    log: createLogger('warn', { write: (line) => void warnings.push(line) }),
  });
  reconciler.start();
  reconciler.stop();
  expect(warnings).toEqual(expected);
});
