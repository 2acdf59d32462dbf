import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { Metrics } from '../../../../src/telemetry/metrics.ts';
import { createInjectionWebhook } from '../../../../src/addons/injection/cluster/webhook.ts';
import {
  ApiError,
  type KubernetesObject,
  type ListOptions,
  type Resource,
} from '../../../../src/kubernetes/api/api.ts';
import { AUTO_MADE_LABELS } from '../../../../src/kubernetes/guards/auto-made.ts';
import { createLogger } from '../../../../src/telemetry/logger.ts';
import { FakeKubernetes } from '../../../fakes/fake-kubernetes.ts';
import { guardObject } from '../../../fakes/kubernetes-objects.ts';
import { applyPatch } from '../json-patch.ts';

const AT = { timeoutMs: 5_000, arrivedAtMs: 0 };
const FILE = { configMap: 'hello', mountPath: '/etc/config' };
const GUARD = guardObject({ spec: { inject: { files: [FILE] } } });
const HELLO = { kind: 'ConfigMap', metadata: { name: 'hello', namespace: 'default' } };
const POD = {
  metadata: {
    generateName: 'etcd-',
    labels: { app: 'etcd', 'etcd-guard.io/inject': 'enabled' },
  },
  spec: { containers: [{ name: 'etcd', image: 'etcd:test' }] },
};

function review(request: Readonly<Record<string, unknown>> = {}): unknown {
  return {
    apiVersion: 'admission.k8s.io/v1',
    kind: 'AdmissionReview',
    request: {
      uid: 'one',
      resource: { group: '', version: 'v1', resource: 'pods' },
      operation: 'CREATE',
      namespace: 'default',
      object: POD,
      ...request,
    },
  };
}

/** The answer's body, what the log says of the pod, and what was counted. */
async function sendReview(body: unknown, api: Pick<FakeKubernetes, 'get' | 'list'> = new FakeKubernetes(GUARD, HELLO)) {
  const told: unknown[] = [];
  const metrics = new Metrics('test');
  const write = (line: string): void => {
    const { pod, namespace, guard, err } = JSON.parse(line);
    told.push({ pod, namespace, guard, ...(err && { error: err.message }) });
  };
  const { handle } = createInjectionWebhook({
    api,
    metrics,
    log: createLogger('info', { write }),
    webhookConfiguration: 'etcd-guard',
  });
  const reply = await handle(body, AT);
  return { reply, told, counted: await listCounted(metrics) };
}

/** The outcomes that were counted, one as often as it was. */
async function listCounted(metrics: Metrics): Promise<readonly string[]> {
  const { body } = await metrics.renderExposition('');
  const series = body.matchAll(/^etcdguard_injections_total\{outcome="(\w+)"\} (\d+)$/gm);
  return [...series].flatMap(([, outcome, times]) => Array(Number(times)).fill(outcome));
}

function decodePatch(reply: { readonly body: unknown }): unknown {
  const text = JSON.stringify(reply.body);
  const [, patch = ''] = /"patch":"([^"]*)"/.exec(text) ?? [];
  return JSON.parse(Buffer.from(patch, 'base64').toString());
}

function allowedReply(warnings?: readonly string[]): unknown {
  return {
    status: 200,
    body: {
      apiVersion: 'admission.k8s.io/v1',
      kind: 'AdmissionReview',
      response: { uid: 'one', allowed: true, ...(warnings && { warnings }) },
    },
  };
}

