import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { ApiError, type KubernetesObject } from '../../../../src/kubernetes/api/api.ts';
import { buildFalseCondition } from '../../../../src/kubernetes/api/metav1.ts';
import { parseLock } from '../../../../src/addons/locks/cluster/resource.ts';
import { readWebhookScope, parseWebhookScope } from '../../../../src/kubernetes/guards/protection.ts';
import { buildLockStatus, findEnforcementGap, type LockFindings } from '../../../../src/addons/locks/cluster/status.ts';
import type { Mode } from '../../../../src/webhook/admission/mode.ts';
import { FakeKubernetes } from '../../../fakes/fake-kubernetes.ts';
import { readManifest } from '../../../harness/guard/crd-fields.ts';
import { lockObject } from './lock-objects.ts';

const NOW = Date.parse('2026-05-01T12:00:00Z');
const LABELLED = { 'etcd-guard.io/lock': 'enabled', 'kubernetes.io/metadata.name': 'default' };

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['Date'], now: NOW });
});
afterEach(() => {
  vi.useRealTimers();
});

/** As shipped. */
const shipped = parseWebhookScope(
  JSON.parse(JSON.stringify(readManifest('components/exclusive-locks/webhook.yaml'))),
  'etcd-guard-locks',
  'locks',
);

function buildStatus(
  spec: Readonly<Record<string, unknown>> = {},
  found: Partial<LockFindings> = {},
  object: KubernetesObject = lockObject(spec),
  mode: Mode = 'enforce',
) {
  return buildLockStatus(
    {
      parsedLock: parseLock(object),
      enforcementGap: null,
      unknownResources: [],
      matched: 2,
      uncountedResources: [],
      ...found,
    },
    mode,
  );
}

function describeStatus(
  spec: Readonly<Record<string, unknown>> = {},
  found: Partial<LockFindings> = {},
): readonly string[] {
  const { conditions = [] } = buildStatus(spec, found);
  return conditions.map(({ type, status: is, reason }) => `${type} ${is} ${reason}`);
}

function getReason(
  spec: Readonly<Record<string, unknown>>,
  labels: Readonly<Record<string, string>> = LABELLED,
  scope = shipped,
): string | null {
  const { enforceable } = parseLock(lockObject(spec));
  if (enforceable === null) throw new Error('a lock that holds is needed');
  const found = findEnforcementGap(scope, enforceable, labels);
  return found === null ? null : `${found.reason}: ${found.message}`;
}

describe('the status of a lock', () => {
  test('says that all is well, and keeps what others write', () => {
    const lastDenied = { time: '2026-05-01T11:00:00Z', user: 'a', resource: 'pods', name: 'x' };
    const object = { ...lockObject(), status: { denials: 4, lastDenied } };
    expect(buildStatus({}, {}, object)).toMatchObject({
      observedGeneration: 3,
      matched: 2,
      exclusive: 'ServiceAccount default/jonny-op',
      denials: 4,
      lastDenied,
    });
    expect(buildStatus()).not.toHaveProperty('reason');
    expect(describeStatus()).toEqual(['Accepted True Accepted', 'InForce True Enforced', 'Counted True Counted']);
  });

  test('has the time at which a condition changed, not that of the last check', () => {
    const then = '2026-04-01T12:00:00Z';
    const condition = {
      type: 'InForce',
      status: 'True',
      lastTransitionTime: then,
      reason: 'Warns',
      message: '',
    };
    const object = { ...lockObject(), status: { conditions: [condition] } };
    const { conditions = [] } = buildStatus({}, {}, object);
    expect(conditions.map(({ lastTransitionTime }) => lastTransitionTime)).toEqual([
      new Date(NOW).toISOString(),
      then,
      new Date(NOW).toISOString(),
    ]);
  });

  test.each([
    [
      'a selector that can’t match',
      {
        selector: {
          matchExpressions: [
            { key: 'a', operator: 'Exists' },
            { key: 'a', operator: 'DoesNotExist' },
          ],
        },
      },
      {},
      'ImpossibleSelector',
      ['Accepted False ImpossibleSelector', 'InForce False InvalidSpec'],
    ],
    [
      'an invalid field',
      { enforcement: 'Audit' },
      {},
      'InvalidSpec',
      ['Accepted False InvalidSpec', 'InForce True Enforced'],
    ],
    [
      'a lock that has expired',
      { until: '2026-05-01T12:00:00Z' },
      {},
      'Expired',
      ['Accepted True Accepted', 'InForce False Expired'],
    ],
    [
      'a lock that only warns and has not expired yet',
      { until: '2026-05-01T12:00:01Z', enforcement: 'Warn' },
      {},
      undefined,
      ['Accepted True Accepted', 'InForce True Warns'],
    ],
    [
      'a namespace without the label',
      {},
      { enforcementGap: buildFalseCondition('NamespaceNotLabelled', 'm') },
      'NamespaceNotLabelled',
      ['Accepted True Accepted', 'InForce False NamespaceNotLabelled'],
    ],
    [
      'a resource that is not served',
      {},
      { unknownResources: ['gizmos'] },
      'UnknownResource',
      ['Accepted False UnknownResource', 'InForce True Enforced'],
    ],
  ] as const)('reports %s', (_what, spec, found, reason, conditions) => {
    expect(describeStatus(spec, found).slice(0, 2)).toEqual(conditions);
    expect(buildStatus(spec, found).reason).toBe(reason);
  });

  test('reports uncounted resources in a condition, without setting the reason', () => {
    const found = buildStatus({}, { uncountedResources: ['secrets (no permission to list them)'] });
    expect(found.reason).toBeUndefined();
    expect(found.conditions?.[2]).toMatchObject({
      status: 'False',
      reason: 'NotCounted',
      message: 'matched leaves out secrets (no permission to list them); these are locked, too',
    });
  });

  test('calls uncounted resources locked only when they are', () => {
    const uncountedResources = ['secrets (no permission to list them)'];
    const buildCountedStatus = (reason: string) =>
      buildStatus({}, { uncountedResources, enforcementGap: buildFalseCondition(reason, 'm') }).conditions?.[2]
        ?.message;
    expect(buildCountedStatus('NamespaceNotLabelled')).toBe('matched leaves out secrets (no permission to list them)');
    expect(buildCountedStatus('ResourceNotAsked')).toMatch(/; these are locked, too$/);
  });

  test('lists the exclusive actors', () => {
    const exclusive = [
      { kind: 'ServiceAccount', name: 'op', namespace: 'shop' },
      { kind: 'Group', name: 'ops:etcd' },
    ];
    expect(buildStatus({ exclusive }).exclusive).toBe('ServiceAccount shop/op, Group ops:etcd');
    expect(buildStatus({ exclusive: [] }).exclusive).toBe('nobody');
  });
});

