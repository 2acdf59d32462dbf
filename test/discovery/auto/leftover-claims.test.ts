// PVCs that a shrink or an operator has left behind, in an etcd cluster that etcd-guard has no credentials for.
import { expect, test } from 'vitest';
import { ApiError } from '../../../src/kubernetes/api/api.ts';
import { REPLACE_ANNOTATION } from '../../../src/objects/replace-annotation.ts';
import { describeLeftovers } from '../../../src/status/leftovers/leftovers.ts';
import { readLeftovers } from '../../../src/status/leftovers/read.ts';
import { finish, start, type SecuredEtcd } from './by-metrics/secured-etcd.ts';
import type { Settings } from './locked-etcd.ts';
import { PROMISE } from '../../harness/guard/promises.ts';

const PVC = 'PersistentVolumeClaim';
const UNTIL_EVENT_MS = 150_000;
const HALF_HOUR_MS = 1_800_000;

async function startSettled(replicas: number, settings: Settings = {}): Promise<SecuredEtcd> {
  const site = await start('3.6', { replicas }, settings);
  await site.settle();
  return site;
}

async function shrink(from: number, to: number, settings: Settings = {}): Promise<SecuredEtcd> {
  const site = await startSettled(from, settings);
  site.scaleDown(to);
  await site.settle(UNTIL_EVENT_MS);
  return site;
}

/** Returns the notes that `etcd-guard status` and the status page show. */
async function readNotes(site: SecuredEtcd): Promise<string> {
  const resolved = await finish(site.createReader().resolve(site.api.at('EtcdGuard', 'etcd'), () => 1_000));
  return describeLeftovers(await finish(readLeftovers(resolved))).join('\n');
}

const listEvents = ({ events }: SecuredEtcd) => events.filter(({ reason }) => reason === 'LeftoverClaims');
const findClaims = (text = '') => text.match(/data-etcd-\d/g) ?? [];

/** Gives the pods an operator's custom resource as their owner. */
function handToOperator({ api, etcd }: SecuredEtcd): void {
  const owner = { apiVersion: 'example.com/v1', kind: 'EtcdCluster', name: 'etcd', uid: 'operated', controller: true };
  for (const { pod } of etcd.members) api.merge('Pod', pod, { metadata: { ownerReferences: [owner] } });
}

test.each([
  [5, 3, ['data-etcd-3', 'data-etcd-4'], '0 kept, 1 kept, 2 kept, 3 spare, 4 spare'],
  [3, 1, ['data-etcd-1', 'data-etcd-2'], '0 kept, 1 kept, 2 kept'],
])('after a shrink from %d to %d, a note and an Event name the PVCs', async (from, to, claims, records) => {
  const site = await shrink(from, to);
  const note = await readNotes(site);
  expect(findClaims(note)).toEqual(claims);
  expect(note).toContain('deletion-protection.md#delete-leftover-pvcs');
  expect(listEvents(site)).toMatchObject([
    { type: 'Warning', message: note, involvedObjects: [{ kind: 'EtcdGuard' }] },
  ]);
  expect(site.describeRecords()).toBe(records);
});

test('the note has no command, warns of the only copy, and promises nothing in audit mode', async () => {
  const note = await readNotes(await shrink(3, 1, { isAuditing: true }));
  expect(note).toContain('only copy');
  expect(note).not.toMatch(/kubectl|`/);
  expect(note).not.toMatch(PROMISE);
});

test("the PVCs are still named once a member has failed, and that member's PVC is not among them", async () => {
  const site = await shrink(5, 3);
  site.crash('etcd-2');
  await site.settle();
  expect(findClaims(await readNotes(site))).toEqual(['data-etcd-3', 'data-etcd-4']);
  expect(site.describeRecords()).not.toContain('spare');
});

test('credentials do not end the note, but the deletion of the PVCs does', async () => {
  const site = await shrink(3, 1);
  site.restart({ readsAllSecrets: true });
  await site.settle(400_000);
  expect([site.describeRecords(), findClaims(await readNotes(site))]).toEqual([
    '0 answered, 1 kept, 2 kept',
    ['data-etcd-1', 'data-etcd-2'],
  ]);
  site.api.remove(PVC, 'data-etcd-1');
  site.api.merge(PVC, 'data-etcd-2', { metadata: { deletionTimestamp: '2026-01-01T00:00:00Z' } });
  expect(await readNotes(site)).toBe('');
});

test('the Event is repeated before it expires, and not at each check', async () => {
  const site = await shrink(3, 1);
  await site.settle(HALF_HOUR_MS);
  expect(listEvents(site)).toHaveLength(2);
});

test("an operator's pod gets a minute to come back, and its PVC is named if it does not", async () => {
  const site = await startSettled(3);
  handToOperator(site);
  const pod = site.api.at('Pod', 'etcd-2');
  site.api.remove('Pod', 'etcd-2');
  await site.settle(50_000);
  site.api.put(pod);
  await site.settle(UNTIL_EVENT_MS);
  expect(listEvents(site)).toEqual([]);
  site.api.remove('Pod', 'etcd-2');
  await site.settle(UNTIL_EVENT_MS);
  expect(listEvents(site).map(({ message }) => findClaims(message))).toEqual([['data-etcd-2']]);
});

test.each<[string, (site: SecuredEtcd) => void, Settings?]>([
  ['the StatefulSet will create the pod again', ({ api }) => api.remove('Pod', 'etcd-2')],
  ['etcd is scaled to 0', (site) => site.scaleDown(0)],
  [
    'a scale-down has cost the quorum',
    (site) => {
      site.scaleAway(1);
      site.setReady('etcd-0', false);
    },
  ],
  [
    "the StatefulSet can't be read",
    (site) => {
      site.api.remove('Pod', 'etcd-2');
      site.fault = ({ plural }) => (plural === 'statefulsets' ? new ApiError('timeout', 'slow') : null);
    },
  ],
  [
    'a replacement is unfinished',
    (site) => {
      site.scaleDown(2);
      site.api.merge('StatefulSet', 'etcd', {
        metadata: { annotations: { [REPLACE_ANNOTATION]: '{"pod":"etcd-1"}' } },
      });
    },
  ],
  ['deletion protection is off', (site) => site.scaleDown(1), { deletionProtection: false }],
  ['etcd-guard can see that the members were removed', (site) => site.scaleDown(1), { readsAllSecrets: true }],
])('no PVC is named while %s', async (_, change, settings) => {
  const site = await startSettled(3, settings);
  change(site);
  await site.settle(UNTIL_EVENT_MS);
  expect([findClaims(await readNotes(site)), listEvents(site)]).toEqual([[], []]);
});
