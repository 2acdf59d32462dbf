import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';
import { z } from 'zod';
import { GuardedCluster, type GuardedEtcd } from '../harness/installations/guarded-cluster.ts';
import { until } from '../harness/processes/until.ts';

const statusSchema = z.looseObject({
  counts: z.record(z.string(), z.number()),
  items: z.array(
    z.looseObject({
      metadata: z.looseObject({ name: z.string() }),
      status: z
        .looseObject({
          leader: z.string().nullable(),
          conditions: z.array(z.looseObject({ type: z.string() })),
        })
        .nullable(),
      pods: z.array(z.looseObject({ pod: z.string(), decision: z.string(), reason: z.string() })),
      failure: z.string().nullable(),
    }),
  ),
  decisions: z.array(z.looseObject({ pod: z.string(), reason: z.string() })),
});

async function readStatus(url: string): Promise<z.infer<typeof statusSchema>> {
  return statusSchema.parse(await (await fetch(`${url}/api/status`)).json());
}

/** Sets the namespace's protect label. Null removes it. */
function label({ api }: GuardedCluster, value: string | null): Promise<unknown> {
  const labels = { 'etcd-guard.io/protect': value };
  return api.admin.patch('/api/v1/namespaces/default', { metadata: { labels } });
}

/** Waits until the page and its JSON show `sign` on each replica, and checks all that the open port serves then. */
async function expectNothingPrivate({ replicas }: GuardedCluster, sign: string): Promise<string> {
  const texts: string[] = [];
  for (const { url } of replicas) {
    const read = async (path: string): Promise<string> => (await fetch(`${url}${path}`)).text();
    for (const path of ['/', '/api/status']) {
      const readOnceShown = () => read(path).then((text) => text.includes(sign) && text);
      texts.push(await until(`${path} shows ${sign}`, readOnceShown));
    }
    texts.push(await read('/metrics'));
  }
  const text = texts.join('\n');
  expect(text.match(/.{0,60}private.{0,20}/g)).toBeNull();
  return text;
}

describe('the status page of two replicas', () => {
  let cluster: GuardedCluster;
  let etcd: GuardedEtcd;

  beforeAll(async () => {
    cluster = await GuardedCluster.start(inject('program'));
    etcd = await cluster.addEtcd({ name: 'paged', firstHost: 61 });
  });
  afterAll(() => cluster.stop());

  test('is the same on both, whichever writes the status', async () => {
    const { leader } = await etcd.readRoles();
    for (const { url } of cluster.replicas) {
      const [item] = await until('a look', async () => {
        const { items } = await readStatus(url);
        return items[0]?.status?.leader === leader.name && items;
      });
      expect(item).toMatchObject({ metadata: { name: 'paged' }, failure: null });
      expect(item?.pods.map(({ pod, decision }) => [pod, decision])).toEqual(
        ['paged-0', 'paged-1', 'paged-2'].map((pod) => [pod, pod === leader.name ? 'deny' : 'allow']),
      );
      const page = await (await fetch(url)).text();
      expect(page).toContain(`${leader.name} leads. 3 of 3 voters are healthy`);
      // The count comes from the status that the Lease holder writes.
      await until('its standing is known', async () => (await readStatus(url)).counts['fine'] === 1);
    }
  });

  test('shows the decisions of the replica that made them', async () => {
    const { leader } = await etcd.readRoles();
    await expect(etcd.evict(leader.name, { dryRun: ['All'] })).resolves.toBeUndefined();
    const all = await Promise.all(cluster.replicas.map(({ url }) => readStatus(url)));
    const made = all.map(({ decisions }) => decisions.filter(({ pod }) => pod === leader.name));
    expect(made.flat().length).toBeGreaterThan(0);
  });

  test('reports a namespace that no webhook covers, even if the cluster is healthy', async () => {
    await label(cluster, null);
    for (const { url } of cluster.replicas) {
      await until('it is in trouble', async () => (await readStatus(url)).counts['trouble'] === 1);
      const page = await until('the page says so', async () => {
        const text = await (await fetch(url)).text();
        return text.includes('These pods are not protected now') && text;
      });
      expect(page).not.toContain('must stay');
      const [item] = (await readStatus(url)).items;
      expect(item?.pods.map(({ decision, reason }) => `${decision} ${reason}`)).toEqual(
        Array.from({ length: 3 }, () => 'allow Unverifiable'),
      );
      const accepted = item?.status?.conditions.find(({ type }) => type === 'Accepted');
      expect(accepted).toMatchObject({ status: 'False', reason: 'NamespaceNotLabelled' });
      expect(page).toContain('kubectl label namespace default etcd-guard.io/protect=enabled');
    }
    await label(cluster, 'enabled');
    for (const { url } of cluster.replicas) {
      await until('it is fine again', async () => (await readStatus(url)).counts['fine'] === 1);
      await until('the page no longer says so', async () => {
        return !(await (await fetch(url)).text()).includes('These pods are not protected now');
      });
    }
  });

  test('names no user and quotes no override', async () => {
    const { admin } = cluster.api;
    const { leader } = await etcd.readRoles();
    const annotate = (reason: string | null) =>
      admin.patch(etcd.podPath(leader.name), { metadata: { annotations: { 'etcd-guard.io/break-glass': reason } } });
    const policy = { exempt: ['private-user', 'group:private-team'], handOff: ['Evictions', 'private-operator'] };
    await admin.patch(etcd.guardPath, { spec: { policy } });
    await annotate('private reason');
    await etcd.evict(leader.name, { dryRun: ['All'] });

    const text = await expectNothingPrivate(cluster, 'Break-glass on');
    expect(text).toContain('"handOff":["Evictions"]');
    expect(text).toMatch(/"decisions":\[\{[^}]*"reason":"BreakGlass"/);
    expect(text).toContain('etcd-guard init -A');
    const log = () => JSON.stringify(cluster.replicas.map((replica) => replica.log));
    await expect.poll(log).toContain('private reason');

    // The message of an unprotected pod quotes the verdict that the pod would get.
    await label(cluster, null);
    await expectNothingPrivate(cluster, 'it would allow it (BreakGlass)');
    await label(cluster, 'enabled');
    await annotate(null);
    await admin.patch(etcd.guardPath, { spec: { policy: null } });
  });

  test('counts the EtcdGuards that have problems without being asked to check them', async () => {
    await etcd.applyGuard({ selector: { matchLabels: { app: 'nobody' } } });
    for (const { url } of cluster.replicas) {
      await until('it is in trouble', async () => (await readStatus(url)).counts['trouble'] === 1);
      const readPage = async () => (await fetch(url)).text();
      await expect.poll(readPage, { timeout: 15_000 }).toContain('No pod matches its selector.');
    }
  });
});
