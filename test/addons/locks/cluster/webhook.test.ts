import { describe, expect, test } from 'vitest';
import { serveLocks } from '../../../../src/addons/locks/cluster/webhook.ts';
import { ApiError, type KubernetesObject } from '../../../../src/kubernetes/api/api.ts';
import { createLogger } from '../../../../src/telemetry/logger.ts';
import { Metrics } from '../../../../src/telemetry/metrics.ts';
import { FakeKubernetes } from '../../../fakes/fake-kubernetes.ts';
import { RED_POD, request } from '../world.ts';
import { lockObject } from './lock-objects.ts';

const POD = { kind: 'Pod', metadata: { ...RED_POD.metadata, namespace: 'default' } };
const REASON = 'restoring from snapshot';
const AT = { timeoutMs: 10_000, arrivedAtMs: 0 };

function review(changes: Readonly<Record<string, unknown>> = {}): unknown {
  return {
    apiVersion: 'admission.k8s.io/v1',
    kind: 'AdmissionReview',
    request: request(changes),
  };
}

function handler(locks: readonly KubernetesObject[] = [lockObject({ reason: REASON })]) {
  const api = new FakeKubernetes(POD, ...locks);
  const told = { reads: Array<string>(), judged: Array<string>(), failed: Array<string>() };
  const write = (line: string): void => {
    const { reason, err } = JSON.parse(line);
    if (err === undefined) told.judged.push(reason);
    else told.failed.push(err.message);
  };
  const { handle, close } = serveLocks({
    mode: 'enforce',
    api,
    metrics: new Metrics('test'),
    log: createLogger('debug', { write }),
    recordEvent: () => undefined,
  });
  const answer = async (body: unknown) => {
    const reply = await handle(body, AT);
    told.reads = api.calls.map(({ plural, name, cached }) => `${plural}/${cached ? '*' : name}`);
    await close();
    return reply;
  };
  return { handle: answer, told, api };
}

describe('a change under a lock', () => {
  test('is refused with the message, the reason and the audit annotations', async () => {
    const { handle, told } = handler();
    expect(await handle(review())).toEqual({
      status: 200,
      body: {
        apiVersion: 'admission.k8s.io/v1',
        kind: 'AdmissionReview',
        response: {
          uid: 'u-1',
          allowed: false,
          status: {
            status: 'Failure',
            message:
              'denied by ExclusiveLock default/lockred (aura=red): only ServiceAccount default/jonny-op may UPDATE pods here; restoring from snapshot\nNext: ask whoever set the lock.\nOverride (ends the lock for everybody):\n  kubectl delete exclusivelock lockred -n default\nReason: Locked',
            reason: 'Forbidden',
            code: 403,
            details: { causes: [{ reason: 'Locked' }] },
          },
          auditAnnotations: { decision: 'deny', reason: 'Locked', lock: 'default/lockred' },
        },
      },
    });
    expect(told).toEqual({
      reads: ['exclusivelocks/*', 'exclusivelocks/lockred'],
      judged: ['Locked'],
      failed: [],
    });
  });

  test.each([
    ['is being deleted', lockObject({}, { deletionTimestamp: '2026-05-01T12:00:00Z' }), true],
    ['has no selector', lockObject({ selector: {} }), true],
    ['is in another namespace', lockObject({}, { namespace: 'shop' }), true],
    ['is partly invalid', lockObject({ enforcement: 'Audit' }), false],
  ])('gets the expected answer from a lock that %s', async (_what, lock, allowed) => {
    expect(await handler([lock]).handle(review())).toMatchObject({
      body: { response: { allowed } },
    });
  });

  test('is refused with 403 for an eviction too, since a retry would not help', async () => {
    const { handle, told } = handler();
    const eviction = review({
      operation: 'CREATE',
      subResource: 'eviction',
      oldObject: null,
      object: { metadata: { name: 'my-pod' } },
    });
    expect(await handle(eviction)).toMatchObject({
      body: { response: { allowed: false, status: { code: 403 } } },
    });
    expect(told.reads).toEqual(['exclusivelocks/*', 'pods/my-pod', 'exclusivelocks/lockred']);
  });

  test('is left to the API server when the object does not exist', async () => {
    const { handle } = handler();
    const scale = review({ name: 'other', subResource: 'scale', oldObject: {}, object: {} });
    expect(await handle(scale)).toMatchObject({ body: { response: { allowed: true } } });
  });

  test('has its object read only when a lock could apply to it', async () => {
    const { handle, told } = handler([lockObject({ resources: ['secrets'] })]);
    expect(await handle(review({ subResource: 'scale' }))).toMatchObject({
      body: { response: { allowed: true } },
    });
    expect(told.reads).toEqual(['exclusivelocks/*']);
  });

  test('is allowed without any read when a kubelet updates a status', async () => {
    const { handle, told } = handler();
    const userInfo = { username: 'system:node:a', groups: ['system:nodes'] };
    expect(await handle(review({ subResource: 'status', userInfo }))).toMatchObject({
      body: { response: { allowed: true } },
    });
    expect(told).toEqual({ reads: [], judged: ['Essential'], failed: [] });
  });

  test('is allowed with a warning under enforcement: Warn', async () => {
    const { handle } = handler([lockObject({ enforcement: 'Warn' })]);
    expect(await handle(review())).toMatchObject({
      body: {
        response: {
          allowed: true,
          warnings: [expect.stringMatching(/^would be denied by ExclusiveLock default\/lockred/)],
        },
      },
    });
  });
});

