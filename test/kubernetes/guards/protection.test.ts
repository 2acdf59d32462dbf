import { describe, expect, test } from 'vitest';
import {
  discoverWebhookScope,
  LOOKS_LIKE_ETCD,
  filtersForEtcdPods,
  parseWebhookScope,
  readWebhookScope,
  findNamespaceGap,
} from '../../../src/kubernetes/guards/protection.ts';
import { ApiError, type KubernetesObject } from '../../../src/kubernetes/api/api.ts';
import { webhookObject } from '../../fakes/kubernetes-objects.ts';

const CONSEQUENCE = 'so the API server does not ask etcd-guard about its pods';

function configuration(content: object): KubernetesObject {
  return { metadata: { name: 'etcd-guard', uid: 'u', resourceVersion: '1' }, ...content };
}

function failWith(code: ApiError['code']) {
  return () => Promise.reject(new ApiError(code, code));
}

function explainUnprotected(namespaceSelector: unknown, labels: Record<string, string>): string | null {
  const { webhooks } = webhookObject(namespaceSelector);
  const scope = parseWebhookScope(configuration({ webhooks }), 'etcd-guard');
  return findNamespaceGap(scope, { name: 'shop', labels })?.message ?? null;
}

const { webhooks: shipped } = webhookObject();
const asShipped = shipped[0]?.namespaceSelector;

