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
  SimulatedControlPlane,
} from './simulated-control-plane.ts';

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
    const controlPlane = new SimulatedControlPlane(OURS, OF_LOCKS);
    await controlPlane.addReplica({ place }).runFor(SETTLE_MS);
    const [bundle = ''] = controlPlane.bundles;
    expect(bundle).toContain('BEGIN CERTIFICATE');
    expect(listBundles(controlPlane.api.find(CONFIGURATION, LOCKS))).toEqual([bundle, bundle]);
  });

  test('that is created later gets the caBundle at the next poll', async () => {
    const controlPlane = new SimulatedControlPlane(OURS);
    const replica = controlPlane.addReplica({ place });
    await replica.runFor(SETTLE_MS);
    expect(replica.listWarnings()).toEqual([MISSING]);
    controlPlane.api.put(OF_LOCKS);
    await replica.runFor(POLL_MS);
    const [bundle] = controlPlane.bundles;
    expect(listBundles(controlPlane.api.find(CONFIGURATION, LOCKS))).toEqual([bundle, bundle]);
    expect(replica.served).toHaveLength(1);
  });

  test('gets its caBundle while the first is missing', async () => {
    const controlPlane = new SimulatedControlPlane(OF_LOCKS);
    const replica = controlPlane.addReplica({ place });
    await replica.runFor(SETTLE_MS);
    const [bundle = ''] = listBundles(controlPlane.api.find(CONFIGURATION, LOCKS));
    expect(bundle).toContain('BEGIN CERTIFICATE');
    expect(replica.served).toHaveLength(1);
  });

  test("that can't be patched does not keep the first from working", async () => {
    const controlPlane = new SimulatedControlPlane(OURS, OF_LOCKS);
    controlPlane.api.fault = ({ verb, name }) =>
      verb === 'patch' && name === LOCKS ? new ApiError('forbidden', 'not allowed') : null;
    const replica = controlPlane.addReplica({ place });
    await replica.runFor(2 * SETTLE_MS);
    expect(replica.served).toHaveLength(1);
    expect(replica.listWarnings()).toContain('not allowed');
    expect(controlPlane.bundles[0]).toContain('BEGIN CERTIFICATE');
    expect(listBundles(controlPlane.api.find(CONFIGURATION, LOCKS))).toEqual(['', '']);
  });

  test('is not read unless it is configured', async () => {
    const controlPlane = new SimulatedControlPlane(OURS, OF_LOCKS);
    await controlPlane.addReplica().runFor(SETTLE_MS);
    expect(controlPlane.api.calls.filter(({ name }) => name === LOCKS)).toEqual([]);
  });
});

test('a caBundle with a certificate that has no subject is replaced like any other', async () => {
  const controlPlane = new SimulatedControlPlane(OURS);
  controlPlane.putBundles((await certificateWithoutSubject('etcd-guard.etcd-guard.svc')).cert);
  const replica = controlPlane.addReplica();
  await replica.runFor(SETTLE_MS);
  expect(replica.served).toHaveLength(1);
  expect(controlPlane.bundles).toEqual([controlPlane.stored['ca.crt']]);
});
