import { describe, expect, test } from 'vitest';
import type { CertificateLocation } from '../../../src/serve/certificates/context.ts';
import { ApiError } from '../../../src/kubernetes/api/api.ts';
import { certificateWithoutSubject } from '../../webhook/server/without-subject.ts';
import {
  listBundles,
  CONFIGURATION,
  configuration,
  OUR_SERVICE,
  OURS,
  POLL_MS,
  SETTLE_MS,
  webhook,
  World,
} from './world.ts';

const LOCKS = 'etcd-guard-locks';
const place: Partial<CertificateLocation> = {
  addOnConfigurations: [{ kind: 'ValidatingWebhookConfiguration', name: LOCKS, ifMissing: 'no lock is asked about' }],
};
const OF_LOCKS = {
  ...configuration(webhook('locks.etcd-guard.io', OUR_SERVICE), webhook('status.locks.etcd-guard.io', OUR_SERVICE)),
  metadata: { name: LOCKS },
};
const MISSING = `there is no ValidatingWebhookConfiguration ${LOCKS}: no lock is asked about until there is`;

describe('a second webhook configuration', () => {
  test('gets the same caBundle as the first', async () => {
    const world = new World(OURS, OF_LOCKS);
    await world.addReplica({ place }).runFor(SETTLE_MS);
    const [bundle = ''] = world.bundles;
    expect(bundle).toContain('BEGIN CERTIFICATE');
    expect(listBundles(world.api.find(CONFIGURATION, LOCKS))).toEqual([bundle, bundle]);
  });

  test('that is created later gets the caBundle at the next poll', async () => {
    const world = new World(OURS);
    const replica = world.addReplica({ place });
    await replica.runFor(SETTLE_MS);
    expect(replica.listWarnings()).toEqual([MISSING]);
    world.api.put(OF_LOCKS);
    await replica.runFor(POLL_MS);
    const [bundle] = world.bundles;
    expect(listBundles(world.api.find(CONFIGURATION, LOCKS))).toEqual([bundle, bundle]);
    expect(replica.served).toHaveLength(1);
  });

  test('gets its caBundle while the first is missing', async () => {
    const world = new World(OF_LOCKS);
    const replica = world.addReplica({ place });
    await replica.runFor(SETTLE_MS);
    const [bundle = ''] = listBundles(world.api.find(CONFIGURATION, LOCKS));
    expect(bundle).toContain('BEGIN CERTIFICATE');
    expect(replica.served).toHaveLength(1);
  });

  test("that can't be patched does not keep the first from working", async () => {
    const world = new World(OURS, OF_LOCKS);
    world.api.fault = ({ verb, name }) =>
      verb === 'patch' && name === LOCKS ? new ApiError('forbidden', 'not allowed') : null;
    const replica = world.addReplica({ place });
    await replica.runFor(2 * SETTLE_MS);
    expect(replica.served).toHaveLength(1);
    expect(replica.listWarnings()).toContain('not allowed');
    expect(world.bundles[0]).toContain('BEGIN CERTIFICATE');
    expect(listBundles(world.api.find(CONFIGURATION, LOCKS))).toEqual(['', '']);
  });

  test('is not read unless it is configured', async () => {
    const world = new World(OURS, OF_LOCKS);
    await world.addReplica().runFor(SETTLE_MS);
    expect(world.api.calls.filter(({ name }) => name === LOCKS)).toEqual([]);
  });
});

test('a caBundle with a certificate that has no subject is replaced like any other', async () => {
  const world = new World(OURS);
  world.putBundles((await certificateWithoutSubject('etcd-guard.etcd-guard.svc')).cert);
  const replica = world.addReplica();
  await replica.runFor(SETTLE_MS);
  expect(replica.served).toHaveLength(1);
  expect(world.bundles).toEqual([world.stored['ca.crt']]);
});