describe('whether a lock is enforced', () => {
  test('is enforced for all default resources, EtcdGuards and ExclusiveLocks', () => {
    expect(getReason({})).toBeNull();
    const all = ['CREATE', 'UPDATE', 'DELETE'];
    const own = ['etcdguards.etcd-guard.io', 'exclusivelocks.etcd-guard.io'];
    expect(getReason({ operations: all, resources: own })).toBeNull();
  });

  test.each([
    [
      {},
      'namespace default is not labelled etcd-guard.io/lock=enabled, so the lock has no effect there: kubectl label namespace default etcd-guard.io/lock=enabled',
    ],
    [
      { 'etcd-guard.io/lock': 'off' },
      'namespace default is not labelled etcd-guard.io/lock=enabled, so the lock has no effect there: kubectl label namespace default --overwrite etcd-guard.io/lock=enabled',
    ],
    [
      { ...LABELLED, 'kubernetes.io/metadata.name': 'etcd-guard' },
      "namespace default is excluded by the webhook's namespaceSelector, so the lock has no effect there",
    ],
  ])('is not enforced in a namespace labelled %j', (labels, message) => {
    expect(getReason({}, labels)).toBe(`NamespaceNotLabelled: ${message}`);
  });

  test('is not enforced for a resource that no webhook rule names', () => {
    expect(getReason({ resources: ['pods', 'leases.coordination.k8s.io'] })).toMatch(
      /^ResourceNotAsked: .* do not name leases\.coordination\.k8s\.io, so/,
    );
    expect(getReason({ resources: ['jobs.batch'] })).toMatch(/^ResourceNotAsked/);
  });

  test('is not enforced without a webhook configuration', () => {
    expect(getReason({}, LABELLED, parseWebhookScope(null, 'etcd-guard-locks', 'locks'))).toMatch(
      /^WebhookNotRegistered: there is no ValidatingWebhookConfiguration etcd-guard-locks/,
    );
  });

  test('reports no gap when the webhook configuration may not be read', async () => {
    const api = new FakeKubernetes();
    api.fault = () => new ApiError('forbidden', 'no');
    expect(getReason({}, {}, await readWebhookScope(api, 'etcd-guard-locks', 'locks'))).toBeNull();
  });

  test('is not enforced by a webhook that points to /validate', () => {
    const rules = [{ apiGroups: ['*'], operations: ['*'], resources: ['*/*'] }];
    const buildWithWebhookPath = (path: string) => {
      const webhooks = [{ clientConfig: { url: `https://10.0.0.1:8443${path}` }, rules }];
      return getReason({}, {}, parseWebhookScope({ ...lockObject(), webhooks }, 'x', 'locks'));
    };
    expect(buildWithWebhookPath('/lock')).toBeNull();
    expect(buildWithWebhookPath('/validate')).toMatch(/^WebhookNotRegistered/);
  });

  test('is enforced by webhook rules with wildcards', () => {
    const webhooks = [{ rules: [{ apiGroups: ['*'], operations: ['*'], resources: ['*/*'] }] }];
    const scope = parseWebhookScope({ ...lockObject(), webhooks }, 'x', 'locks');
    expect(getReason({ resources: ['jobs.batch'] }, {}, scope)).toBeNull();
  });
});

test('in audit mode a lock claims to deny and lock nothing, but InForce stays True', () => {
  const status = buildStatus({}, { uncountedResources: ['secrets'] }, lockObject(), 'audit');
  expect(status.reason).toBe('AuditMode');
  expect(status.conditions).toContainEqual(expect.objectContaining({ type: 'InForce', status: 'True' }));
  expect(JSON.stringify(status)).not.toMatch(/Enforced|denied|locked/);
});