describe('a change of a lock itself', () => {
  const resource = { group: 'etcd-guard.io', version: 'v1alpha1', resource: 'exclusivelocks' };
  const selector = { matchLabels: { aura: 'red' } };
  const spec = { selector, until: '1970-01-01T00:00:00Z' };
  const written = { metadata: { name: 'lockred' }, spec };
  const advice = 'spec.until has passed: the lock has no effect';

  test.each(['CREATE', 'UPDATE'])('gets warnings about the lock: %s', async (operation) => {
    const { handle } = handler([]);
    expect(await handle(review({ operation, resource, object: written }))).toMatchObject({
      body: { response: { allowed: true, warnings: [advice] } },
    });
  });

  test.each([
    ['its deletion', { operation: 'DELETE', resource, object: null, oldObject: written }],
    ['its status', { subResource: 'status', resource, object: written }],
    ['another resource', { object: written }],
  ])('gets no warnings for %s', async (_what, changes) => {
    const { handle } = handler([]);
    const answer = await handle(review(changes));
    expect(answer).toMatchObject({ body: { response: { uid: 'u-1', allowed: true } } });
    expect(JSON.stringify(answer)).not.toContain(advice);
  });
});

describe('a change that can’t be judged', () => {
  test.each([
    ['timeout', 'Next: retry once the API server answers.'],
    ['forbidden', 'Next: give etcd-guard that permission and retry'],
    ['not-found', 'Next: install the CustomResourceDefinition of ExclusiveLock'],
  ] as const)('is refused, with what could not be read: %s', async (code, helps) => {
    const { handle, told, api } = handler();
    api.fault = () => new ApiError(code, 'it went wrong');
    const message: unknown = expect.stringMatching(`ExclusiveLocks .*default: it went wrong\\. ${helps}`);
    expect(await handle(review())).toMatchObject({
      body: { response: { allowed: false, status: { code: 500, message } } },
    });
    expect(told.failed).toHaveLength(1);
  });

  test('is refused without quoting an internal error', async () => {
    const { handle, api } = handler();
    api.hold = () => Promise.reject(new TypeError('secret of the house'));
    const answer = await handle(review());
    expect(answer).toMatchObject({ body: { response: { allowed: false, status: { code: 500 } } } });
    expect(JSON.stringify(answer)).not.toContain('secret of the house');
  });

  test.each([null, [], 'x', 7, {}, { request: {} }, { request: { uid: 7 } }])(
    'is a bad request when it has no uid: %j',
    async (body) => {
      const { handle, told } = handler();
      expect(await handle(body)).toMatchObject({ status: 400 });
      expect(told).toEqual({ reads: [], judged: [], failed: [expect.any(String)] });
    },
  );
});

describe('cached locks', () => {
  const BLUE = lockObject({ selector: { matchLabels: { aura: 'blue' } } });

  test.each([
    ['none', [], [lockObject()], 'NotLocked', []],
    ['one that selects other objects', [BLUE], [BLUE], 'NotLocked', []],
    ['one that applies', [lockObject()], [lockObject()], 'Locked', ['exclusivelocks/lockred']],
    ['one that has been deleted since', [lockObject()], [], 'NotLocked', ['exclusivelocks/lockred']],
    ['one that selects other objects by now', [lockObject()], [BLUE], 'NotLocked', ['exclusivelocks/lockred']],
  ])('are read live only when they apply: %s', async (_, known, now, reason, reads) => {
    const { handle, told, api } = handler(known);
    api.stallCache();
    for (const { metadata } of known) api.remove('ExclusiveLock', metadata.name);
    for (const lock of now) api.put(lock);
    await handle(review());
    expect(told).toEqual({ reads: ['exclusivelocks/*', ...reads], judged: [reason], failed: [] });
  });
});