describe('a pod that opts in to injection', () => {
  test('is allowed with a JSON Patch when only the request names its namespace', async () => {
    const { reply, told, counted } = await sendReview(review());
    expect(reply).toEqual({
      status: 200,
      body: {
        apiVersion: 'admission.k8s.io/v1',
        kind: 'AdmissionReview',
        response: {
          uid: 'one',
          allowed: true,
          auditAnnotations: { guard: 'default/etcd' },
          patchType: 'JSONPatch',
          patch: expect.any(String),
        },
      },
    });
    expect(applyPatch(POD, decodePatch(reply))).toMatchObject({
      metadata: { labels: { 'etcd-guard.io/injected': 'true' } },
      spec: { volumes: [{ name: 'etcd-guard-hello' }] },
    });
    expect(told).toEqual([{ pod: 'etcd-*', namespace: 'default', guard: 'default/etcd' }]);
    expect(counted).toEqual(['injected']);
  });

  test('is injected by a user’s EtcdGuard that has seen no quorum, beside an auto-made one that has', async () => {
    const made = guardObject({ name: 'made', status: { voters: 3 } });
    const api = new FakeKubernetes(GUARD, HELLO, {
      ...made,
      metadata: { ...made.metadata, labels: AUTO_MADE_LABELS },
    });
    expect((await sendReview(review(), api)).counted).toEqual(['injected']);
  });

  test('gets no patch a second time', async () => {
    const { reply } = await sendReview(review());
    const object = applyPatch(POD, decodePatch(reply));
    const second = await sendReview(review({ object }));
    expect(second.reply).toMatchObject({ body: { response: { allowed: true } } });
    expect(JSON.stringify(second.reply)).not.toMatch(/patch|warnings/);
    expect(second.counted).toEqual(['unchanged']);
  });

  test('has EtcdGuards listed in its own namespace, with a timeout', async () => {
    const asked: unknown[] = [];
    class Api extends FakeKubernetes {
      override list<T extends KubernetesObject>(resource: Resource<T>, options: ListOptions<T>, timeoutMs: number) {
        asked.push({ namespace: resource.namespace, timeoutMs });
        return super.list(resource, options, timeoutMs);
      }
    }
    const { reply } = await sendReview(review({ namespace: 'other' }), new Api(GUARD));
    expect(asked).toEqual([{ namespace: 'other', timeoutMs: 2_000 }]);
    const why = 'no EtcdGuard in namespace other selects this pod.';
    expect(reply).toEqual(allowedReply([`Nothing is injected: ${why}`]));
  });

  test('gets a warning when its ConfigMap is missing, which is still mounted', async () => {
    const elsewhere = { kind: 'ConfigMap', metadata: { name: 'hello', namespace: 'other' } };
    const { reply, counted } = await sendReview(review(), new FakeKubernetes(GUARD, elsewhere));
    expect(counted).toEqual(['incomplete']);
    expect(reply).toMatchObject({
      body: {
        response: {
          allowed: true,
          warnings: ['ConfigMap default/hello does not exist: /etc/config is empty until it does.'],
        },
      },
    });
    expect(decodePatch(reply)).toHaveLength(3);
  });

  test('gets a warning with the cause when its ConfigMap can’t be read', async () => {
    const api = new FakeKubernetes(GUARD);
    api.fault = ({ plural }) =>
      plural === 'configmaps' ? new ApiError('forbidden', 'missing permission "get"') : null;
    const { reply } = await sendReview(review(), api);
    expect(reply).toMatchObject({
      body: {
        response: {
          warnings: ['It is not known whether ConfigMap default/hello exists: missing permission "get"'],
        },
      },
    });
    expect(decodePatch(reply)).toHaveLength(3);
  });

  test('gets a warning when it already has a volume of that name', async () => {
    const volumes = [{ name: 'etcd-guard-hello', emptyDir: {} }];
    const object = { ...POD, spec: { ...POD.spec, volumes } };
    const { reply } = await sendReview(review({ object }));
    expect(reply).toMatchObject({
      body: {
        response: {
          warnings: [
            'EtcdGuard default/etcd: the pod already has another volume etcd-guard-hello: ConfigMap hello is not mounted.',
          ],
        },
      },
    });
    expect(JSON.stringify(reply)).not.toContain('patch');
  });

  const broken = { files: [{ configMap: 'hello', mountPath: 'etc' }] };
  test.each([
    [
      'no EtcdGuard',
      [guardObject({ spec: { selector: { matchLabels: { app: 'other' } } } })],
      'no EtcdGuard in namespace default selects this pod.',
    ],
    [
      'an EtcdGuard that is being deleted',
      [{ ...GUARD, metadata: { ...GUARD.metadata, deletionTimestamp: '2026-03-04T05:06:07Z' } }],
      'no EtcdGuard in namespace default selects this pod.',
    ],
    ['two EtcdGuards', [GUARD, guardObject({ name: 'other' })], 'several EtcdGuards select this pod: etcd, other.'],
    ['an EtcdGuard without inject', [guardObject()], 'EtcdGuard default/etcd has no spec.inject.'],
    [
      'an invalid EtcdGuard beside one that selects nothing',
      [
        guardObject({ spec: { inject: broken } }),
        guardObject({ name: 'nobodys', spec: { selector: { matchLabels: {} } } }),
      ],
      'EtcdGuard default/etcd is not valid: spec.inject.files[0].mountPath: must be an absolute path without colons, . or .. segments, or a trailing slash (found "etc").',
    ],
    [
      'an EtcdGuard with an invalid selector',
      [guardObject({ spec: { selector: 'app=etcd' } })],
      'EtcdGuard default/etcd is not valid: spec.selector: must be object (found "app=etcd").',
    ],
  ])('is allowed unchanged, with a warning, when it has %s', async (_what, guards, why) => {
    const { reply, told, counted } = await sendReview(review(), new FakeKubernetes(...guards));
    expect(reply).toEqual(allowedReply([`Nothing is injected: ${why}`]));
    expect(told).toEqual([{ pod: 'etcd-*', namespace: 'default', guard: null }]);
    expect(counted).toEqual(['incomplete']);
  });

  test.each([
    [new ApiError('timeout', "can't reach the API server"), "can't reach the API server"],
    [new TypeError('x is undefined'), 'etcd-guard failed, and its log has the cause'],
  ])('is allowed unchanged when etcd-guard fails: %s', async (failure, why) => {
    const fail = (): Promise<never> => Promise.reject(failure);
    const { reply, told, counted } = await sendReview(review(), { list: fail, get: fail });
    expect(reply).toEqual(allowedReply([`Nothing is injected: ${why}`]));
    expect(told).toEqual([{ pod: 'etcd-*', namespace: 'default', error: failure.message }]);
    expect(counted).toEqual(['failed']);
  });
});

