import { evaluate } from '@marcbachmann/cel-js';
import * as fc from 'fast-check';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { z } from 'zod';
import { parseChange } from '../../../src/addons/locks/change.ts';
import { ESSENTIAL_REQUESTS, isEssential } from '../../../src/addons/locks/essential.ts';
import { DEPLOY } from '../../deploy/manifests.ts';
import { request } from './world.ts';
import { countCases } from '../../fuzz/random.ts';

const webhookSchema = z.object({ matchConditions: z.array(z.object({ name: z.string(), expression: z.string() })) });
const [{ matchConditions: conditions }] = z
  .object({ webhooks: z.tuple([webhookSchema], z.unknown()) })
  .parse(parse(readFileSync(join(DEPLOY, 'webhook/components/exclusive-locks/webhook.yaml'), 'utf8'))).webhooks;

const SYSTEM = 'system:serviceaccount:kube-system:';
const CONTROLLERS = [
  'pod-garbage-collector',
  'generic-garbage-collector',
  'namespace-controller',
  'persistent-volume-binder',
  'statefulset-controller',
  'kube-scheduler',
].map((name) => `${SYSTEM}${name}`);

const user = fc.oneof(
  fc.constantFrom(...CONTROLLERS, 'system:kube-controller-manager', 'system:kube-scheduler', 'alice'),
  fc.constant('system:node:a'),
);
const metadata = fc.record(
  {
    name: fc.constant('one'),
    labels: fc.constantFrom({}, { aura: 'red' }, { aura: 'blue' }),
    deletionTimestamp: fc.constant('2030-01-01T00:00:00Z'),
    ownerReferences: fc.constant([{ kind: 'ReplicaSet', name: 'web' }]),
  },
  { requiredKeys: ['name'] },
);

/** A request as the API server shows it to its conditions, and to the guard. */
const requests = fc
  .record({
    operation: fc.constantFrom('CREATE', 'UPDATE', 'DELETE'),
    resource: fc.constantFrom('pods', 'configmaps', 'persistentvolumeclaims'),
    username: user,
    groups: fc.constantFrom(['system:nodes'], ['system:authenticated']),
    subResource: fc.constantFrom('', '', 'resize'),
    before: metadata,
    after: metadata,
  })
  .map(({ operation, resource, username, groups, subResource, before, after }) =>
    request({
      operation,
      resource: { group: '', version: 'v1', resource },
      // It leaves out what is empty.
      ...(subResource !== '' && { subResource }),
      userInfo: { username, groups },
      oldObject: operation === 'CREATE' ? null : { metadata: before },
      object: operation === 'DELETE' ? null : { metadata: after },
    }),
  );

test('the match conditions skip only requests that no lock would refuse', () => {
  const passed = new Set<string>();
  fc.assert(
    fc.property(requests, (one) => {
      const change = parseChange('u-1', one);
      if (change === null || change.before === 'unread') throw new Error('a change is needed');
      const { before } = change;
      const { oldObject, object } = one;
      for (const { name, expression } of conditions) {
        if (evaluate(expression, { request: one, oldObject, object }) === true) continue;
        passed.add(name);
        expect(isEssential({ ...change, before })).toBe(true);
      }
    }),
    { numRuns: countCases(3_000) },
  );
  expect([...passed].toSorted()).toEqual(conditions.map(({ name }) => name).toSorted());
  const known = new Set(ESSENTIAL_REQUESTS.map(({ id }) => id));
  expect(conditions.filter(({ name }) => !known.has(name))).toEqual([]);
});

test.each(['system:kube-scheduler', `${SYSTEM}kube-scheduler`])(
  '%s can choose the node of a PVC while etcd-guard is down',
  (username) => {
    const claim = { metadata: { name: 'data' } };
    const resource = { group: '', version: 'v1', resource: 'persistentvolumeclaims' };
    const update = { operation: 'UPDATE', resource, userInfo: { username, groups: [] } };
    const variables = { request: update, oldObject: claim, object: claim };
    expect(conditions.map(({ expression }) => evaluate(expression, variables))).toContain(false);
  },
);
