import { expect, test } from 'vitest';
import { Backoff } from '../../../src/discovery/auto/backoff.ts';
import { NOT_TESTED } from '../../../src/discovery/connection-check.ts';
import { LabelBackoff } from '../../../src/discovery/auto/label-backoff.ts';
import { QuorumPolicy } from '../../../src/discovery/auto/quorum-policy.ts';
import { reconcile } from '../../../src/discovery/auto/reconcile.ts';
import { parseGuard } from '../../../src/kubernetes/guards/guard-resource.ts';
import { CONTEXT, ignore } from '../../faults/guarded-stateful-set.ts';
import { LockedEtcd } from './locked-etcd.ts';

const GUARD_COUNT = 100;

/** Returns the guard with a getter for `spec.suspend`. Only a parser of the whole spec reads that field of the object. */
function withParseCounter<Guard extends { readonly spec?: unknown }>(guard: Guard, onRead: () => void): Guard {
  return { ...guard, spec: Object.defineProperty({ ...Object(guard.spec) }, 'suspend', { get: onRead }) };
}

test('a reconcile parses each of 100 data-only EtcdGuards in a namespace once', async () => {
  const site = new LockedEtcd();
  site.stop();
  for (let at = 0; at < GUARD_COUNT; at += 1) site.install({ name: `etcd${at}`, replicas: 1 });
  const { api } = site;
  const context = {
    ...CONTEXT,
    api,
    testConnection: () => Promise.resolve(NOT_TESTED),
    recordEvent: ignore,
    readsAllSecrets: false,
    deletionProtection: true,
    limit: GUARD_COUNT,
    backoff: new Backoff(),
    labelBackoff: new LabelBackoff(),
    quorumPolicy: new QuorumPolicy(),
  };
  await reconcile('default', context);

  let reads = 0;
  const countRead = () => void (reads += 1);
  parseGuard(withParseCounter(api.at('EtcdGuard', 'etcd0'), countRead));
  const readsPerParse = reads;
  reads = 0;
  const list = api.list.bind(api);
  api.list = async (resource, ...rest) => {
    const objects = await list(resource, ...rest);
    return resource.plural === 'etcdguards' ? objects.map((guard) => withParseCounter(guard, countRead)) : objects;
  };
  const { findings } = await reconcile('default', context);
  expect(findings.filter(({ access }) => access === 'none')).toHaveLength(GUARD_COUNT);
  expect(reads / readsPerParse).toBe(GUARD_COUNT);
});