describe('a namespace', () => {
  test.each([
    [{ 'etcd-guard.io/protect': 'enabled' }, null],
    [
      { team: 'db' },
      `namespace shop is not labelled etcd-guard.io/protect=enabled, ${CONSEQUENCE}: kubectl label namespace shop etcd-guard.io/protect=enabled`,
    ],
    [
      { 'etcd-guard.io/protect': 'Enabled' },
      `namespace shop is not labelled etcd-guard.io/protect=enabled, ${CONSEQUENCE}: kubectl label namespace shop --overwrite etcd-guard.io/protect=enabled`,
    ],
    [
      { 'etcd-guard.io/protect': 'enabled', 'kubernetes.io/metadata.name': 'etcd-guard' },
      `namespace shop is excluded by the webhook's namespaceSelector, ${CONSEQUENCE}`,
    ],
  ])('with the labels %j, under the shipped webhook, has the gap: %s', (labels, message) => {
    expect(explainUnprotected(asShipped, labels)).toBe(message);
  });

  test("that is etcd-guard's own is told of the uninstall, even if the webhooks can't be read", async () => {
    const forbidden = { get: () => Promise.reject(new ApiError('forbidden', 'no')) };
    const scope = await readWebhookScope(forbidden, 'etcd-guard');
    const gap = findNamespaceGap(scope, { name: 'etcd-guard', labels: { 'etcd-guard.io/protect': 'enabled' } });
    expect(gap?.message).toMatch(/Uninstalling etcd-guard also deletes the namespace etcd-guard/);
    expect(gap?.message).not.toContain('kubectl label');
  });

  test.each([
    [undefined, {}, null],
    [{}, {}, null],
    [{ matchLabels: { a: 'b' } }, { a: 'b' }, null],
    [
      { matchLabels: { a: 'b' }, matchExpressions: [{ key: 'c', operator: 'Exists' }] },
      {},
      `namespace shop is not labelled a=b, c=enabled, ${CONSEQUENCE}: kubectl label namespace shop a=b c=enabled`,
    ],
    [
      { matchExpressions: [{ key: 'c', operator: 'DoesNotExist' }] },
      { c: 'd' },
      `namespace shop is excluded because of its label c, ${CONSEQUENCE}: kubectl label namespace shop c-`,
    ],
  ])('under the selector %j, with the labels %j, has the gap: %s', (selector, labels, message) => {
    expect(explainUnprotected(selector ?? {}, labels)).toBe(message);
  });

  test('is reported as WebhookNotRegistered when no webhook covers pod deletions', () => {
    const update = { apiGroups: [''], operations: ['UPDATE'], resources: ['pods'] };
    const others = configuration({ webhooks: [{ name: 'x.etcd-guard.io', rules: [update] }] });
    for (const object of [null, others]) {
      const found = findNamespaceGap(parseWebhookScope(object, 'mine'), {
        name: 'shop',
        labels: {},
      });
      expect(found?.reason).toBe('WebhookNotRegistered');
      expect(found?.message).toContain('there is no ValidatingWebhookConfiguration mine for deletions of pods');
    }
  });

  test('is judged by the default label when the webhook configuration is malformed', () => {
    const odd = configuration({ webhooks: [{ name: 'x', namespaceSelector: { matchLabel: 1 } }] });
    const found = findNamespaceGap(parseWebhookScope(odd, 'mine'), { name: 'shop', labels: {} });
    expect(found?.message).toContain('is not labelled etcd-guard.io/protect=enabled');
    for (const value of ['enabled', 'auto']) {
      const labels = { 'etcd-guard.io/protect': value };
      expect(findNamespaceGap(parseWebhookScope(odd, 'mine'), { name: 'shop', labels })).toBeNull();
    }
  });

  test('has its pods filtered for signs of etcd when its webhook has that match condition', () => {
    const { webhooks } = webhookObject({ matchLabels: { a: 'b' } });
    const matchConditions = [{ name: LOOKS_LIKE_ETCD, expression: 'true' }];
    const both = [...shipped.map((one) => ({ ...one, matchConditions })), ...webhooks];
    const scope = parseWebhookScope(configuration({ webhooks: both }), 'etcd-guard');
    const isFiltered = (labels: Record<string, string>) => filtersForEtcdPods(scope, { name: 'shop', labels });
    expect(isFiltered({ 'etcd-guard.io/protect': 'enabled' })).toBe(true);
    expect(isFiltered({ a: 'b' })).toBe(false);
    expect(isFiltered({ 'etcd-guard.io/protect': 'enabled', a: 'b' })).toBe(false);
  });

  test('is covered by a webhook of etcd-guard in a configuration of any name', async () => {
    const metadata = { name: 'mine', uid: 'u', resourceVersion: '1' };
    const contents = [{}, { webhooks: [{ name: 'pods.example.org' }] }, webhookObject()];
    const all = contents.map((content) => ({ ...configuration(content), metadata }));
    const { webhooks } = await discoverWebhookScope({
      list: async ({ parse }) => all.map(parse),
      get: failWith('timeout'),
    });
    expect(webhooks.map(({ namespaceSelector }) => namespaceSelector)).toEqual([asShipped]);
  });

  test.each([
    ['is gone', async () => null, 'WebhookNotRegistered'],
    [
      'selects other namespaces',
      async () => configuration({ webhooks: webhookObject({ matchLabels: { a: 'b' } }).webhooks }),
      'NamespaceNotLabelled',
    ],
    ['may not be read either', failWith('forbidden'), undefined],
    ['times out', failWith('timeout'), undefined],
  ])('is judged by the standard configuration when listing is forbidden and that one %s', async (_, read, reason) => {
    const scope = await discoverWebhookScope({
      list: failWith('forbidden'),
      get: ({ parse }) => read().then((object) => object && parse(object)),
    });
    const labels = { 'etcd-guard.io/protect': 'enabled' };
    expect(findNamespaceGap(scope, { name: 'shop', labels })?.reason).toBe(reason);
  });

  // ExclusiveLocks are asked about deletions of pods too, and guard none.
  test.each([
    [{ service: { path: '/validate' } }, true],
    [{ service: { path: '/lock' } }, false],
    [{ url: 'https://10.0.0.1:8443/validate' }, true],
    [{ url: 'https://10.0.0.1:8443/lock' }, false],
    [{ url: 'https://gateway.example/etcd-guard/lock/' }, false],
    // A proxy that renames paths: the configuration's name tells.
    [{ url: 'https://gateway.example/hooks/4711' }, true],
    [{ url: 'not a URL' }, true],
  ])('is covered by a webhook at %j: %s', (clientConfig, asked) => {
    const webhooks = shipped.map((webhook) => ({ ...webhook, clientConfig }));
    const scope = parseWebhookScope(configuration({ webhooks }), 'etcd-guard');
    const selectors = scope.webhooks.map(({ namespaceSelector }) => namespaceSelector);
    expect(selectors).toStrictEqual(asked ? [asShipped] : []);
  });
});
