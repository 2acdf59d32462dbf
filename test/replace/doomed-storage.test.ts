// Replacements that get no new volume, or can't keep the old one.
import { describe, expect, test } from 'vitest';
import type { StorageClasses } from '../../src/replace/plan/obstacles.ts';
import { toClaim } from './api-objects.ts';
import { DenialError, runCommand, type RunOptions } from './fake-ports.ts';
import type { Provisioner } from './objects.ts';
import { findFaults, snapshot } from './outcome.ts';
import { POD, SimulatedCluster } from './simulated-cluster.ts';

const MISSING = /no volume would be provisioned for the new PVC data-kv-1/;

/** The PVCs have the class `ssd`, and the template asks for `wanted`. */
function create(wanted: string | undefined, provisioner: Provisioner = 'directories by UID') {
  const spec = wanted === undefined ? {} : { storageClassName: wanted };
  const cluster = new SimulatedCluster({
    provisioner,
    change: ({ volumeClaimTemplates }) => volumeClaimTemplates?.forEach((template) => (template.spec = spec)),
  });
  const listClaims = async () =>
    cluster.claims
      .map(toClaim)
      .map((claim) => Object.assign(claim, { spec: { ...claim.spec, storageClassName: 'ssd' } }));
  const run = (classes: StorageClasses | 'forbidden', request: RunOptions['request'] = {}) => {
    const listStorageClasses = async () => (classes === 'forbidden' ? Promise.reject(new DenialError()) : classes);
    return runCommand(cluster, { request, kubernetes: { listClaims, listStorageClasses } });
  };
  return { cluster, run };
}

describe('a missing StorageClass', () => {
  const OTHERS = { names: ['hdd'], defaultName: null };

  test.each([
    ['ssd', /the StorageClass ssd does not exist/],
    [undefined, /a default StorageClass does not exist/],
  ])('is refused before any change if the template asks for %s', async (wanted, cause) => {
    const output = expect.stringMatching(cause);
    expect(await create(wanted).run(OTHERS)).toMatchObject({ exitCode: 1, changes: [], output });
  });

  test('is only a warning with --force', async () => {
    const output = expect.stringMatching(new RegExp(`Warning: ${MISSING.source}`));
    expect(await create('ssd').run(OTHERS, { force: true })).toMatchObject({ exitCode: 0, output });
  });

  test('is only a warning if the old volume is gone, so that nothing shows how it was made', async () => {
    const { cluster, run } = create('ssd');
    cluster.volumes = cluster.volumes.filter(({ claimName }) => claimName !== `data-${POD}`);
    expect(await run(OTHERS)).toMatchObject({ exitCode: 0, output: expect.stringMatching(MISSING) });
  });

  test.each<readonly [string, ReturnType<typeof create>, StorageClasses | 'forbidden']>([
    ['volumes that were made by hand', create('ssd', 'volumes by hand'), OTHERS],
    ['a user who may not read StorageClasses', create('ssd'), 'forbidden'],
    ['a class that exists', create('ssd'), { names: ['ssd'], defaultName: null }],
    ['a default class that exists', create(undefined), { names: ['ssd'], defaultName: 'ssd' }],
  ])('is not reported for %s', async (_name, { run }, classes) => {
    const output = expect.not.stringMatching(MISSING);
    expect(await run(classes, { dryRun: true })).toMatchObject({ exitCode: 0, output });
  });
});

test('a member on a Terminating PersistentVolume is replaced, and the plan says that the volume is not kept', async () => {
  const cluster = new SimulatedCluster();
  const volume = Object.assign(cluster.getDisk(cluster.getPod()), { isTerminating: true });
  const before = snapshot(cluster);
  const plan = await runCommand(cluster, { request: { dryRun: true } });
  expect(plan.output).toMatch(/Warning: the PersistentVolume pv-\d+ is Terminating, so it can't be kept/);

  const { exitCode, output } = await runCommand(cluster);
  expect({ exitCode, faults: findFaults(cluster, before) }).toEqual({ exitCode: 0, faults: ['a volume was deleted'] });
  expect(output).not.toMatch(/retain(ed)? (its|the|as the) PersistentVolume/i);
  // The storage outlasts the object.
  expect(volume).toMatchObject({ reclaimPolicy: 'Retain' });
});