describe('any other request', () => {
  const { labels } = POD.metadata;
  test.each([
    ['a pod without the label', { object: { ...POD, metadata: { labels: { app: 'etcd' } } } }],
    [
      'a label of another value',
      { object: { ...POD, metadata: { labels: { ...labels, 'etcd-guard.io/inject': 'true' } } } },
    ],
    [
      'a mirror pod',
      {
        object: {
          ...POD,
          metadata: { labels, annotations: { 'kubernetes.io/config.mirror': 'x' } },
        },
      },
    ],
    ['an update', { operation: 'UPDATE' }],
    ['a deletion', { operation: 'DELETE', object: null, oldObject: POD }],
    ['an eviction', { subResource: 'eviction' }],
    ['another resource', { resource: { group: 'apps', version: 'v1', resource: 'pods' } }],
    ['no object', { object: null }],
  ])('is allowed without any API call: %s', async (_what, request) => {
    const api = new FakeKubernetes(GUARD);
    const { reply, told } = await sendReview(review(request), api);
    expect(reply).toEqual(allowedReply());
    expect(api.calls).toEqual([]);
    expect(told).toEqual([]);
  });

  test('is a bad request when the review has no request', async () => {
    const { reply } = await sendReview({ kind: 'AdmissionReview' });
    expect(reply).toEqual({ status: 400, body: { error: 'the review has no request' } });
  });

  test('is answered and never refused, whatever its shape', async () => {
    const hostile = fc.anything({ withBigInt: false });
    await fc.assert(
      fc.asyncProperty(hostile, hostile, async (spec, metadata) => {
        const object = { metadata: { labels, ...Object(metadata) }, spec };
        const { reply } = await sendReview(review({ object }));
        expect(reply).toMatchObject({ status: 200, body: { response: { allowed: true } } });
      }),
    );
  });
});
