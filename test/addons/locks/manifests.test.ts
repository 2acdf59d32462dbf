import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { z } from 'zod';
import { parseConfig } from '../../../src/cli/options.ts';
import { DEFAULT_RESOURCES } from '../../../src/addons/locks/cluster/schema.ts';
import { parseWebhookScope } from '../../../src/kubernetes/guards/protection.ts';
import { findEnforcementGap } from '../../../src/addons/locks/cluster/status.ts';
import { lock } from './world.ts';
import { DEPLOY, readKustomization, findOnly, readOwnObjects } from '../../deploy/manifests.ts';

const COMPONENT = 'webhook/components/exclusive-locks';
const objects = readOwnObjects(readKustomization(COMPONENT));
const configuration = findOnly(objects, 'ValidatingWebhookConfiguration');

const webhookSchema = z.looseObject({
  name: z.string(),
  clientConfig: z.object({
    service: z.object({
      name: z.string(),
      namespace: z.string(),
      path: z.string(),
      port: z.number(),
    }),
  }),
  rules: z.array(z.looseObject({ resources: z.array(z.string()), scope: z.string() })),
  failurePolicy: z.string(),
  timeoutSeconds: z.number(),
  sideEffects: z.string(),
  matchPolicy: z.string(),
});
const [locks, status] = z.tuple([webhookSchema, webhookSchema]).parse(configuration['webhooks']);

const ruleSchema = z.object({
  apiGroups: z.array(z.string()),
  resources: z.array(z.string()),
  resourceNames: z.array(z.string()).optional(),
  verbs: z.array(z.string()),
});

function listPermissions(name: string) {
  return z.array(ruleSchema).parse(findOnly(objects, 'ClusterRole', name)['rules']);
}

describe('the component exclusive-locks', () => {
  test('sets a flag that etcd-guard knows, and that can’t be combined with --guards', () => {
    const patch: unknown = parse(readFileSync(join(DEPLOY, COMPONENT, 'exclusive-locks.yaml'), 'utf8'));
    const [, { value }] = z.tuple([z.object({ op: z.literal('test') }), z.object({ value: z.string() })]).parse(patch);
    expect(parseConfig(['serve', value])).toMatchObject({ optionalFeatures: ['exclusive-locks'] });
    expect(parseConfig(['serve'])).toMatchObject({ optionalFeatures: [] });
    expect(parseConfig(['serve', '--guards=guards.yaml', value])).toMatchObject({
      command: 'invalid',
      problems: ["--guards and --exclusive-locks can't be used together"],
    });
  });

  test('sends every operation on the default resources, EtcdGuards and locks to the webhook', () => {
    const own = ['etcdguards.etcd-guard.io', 'exclusivelocks.etcd-guard.io'];
    const all = lock({
      operations: ['CREATE', 'UPDATE', 'DELETE'],
      resources: [...DEFAULT_RESOURCES, ...own],
    });
    const scope = parseWebhookScope(JSON.parse(JSON.stringify(configuration)), 'etcd-guard-locks', 'locks');
    const labels = { 'etcd-guard.io/lock': 'enabled' };
    expect(findEnforcementGap(scope, all, labels)).toBeNull();
    expect(findEnforcementGap(scope, all, {})).toMatchObject({ reason: 'NamespaceNotLabelled' });
    const guards = { ...labels, 'kubernetes.io/metadata.name': 'etcd-guard' };
    expect(findEnforcementGap(scope, all, guards)).toMatchObject({
      reason: 'NamespaceNotLabelled',
    });
  });

  test('fails closed, except for status updates', () => {
    const service = { name: 'etcd-guard', namespace: 'etcd-guard', path: '/lock', port: 443 };
    const common = {
      clientConfig: { service },
      sideEffects: 'NoneOnDryRun',
      matchPolicy: 'Equivalent',
    };
    expect(locks).toMatchObject({ ...common, failurePolicy: 'Fail', timeoutSeconds: 10 });
    expect(status).toMatchObject({ ...common, failurePolicy: 'Ignore' });
    const resources = (of: typeof locks): readonly string[] => of.rules.flatMap((rule) => rule.resources);
    expect(resources(locks).filter((name) => name.endsWith('/status'))).toEqual([]);
    expect(resources(status).filter((name) => !name.endsWith('/status'))).toEqual([]);
    // The guard writes these itself, and must not wait for itself.
    expect(resources(status)).not.toContain('etcdguards/status');
    for (const { scope } of [...locks.rules, ...status.rules]) expect(scope).toBe('Namespaced');
  });

  test('grants no permission on Secrets or on other webhook configurations', () => {
    const rights = listPermissions('etcd-guard-locks');
    expect(rights.flatMap(({ resources }) => resources)).not.toContain('secrets');
    const writing = rights.filter(({ verbs }) => verbs.some((verb) => !['get', 'list', 'watch'].includes(verb)));
    expect(writing.map(({ resources, verbs }) => [resources, verbs])).toEqual([
      [['exclusivelocks/status'], ['update']],
    ]);
    expect(listPermissions('etcd-guard-locks-webhook')).toEqual([
      {
        apiGroups: ['admissionregistration.k8s.io'],
        resources: ['validatingwebhookconfigurations'],
        resourceNames: [configuration.metadata.name],
        verbs: ['get', 'list', 'watch', 'patch'],
      },
    ]);
  });
});
